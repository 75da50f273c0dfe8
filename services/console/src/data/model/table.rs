//! Tables and their counts.

use std::ops::Deref;

use tombolo_bodies::tables::{CountsBody, StrategyBody, TableBody, TableCountBody, TablesBody};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use crate::backend::AdminCall;
use crate::context::Context;
use crate::data::json::Json;
use crate::error::Error;
use crate::format;
use crate::url::encode;

/// A table's definition with its entity tag.
#[derive(Debug)]
pub(in crate::data) struct Table {
    pub(crate) body: TableBody,
    /// A list of tables has none.
    pub(crate) etag: String,
}

impl Deref for Table {
    type Target = TableBody;

    fn deref(&self) -> &TableBody {
        &self.body
    }
}

impl Table {
    pub(crate) fn target(name: &str) -> String {
        format!("/v1/tables/{}", encode(name))
    }

    pub(crate) async fn all(cx: &Context) -> Result<Vec<Self>, Error> {
        let TablesBody { tables } = cx.get("/v1/tables").await?;
        Ok(tables.into_iter().map(|body| Self { body, etag: String::new() }).collect())
    }

    pub(crate) async fn names(cx: &Context) -> Result<Vec<String>, Error> {
        Ok(Self::all(cx).await?.into_iter().map(|table| table.body.name).collect())
    }

    /// The table that the request's `table` names.
    pub(crate) async fn requested(cx: &Context) -> Result<Self, Error> {
        let reply = cx.send(AdminCall::get(Self::target(cx.required("table")?))).await?;
        Ok(Self { body: reply.json()?, etag: reply.etag.unwrap_or_default() })
    }

    pub(crate) fn declared_fields(&self) -> Option<Json> {
        self.fields.0.as_deref().map(Json::compact)
    }

    /// The resolver's rule in words.
    pub(crate) fn rule(&self) -> &'static str {
        self.resolver.parse().map_or("", ResolverKind::rule)
    }

    /// The values that an item takes, in words.
    pub(crate) fn accepted_values(&self) -> &'static str {
        self.r#type.parse().map_or("JSON", DataType::accepted_values)
    }

    /// The default time to live in words.
    pub(crate) fn ttl(&self) -> Option<String> {
        self.ttl_ms.map(format::duration_ms)
    }

    /// The table's own retention of conflicts in words.
    pub(crate) fn conflict_retention(&self) -> Option<String> {
        self.conflict_retention_s.map(|seconds| format::duration_ms(seconds.saturating_mul(1_000)))
    }

    /// The bound of a cache in words.
    pub(crate) fn bound(&self) -> Option<String> {
        self.bytes_max.map(format::bytes)
    }

    /// True if an item is changed by an amount instead of being put.
    pub(crate) fn takes_increments(&self) -> bool {
        self.has_operation("increment") && !self.has_fields()
    }

    /// True if an item is created with a floor, and has no deadline.
    pub(crate) fn has_floors(&self) -> bool {
        self.r#type == "bounded_counter"
    }

    pub(crate) fn is_redis(&self) -> bool {
        self.r#type.parse().is_ok_and(DataType::is_redis)
    }

    /// True if Redis commands reach the table, which has one of sixteen names.
    pub(crate) fn is_database(&self) -> bool {
        self.is_redis() && (0..16).any(|number| self.name == format!("redis-{number}"))
    }

    /// False if no item can expire, because of its type or because its winner is permanent.
    pub(crate) fn takes_deadlines(&self) -> bool {
        !matches!(&*self.resolver, "first_write_wins" | "max" | "min")
            && !self.has_floors()
            && !self.r#type.parse().is_ok_and(DataType::is_synced)
    }

    /// True if a value that is put must be a string.
    pub(crate) fn has_strings(&self) -> bool {
        self.has_operation("insert") || self.is_redis()
    }

    /// True if a patch can change a part of a value.
    pub(crate) fn merges_edits(&self) -> bool {
        self.has_operation("insert") || self.has_operation("add")
    }

    /// The text with which the form of a new item begins.
    pub(crate) fn empty_value(&self) -> &'static str {
        match &*self.r#type {
            "document" | "revisions" => "{}",
            "set" => "[]",
            "flag" => "true",
            _ => "",
        }
    }

    /// The data type in words.
    pub(crate) fn type_name(&self) -> String {
        self.r#type.replace('_', " ")
    }

    /// The pointer of each declared field, with `counter`, `set`, `register`, `max` or `min`.
    pub(crate) fn field_types(&self) -> Vec<(String, String)> {
        let fields = self.declared_fields().and_then(|fields| fields.members()).unwrap_or_default();
        let typed = fields.into_iter().filter_map(|(pointer, declaration)| {
            let members = declaration.members()?;
            let word = |name: &str| members.get(name)?.string();
            let rank = word("resolver").filter(|name| name == "max" || name == "min");
            Some((pointer, rank.or(word("type"))?))
        });
        typed.collect()
    }

    /// True if the table has a custom resolver, or can move to one.
    pub(crate) fn takes_function(&self) -> bool {
        self.resolver.parse().is_ok_and(ResolverKind::takes_function) && self.indexes.is_empty()
    }

    /// True if the items are documents, whose paths name fields.
    pub(crate) fn has_fields(&self) -> bool {
        self.has_operation("merge")
    }

    pub(crate) fn strategy_name(&self) -> &'static str {
        match &self.strategy {
            StrategyBody::MultiLeader => "Multi-leader",
            StrategyBody::LeaderFollower { .. } => "Leader-follower",
            StrategyBody::Quorum { .. } => "Quorum",
            StrategyBody::Unknown(_) => "Unknown",
        }
    }

    /// The regions that a request waits for.
    pub(crate) fn strategy_detail(&self) -> String {
        match &self.strategy {
            StrategyBody::MultiLeader | StrategyBody::Unknown(_) => String::new(),
            StrategyBody::LeaderFollower { acks, followers: None, .. } => acks.clone(),
            StrategyBody::LeaderFollower { acks, followers: Some(followers), .. } => {
                format!("{acks}, {}", format::counted(*followers as u64, "follower"))
            }
            StrategyBody::Quorum { n, w, r, preset: None, .. } => format!("N={n} W={w} R={r}"),
            StrategyBody::Quorum { n, w, r, preset: Some(preset), .. } => {
                format!("N={n} W={w} R={r}, {preset}")
            }
        }
    }

    pub(crate) fn automatic_failover(&self) -> String {
        match &self.strategy {
            StrategyBody::LeaderFollower { failover_after_ms: Some(ms), .. } => {
                format!("after {} ms", format::count(*ms))
            }
            _ => "off".to_owned(),
        }
    }

    fn has_operation(&self, name: &str) -> bool {
        self.r#type.parse().is_ok_and(|it: DataType| it.operations().contains(&name))
    }
}

/// The counts, or none if the viewer may not see them.
pub(crate) async fn read_counts(cx: &Context) -> Result<CountsBody, Error> {
    if cx.may_monitor() { cx.get("/v1/counts").await } else { Ok(CountsBody::default()) }
}

pub(crate) fn count_of(counts: &CountsBody, table: &str) -> TableCountBody {
    counts.tables.iter().find(|count| count.table == table).cloned().unwrap_or_default()
}

/// A table's counts as text. A number is missing until the region has counted it.
pub(in crate::data) trait CountExt {
    fn items_text(&self) -> String;
    fn size_text(&self) -> String;
    fn conflicts_text(&self) -> String;
}

impl CountExt for TableCountBody {
    fn items_text(&self) -> String {
        self.items.map_or_else(|| "counting…".to_owned(), format::count)
    }

    fn size_text(&self) -> String {
        self.bytes.map_or_else(|| "counting…".to_owned(), format::bytes)
    }

    fn conflicts_text(&self) -> String {
        self.open_conflicts.map_or_else(|| "counting…".to_owned(), format::count)
    }
}

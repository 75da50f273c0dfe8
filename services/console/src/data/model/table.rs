//! Tables and their counts.

use std::collections::BTreeMap;

use serde::Deserialize;
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use super::Index;
use crate::backend::AdminCall;
use crate::context::Context;
use crate::data::json::Json;
use crate::error::Error;
use crate::format;
use crate::url::encode;

#[derive(Debug, Deserialize)]
pub(in crate::data) struct Table {
    pub(crate) name: String,
    #[serde(rename = "type")]
    pub(crate) data_type: String,
    pub(crate) resolver: String,
    /// The function of a custom resolver.
    pub(crate) function: Option<String>,
    pub(crate) strategy: Strategy,
    pub(crate) consistency: String,
    pub(crate) regions: Vec<String>,
    #[serde(default)]
    pub(crate) epoch: u32,
    pub(crate) warning: Option<String>,
    /// The declared fields of a document.
    pub(crate) fields: Option<Json>,
    pub(crate) ttl_ms: Option<u64>,
    conflict_retention_s: Option<u64>,
    #[serde(default)]
    pub(crate) indexes: BTreeMap<String, Index>,
    /// The entity tag. A list of tables has none.
    #[serde(skip)]
    pub(crate) etag: String,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "mode", rename_all = "snake_case")]
pub(in crate::data) enum Strategy {
    MultiLeader,
    LeaderFollower {
        home: String,
        group: Option<String>,
        acks: String,
        followers: Option<u64>,
        failover_after_ms: Option<u64>,
    },
    Quorum {
        n: u64,
        w: u64,
        r: u64,
        ordered: bool,
        preset: Option<String>,
    },
}

#[derive(Deserialize)]
struct Tables {
    tables: Vec<Table>,
}

#[derive(Default, Deserialize)]
pub(in crate::data) struct Counts {
    pub(crate) counted_at: Option<String>,
    pub(crate) tables: Vec<Count>,
}

/// A number is missing until the region has counted it.
#[derive(Clone, Default, Deserialize)]
pub(in crate::data) struct Count {
    pub(crate) table: String,
    pub(crate) items: Option<u64>,
    pub(crate) bytes: Option<u64>,
    pub(crate) open_conflicts: Option<u64>,
}

impl Table {
    pub(crate) fn target(name: &str) -> String {
        format!("/v1/tables/{}", encode(name))
    }

    pub(crate) async fn all(cx: &Context) -> Result<Vec<Self>, Error> {
        Ok(cx.get::<Tables>("/v1/tables").await?.tables)
    }

    /// The table that the request's `table` names.
    pub(crate) async fn requested(cx: &Context) -> Result<Self, Error> {
        let reply = cx.send(AdminCall::get(Self::target(cx.required("table")?))).await?;
        let table = reply.json()?;
        Ok(Self { etag: reply.etag.unwrap_or_default(), ..table })
    }

    pub(crate) fn home(&self) -> Option<&str> {
        match &self.strategy {
            Strategy::LeaderFollower { home, .. } => Some(home),
            _ => None,
        }
    }

    /// The resolver's rule in words.
    pub(crate) fn rule(&self) -> &'static str {
        self.resolver.parse().map_or("", ResolverKind::rule)
    }

    /// The values that an item takes, in words.
    pub(crate) fn accepted_values(&self) -> &'static str {
        self.data_type.parse().map_or("JSON", DataType::accepted_values)
    }

    pub(crate) fn group(&self) -> Option<&str> {
        match &self.strategy {
            Strategy::LeaderFollower { group, .. } => group.as_deref(),
            _ => None,
        }
    }

    /// The default time to live in words.
    pub(crate) fn ttl(&self) -> Option<String> {
        self.ttl_ms.map(format::duration_ms)
    }

    /// The table's own retention of conflicts in words.
    pub(crate) fn conflict_retention(&self) -> Option<String> {
        self.conflict_retention_s.map(|seconds| format::duration_ms(seconds.saturating_mul(1_000)))
    }

    /// True if an item is changed by an amount instead of being put.
    pub(crate) fn takes_increments(&self) -> bool {
        self.has_operation("increment") && !self.has_fields()
    }

    /// True if an item is created with a floor, and has no deadline.
    pub(crate) fn has_floors(&self) -> bool {
        self.data_type == "bounded_counter"
    }

    pub(crate) fn is_redis(&self) -> bool {
        self.data_type.parse().is_ok_and(DataType::is_redis)
    }

    /// False if no item of the data type can expire.
    pub(crate) fn takes_deadlines(&self) -> bool {
        !self.has_floors() && !self.data_type.parse().is_ok_and(DataType::is_synced)
    }

    /// True if the table has a custom resolver, or can move to one.
    pub(crate) fn takes_function(&self) -> bool {
        self.resolver.parse().is_ok_and(ResolverKind::takes_function) && self.indexes.is_empty()
    }

    /// True if the items are documents, whose paths name fields.
    pub(crate) fn has_fields(&self) -> bool {
        self.has_operation("merge")
    }

    fn has_operation(&self, name: &str) -> bool {
        self.data_type.parse().is_ok_and(|it: DataType| it.operations().contains(&name))
    }
}

impl Strategy {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::MultiLeader => "Multi-leader",
            Self::LeaderFollower { .. } => "Leader-follower",
            Self::Quorum { .. } => "Quorum",
        }
    }

    /// The regions that a request waits for.
    pub(crate) fn detail(&self) -> String {
        match self {
            Self::MultiLeader => String::new(),
            Self::LeaderFollower { acks, followers: None, .. } => acks.clone(),
            Self::LeaderFollower { acks, followers: Some(followers), .. } => {
                format!("{acks}, {}", format::counted(*followers, "follower"))
            }
            Self::Quorum { n, w, r, preset: None, .. } => format!("N={n} W={w} R={r}"),
            Self::Quorum { n, w, r, preset: Some(preset), .. } => {
                format!("N={n} W={w} R={r}, {preset}")
            }
        }
    }

    pub(crate) fn automatic_failover(&self) -> String {
        match self {
            Self::LeaderFollower { failover_after_ms: Some(ms), .. } => {
                format!("after {} ms", format::count(*ms))
            }
            _ => "off".to_owned(),
        }
    }
}

impl Counts {
    /// The counts, or none if the viewer may not see them.
    pub(crate) async fn read(cx: &Context) -> Result<Self, Error> {
        if cx.may_monitor() { cx.get("/v1/counts").await } else { Ok(Self::default()) }
    }

    pub(crate) fn of(&self, table: &str) -> Count {
        self.tables.iter().find(|count| count.table == table).cloned().unwrap_or_default()
    }
}

impl Count {
    pub(crate) fn items_text(&self) -> String {
        self.items.map_or_else(|| "counting…".to_owned(), format::count)
    }

    pub(crate) fn size_text(&self) -> String {
        self.bytes.map_or_else(|| "counting…".to_owned(), format::bytes)
    }

    pub(crate) fn conflicts_text(&self) -> String {
        self.open_conflicts.map_or_else(|| "counting…".to_owned(), format::count)
    }
}

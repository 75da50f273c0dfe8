//! Versions 2 and 3 of an application both bring a table up to their definitions, at every start and in any order.
//!
//! So a change is safe only if it adds: a field, an index, or time and room for data. Such changes never undo one
//! another. Fields and indexes beyond a definition are kept. This module alone has these rules; clients follow it.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tombolo_bodies::problem::DifferenceBody;
use tombolo_causality::RegionId;
use tombolo_datatypes::JsonText;
use tombolo_replication::{LeaderFollower, Strategy, TableDefinition, TableShape};
use tombolo_resolvers::ResolverKind;

use super::tag::RegionsTag;
use super::{names, table_body};
use crate::problem::TableComparison;
use crate::request::definition::{self, alteration, strategy};

/// The members of a definition that have one value.
const SETTINGS: [&str; 10] = [
    "type",
    "resolver",
    "function",
    "strategy",
    "consistency",
    "ttl_ms",
    "conflict_retention_s",
    "bytes_max",
    "eviction",
    "keep_history",
];

/// The treatment of a difference. One that is not safe has its remedy.
enum Action {
    Patch,
    Keep,
    Manual(String),
    NewTable(String),
}

struct Difference {
    member: &'static str,
    /// The field or the index.
    name: Option<String>,
    current: Value,
    requested: Value,
    action: Action,
}

/// A shape, and its JSON with the defaults filled in.
struct Side {
    shape: TableShape,
    json: Value,
}

struct Sides<'a> {
    first: Side,
    current: Side,
    requested: Side,
    /// The definition as it was sent.
    sent: Value,
    cluster: &'a [RegionId],
}

/// Compares `table` with the definition `text`. Returns `None` if that no longer fits the members.
pub(super) fn compare(
    table: &TableDefinition,
    text: &JsonText,
    cluster: &[RegionId],
) -> Option<TableComparison> {
    let regions = names(cluster);
    let side = |shape: TableShape| {
        let table = TableDefinition::new(table.id, table.name.clone(), shape);
        Side { json: json!(table_body(&table, &regions, None)), shape: table.shape }
    };
    let sides = Sides {
        first: side(table.original()),
        current: side(table.shape.clone()),
        requested: side(definition::parse(text, cluster).ok()?),
        sent: serde_json::from_str(text.as_str()).ok()?,
        cluster,
    };
    let mut differences: Vec<_> =
        SETTINGS.into_iter().filter_map(|member| sides.setting(member)).collect();
    differences.extend(sides.entries("fields"));
    differences.extend(sides.entries("indexes"));
    if let Some(obstacle) = patch_of(&differences).and_then(|patch| sides.obstacle(&patch)) {
        for difference in &mut differences {
            if matches!(difference.action, Action::Patch) {
                difference.action = Action::Manual(obstacle.clone());
            }
        }
    }
    let tag = RegionsTag::new(&regions).tag(&table.version()).ok()?;
    Some(TableComparison {
        patch: patch_of(&differences),
        differences: differences.into_iter().map(Difference::into_body).collect(),
        etag: format!("\"{tag}\""),
    })
}

fn patch_of(differences: &[Difference]) -> Option<Value> {
    let mut patch = Value::Null;
    for Difference { member, name, requested, action, .. } in differences {
        match (action, name) {
            (Action::Patch, Some(name)) => patch[member][name] = requested.clone(),
            (Action::Patch, None) => patch[member] = requested.clone(),
            _ => {}
        }
    }
    patch.is_object().then_some(patch)
}

impl Sides<'_> {
    fn setting(&self, member: &'static str) -> Option<Difference> {
        let current = self.current.json[member].clone();
        let requested = self.requested.json[member].clone();
        // A default that only follows another member is no difference of its own.
        let follows = |other: &str| {
            self.sent.get(member).is_none()
                && self.current.json[other] != self.requested.json[other]
        };
        if member == "resolver" && follows("type") || member == "consistency" && follows("strategy")
        {
            return None;
        }
        (current != requested).then(|| Difference {
            member,
            name: None,
            current,
            requested,
            action: self.action_on(member),
        })
    }

    fn action_on(&self, member: &str) -> Action {
        let current = &self.current.json[member];
        let requested = &self.requested.json[member];
        let grows = current.as_u64().zip(requested.as_u64()).is_some_and(|(from, to)| to > from);
        let can_move = self.current.shape.resolver.takes_function()
            && self.requested.shape.resolver == ResolverKind::Custom;
        let manual = |risk| {
            Action::Manual(format!(
                "the change {risk}, so make it yourself, with PATCH or `tombolo tables alter`"
            ))
        };
        match member {
            // Somebody has altered the table since, and an older definition must not undo that.
            _ if *requested == self.first.json[member] => Action::Keep,
            "resolver" if can_move => manual("cannot be undone"),
            "type" | "resolver" => {
                Action::NewTable("it cannot change, so copy the items to a new table".to_owned())
            }
            _ if self.sent.get(member).is_none() => Action::Keep,
            "strategy" if self.has_strategy_but_for_home() => Action::Keep,
            "strategy" | "consistency" => manual("affects guarantees and availability"),
            "function" => manual("affects the values of contested items"),
            "eviction" if !requested.is_null() => manual("can make the table refuse writes"),
            "ttl_ms" | "bytes_max" if requested.is_null() => Action::Patch,
            _ if grows || *requested == true => Action::Patch,
            _ => manual("can discard data"),
        }
    }

    /// True if the table's strategy has all settings that the definition names. A failover may have moved its home.
    fn has_strategy_but_for_home(&self) -> bool {
        let current = self.current.shape.strategy;
        let named = self.sent["strategy"].as_object();
        match (named.map(|named| strategy::parse(named, current, self.cluster)), current) {
            (Some(Ok(Strategy::LeaderFollower(next))), Strategy::LeaderFollower(current)) => {
                current == LeaderFollower { home: current.home, ..next }
            }
            (Some(Ok(next)), Strategy::Quorum(current)) => {
                let current = Strategy::Quorum(current.among(self.cluster.len()));
                next.without_preset() == current.without_preset()
            }
            _ => false,
        }
    }

    /// Compares the fields or the indexes, by name.
    fn entries(&self, member: &'static str) -> Vec<Difference> {
        let lists = [&self.current, &self.requested].map(|side| &side.json[member]);
        let objects = lists.into_iter().filter_map(Value::as_object);
        let names: BTreeSet<_> = objects.flat_map(serde_json::Map::keys).collect();
        let declared = &self.current.shape.schema.fields;
        let changed: Vec<_> = declared.changed_by(&self.requested.shape.schema.fields).collect();
        let mut differences = Vec::new();
        for name in names {
            let [current, requested] = lists.map(|list| list[name].clone());
            let action = if current == requested {
                continue;
            } else if requested.is_null() {
                Action::Keep
            } else if let Some((_, old)) = changed.iter().find(|(new, _)| new == name) {
                Action::NewTable(format!(
                    "the declaration of {old:?} cannot change, so use another field or a new table"
                ))
            } else if current.is_null() {
                Action::Patch
            } else {
                Action::Manual("queries rely on it, so give the new index another name, or replace it with PATCH".to_owned())
            };
            differences.push(Difference {
                member,
                name: Some(name.clone()),
                current,
                requested,
                action,
            });
        }
        differences
    }

    /// Returns the reason against `patch`, such as a limit that the kept and the new indexes pass together.
    fn obstacle(&self, patch: &Value) -> Option<String> {
        if self.current.shape.data_type != self.requested.shape.data_type {
            return Some("the table has another type".to_owned());
        }
        let text = JsonText::from_checked(&patch.to_string());
        let refusal = alteration::parse(&text, Some(&self.current.shape), self.cluster).err()?;
        Some(format!("the additions do not fit: {refusal}"))
    }
}

impl Difference {
    fn into_body(self) -> DifferenceBody {
        let fact = self.fact();
        let (action, remedy) = match self.action {
            Action::Patch => ("patch", None),
            Action::Keep => ("keep", None),
            Action::Manual(remedy) => ("manual", Some(remedy)),
            Action::NewTable(remedy) => ("new_table", Some(remedy)),
        };
        DifferenceBody {
            member: self.member.to_owned(),
            name: self.name,
            current: self.current,
            requested: self.requested,
            safe: remedy.is_none(),
            action: action.to_owned(),
            detail: remedy.map(|remedy| format!("{fact}; {remedy}")).unwrap_or(fact),
        }
    }

    fn fact(&self) -> String {
        let Self { member, name, current, requested, .. } = self;
        let part = match name {
            Some(name) if *member == "fields" => format!("field {name:?}"),
            Some(name) => format!("index {name:?}"),
            None => format!("`{member}`"),
        };
        match (current, requested) {
            (Value::Null, _) => format!("The table has no {part}"),
            (_, Value::Null) => format!("The definition has no {part}"),
            _ => format!("The table's {part} is {current}, not {requested}"),
        }
    }
}

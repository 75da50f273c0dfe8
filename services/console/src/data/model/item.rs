//! Items, their histories and their conflicts.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::Table;
use crate::backend::AdminCall;
use crate::context::Context;
use crate::data::difference::Difference;
use crate::data::json::{Json, excerpt, present};
use crate::data::key;
use crate::error::Error;
use crate::url::with_query;

#[derive(Debug, Deserialize)]
pub(in crate::data) struct Item {
    pub(crate) key: String,
    pub(crate) key_base64: Option<String>,
    /// The type of a Redis value.
    #[serde(rename = "type")]
    kind: Option<String>,
    encoding: Option<String>,
    #[serde(default, deserialize_with = "present")]
    pub(crate) value: Option<Json>,
    #[serde(default)]
    siblings: Vec<Sibling>,
    pub(crate) version: String,
    pub(crate) written_at: String,
    pub(crate) written_in: String,
    pub(crate) expires_at: Option<String>,
    #[serde(default)]
    pub(crate) conflicts: u64,
    /// True if a counter has left its range.
    #[serde(default)]
    pub(crate) clamped: bool,
    /// The floor of a bounded counter.
    pub(crate) floor: Option<i64>,
    /// The part of a bounded counter that each region may take.
    #[serde(default)]
    pub(crate) shares: BTreeMap<String, i64>,
}

#[derive(Debug, Deserialize)]
pub(in crate::data) struct Sibling {
    pub(crate) value: Json,
}

#[derive(Debug, Default, Deserialize)]
pub(in crate::data) struct History {
    pub(crate) version: String,
    pub(crate) writes: Vec<Write>,
    /// Each replica's share of a counter.
    #[serde(default)]
    pub(crate) totals: BTreeMap<String, String>,
    pub(crate) conflicts: Vec<Conflict>,
    #[serde(default)]
    pub(crate) replaced: Vec<Replaced>,
    pub(crate) resolution: Option<Resolution>,
}

/// The run of a custom resolver's function over the writes that stand.
#[derive(Debug, Deserialize)]
pub(in crate::data) struct Resolution {
    pub(crate) function: String,
    pub(crate) version: u64,
    /// A function that leaves the siblings to people has neither a value nor an error.
    #[serde(default, deserialize_with = "present")]
    pub(crate) value: Option<Json>,
    pub(crate) error: Option<String>,
}

/// A write of a register that comes back if the restore of `conflict` is undone.
#[derive(Debug, Deserialize)]
pub(in crate::data) struct Replaced {
    pub(crate) conflict: String,
    #[serde(default, deserialize_with = "present")]
    pub(crate) value: Option<Json>,
}

#[derive(Debug, Deserialize)]
pub(in crate::data) struct Write {
    path: String,
    /// The type of a Redis value.
    #[serde(rename = "type")]
    kind: Option<String>,
    encoding: Option<String>,
    #[serde(default, deserialize_with = "present")]
    value: Option<Json>,
    #[serde(default)]
    deleted: bool,
    pub(crate) change: String,
    pub(crate) region: String,
    pub(crate) written_at: String,
    pub(crate) stands: bool,
}

#[derive(Debug, Deserialize)]
pub(in crate::data) struct Conflict {
    pub(crate) id: String,
    pub(crate) table: String,
    pub(crate) key: String,
    /// Empty for the item itself, or a pointer to a document's field or to a set's element.
    pub(crate) path: String,
    /// The losing leaf of a revision tree.
    pub(crate) revision: Option<String>,
    pub(crate) kept: Side,
    pub(crate) lost: Side,
    pub(crate) resolver: String,
    pub(crate) reason: String,
    pub(crate) state: String,
}

/// One write of a conflict. A deletion has no value.
#[derive(Debug, Deserialize)]
pub(in crate::data) struct Side {
    /// The type of a Redis value.
    #[serde(rename = "type")]
    kind: Option<String>,
    encoding: Option<String>,
    #[serde(default, deserialize_with = "present")]
    pub(crate) value: Option<Json>,
    pub(crate) region: String,
    pub(crate) written_at: String,
}

impl Item {
    pub(crate) fn target(table: &str, key: &str) -> String {
        with_query(&(Table::target(table) + "/item"), &[("key", key)])
    }

    /// Reads the copy that `region` holds.
    pub(crate) async fn read(
        cx: &Context,
        region: &str,
        table: &str,
        key: &str,
    ) -> Result<Option<Self>, Error> {
        let call = own_copy(&Self::target(table, key));
        optional(cx, if region == cx.region() { call } else { call.at(region) }).await
    }

    /// The amount by which a bounded counter is below its floor, if it is.
    pub(crate) fn deficit(&self) -> Option<u64> {
        let floor = self.floor?;
        let value = self.value.as_ref()?.as_str().parse::<i64>().ok()?;
        (value < floor).then(|| floor.abs_diff(value))
    }

    pub(crate) fn label(&self) -> Option<String> {
        label(self.kind.as_deref(), self.encoding.as_deref())
    }

    /// False for a Redis key that a `PUT` of its shown value would change.
    pub(crate) fn is_editable(&self) -> bool {
        self.label().is_none_or(|label| label == "string")
    }

    /// The value, or all siblings.
    pub(crate) fn values(&self) -> Vec<&Json> {
        self.value.iter().chain(self.siblings.iter().map(|sibling| &sibling.value)).collect()
    }
}

impl History {
    /// The contract lists at most this many writes, and as many conflicts.
    pub(crate) const ENTRIES: usize = 1_000;

    /// Reads this region's history of an item. It is empty if nothing is remembered.
    pub(crate) async fn read(cx: &Context, table: &str, key: &str) -> Result<Self, Error> {
        let target = with_query(&(Table::target(table) + "/item/history"), &[("key", key)]);
        Ok(optional(cx, own_copy(&target)).await?.unwrap_or_default())
    }

    pub(crate) fn may_lack_writes(&self) -> bool {
        self.writes.len() >= Self::ENTRIES
    }
}

impl Write {
    pub(crate) fn summary(&self, table: &Table) -> String {
        let effect = match &self.value {
            Some(value) => match label(self.kind.as_deref(), self.encoding.as_deref()) {
                Some(label) => format!("{} ({label})", value.excerpt()),
                None => value.excerpt(),
            },
            None if self.deleted => "deleted".to_owned(),
            None if table.has_floors() => "created the counter".to_owned(),
            None if table.is_redis() => "changed the key".to_owned(),
            None => "changed the counter".to_owned(),
        };
        match element(&self.path) {
            None => effect,
            Some(_) if table.has_fields() || table.is_redis() => {
                format!("{}: {effect}", shown_path(&self.path))
            }
            Some(element) if self.value.is_some() => format!("added {element}"),
            Some(element) => format!("removed {element}"),
        }
    }
}

impl Side {
    pub(crate) fn label(&self) -> Option<String> {
        label(self.kind.as_deref(), self.encoding.as_deref())
    }
}

impl Conflict {
    pub(crate) fn difference(&self, rows: usize) -> Difference {
        Difference::between(self.kept.value.as_ref(), self.lost.value.as_ref(), rows)
    }

    pub(crate) fn element(&self) -> Option<String> {
        element(&self.path).filter(|_| matches!(&*self.resolver, "add_wins" | "remove_wins"))
    }

    /// The path as a page shows it; empty for the item itself.
    pub(crate) fn shown_path(&self) -> String {
        shown_path(&self.path)
    }

    /// True if any mix of both writes can replace the item. A document has a conflict for each field instead.
    pub(crate) fn has_fields_to_pick(&self) -> bool {
        let is_object =
            |side: &Side| side.value.as_ref().is_some_and(|it| it.as_str().starts_with('{'));
        let is_register = self.resolver == "last_write_wins" && self.path.is_empty();
        self.is_open() && is_register && is_object(&self.kept) && is_object(&self.lost)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state == "open"
    }

    pub(crate) fn shown_key(&self) -> String {
        key::shown(&self.key)
    }

    pub(crate) fn item_link(&self) -> String {
        key::link(&self.table, &self.key)
    }

    /// The reason why the write lost, in words.
    pub(crate) fn cause(&self) -> &str {
        match self.reason.as_str() {
            "concurrent" => "concurrent writes",
            "lower_than_standing" => "lower than the kept value",
            "higher_than_standing" => "higher than the kept value",
            "earlier_generation" => "concurrent with a deletion",
            other => other,
        }
    }
}

/// Names the type and the encoding of a Redis value.
pub(in crate::data) fn label(kind: Option<&str>, encoding: Option<&str>) -> Option<String> {
    let kind = kind?;
    Some(encoding.map_or_else(|| kind.to_owned(), |encoding| format!("{kind}, {encoding}")))
}

/// A read that asks no other region, whatever the table's default consistency is.
fn own_copy(target: &str) -> AdminCall {
    AdminCall::get(with_query(target, &[("consistency", "eventual")]))
}

async fn optional<T: DeserializeOwned>(cx: &Context, call: AdminCall) -> Result<Option<T>, Error> {
    match cx.send(call).await {
        Err(error) if error.code() == Some("no_such_item") => Ok(None),
        reply => reply?.json().map(Some),
    }
}

fn shown_path(path: &str) -> String {
    key::shown(&excerpt(path))
}

fn element(path: &str) -> Option<String> {
    Some(excerpt(&path.strip_prefix('/')?.replace("~1", "/").replace("~0", "~")))
}

//! Items, their histories and their conflicts.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use tombolo_bodies::conflicts::{ConflictBody, ConflictSideBody, HistoryBody, ReplacedWriteBody};
use tombolo_bodies::items::ItemBody;

use super::Table;
use crate::backend::AdminCall;
use crate::context::Context;
use crate::data::difference::ValueDifference;
use crate::data::json::{Json, excerpt};
use crate::data::key;
use crate::error::Error;
use crate::url::with_query;

pub(in crate::data) type Item = ItemBody<Json>;
pub(in crate::data) type History = HistoryBody<Json>;
pub(in crate::data) type Conflict = ConflictBody<Json>;
pub(in crate::data) type Replaced = ReplacedWriteBody<Json>;

/// An item's page shows this much of a value.
const SHOWN_CHARS_MAX: usize = 500_000;

/// The REST target of an item.
pub(in crate::data) fn target(table: &str, key: &str) -> String {
    with_query(&(Table::target(table) + "/item"), &[("key", key)])
}

/// Reads the copy that `region` holds.
pub(in crate::data) async fn read(
    cx: &Context,
    region: &str,
    table: &str,
    key: &str,
) -> Result<Option<Item>, Error> {
    let call = own_copy(&target(table, key));
    optional(cx, if region == cx.region() { call } else { call.at(region) }).await
}

/// A value that may be that of a Redis key.
pub(in crate::data) trait Labelled {
    /// Names the type and the encoding of a Redis value.
    fn label(&self) -> Option<String>;
}

impl Labelled for Item {
    fn label(&self) -> Option<String> {
        label(self.r#type.as_deref(), self.encoding.as_deref())
    }
}

impl Labelled for ConflictSideBody<Json> {
    fn label(&self) -> Option<String> {
        label(self.r#type.as_deref(), self.encoding.as_deref())
    }
}

/// An item as pages show it.
pub(in crate::data) trait ItemExt {
    /// The amount by which a bounded counter is below its floor, if it is.
    fn deficit(&self) -> Option<u64>;
    /// False for a Redis key that a `PUT` of its shown value would change.
    fn is_editable(&self) -> bool;
    /// The value, or all siblings.
    fn values(&self) -> Vec<&Json>;
    /// Returns the value or the siblings as text, each with the number of bytes left out. A plain string has no quotes.
    fn shown_values(&self, table: &Table) -> Vec<(String, u64)>;
}

impl ItemExt for Item {
    fn deficit(&self) -> Option<u64> {
        let floor = self.floor?;
        let value = self.value.as_ref()?.as_str().parse::<i64>().ok()?;
        (value < floor).then(|| floor.abs_diff(value))
    }

    fn is_editable(&self) -> bool {
        self.label().is_none_or(|label| label == "string" && self.value.is_some())
    }

    fn shown_values(&self, table: &Table) -> Vec<(String, u64)> {
        let shown = self.values().into_iter().map(|value| {
            let plain = value.string().filter(|_| table.has_strings());
            let mut text = plain.unwrap_or_else(|| value.readable());
            let end = text.char_indices().nth(SHOWN_CHARS_MAX).map_or(text.len(), |(at, _)| at);
            let omitted = text.len() - end;
            text.truncate(end);
            (text, omitted as u64)
        });
        shown.collect()
    }

    fn values(&self) -> Vec<&Json> {
        self.value.iter().chain(self.siblings.iter().map(|sibling| &sibling.value)).collect()
    }
}

/// The contract lists at most this many writes, and as many conflicts.
pub(in crate::data) const HISTORY_ENTRIES: usize = 1_000;

/// Reads this region's history of an item. It is empty if nothing is remembered.
pub(in crate::data) async fn read_history(
    cx: &Context,
    table: &str,
    key: &str,
) -> Result<History, Error> {
    let target = with_query(&(Table::target(table) + "/item/history"), &[("key", key)]);
    Ok(optional(cx, own_copy(&target)).await?.unwrap_or_default())
}

/// Each replica's share of a counter, if any has one.
pub(in crate::data) fn totals(history: &History) -> Option<&BTreeMap<String, String>> {
    history.totals.as_ref().filter(|totals| !totals.is_empty())
}

pub(in crate::data) fn may_lack_writes(history: &History) -> bool {
    history.writes.len() >= HISTORY_ENTRIES
}

/// A conflict as pages show it.
pub(in crate::data) trait ConflictExt {
    fn difference(&self, rows: usize) -> ValueDifference;
    fn element(&self) -> Option<String>;
    /// The path as a page shows it; empty for the item itself.
    fn shown_path(&self) -> String;
    /// True if any mix of both writes can replace the item. A document has a conflict for each field instead.
    fn has_fields_to_pick(&self) -> bool;
    fn is_open(&self) -> bool;
    fn shown_key(&self) -> String;
    fn item_link(&self) -> String;
    /// The reason why the write lost, in words.
    fn cause(&self) -> &str;
}

impl ConflictExt for Conflict {
    fn difference(&self, rows: usize) -> ValueDifference {
        ValueDifference::between(self.kept.value.as_ref(), self.lost.value.as_ref(), rows)
    }

    fn element(&self) -> Option<String> {
        element(&self.path).filter(|_| matches!(&*self.resolver, "add_wins" | "remove_wins"))
    }

    fn shown_path(&self) -> String {
        shown_path(&self.path)
    }

    fn has_fields_to_pick(&self) -> bool {
        let is_object = |side: &ConflictSideBody<Json>| {
            side.value.as_ref().is_some_and(|it| it.as_str().starts_with('{'))
        };
        let is_register = self.resolver == "last_write_wins" && self.path.is_empty();
        self.is_open() && is_register && is_object(&self.kept) && is_object(&self.lost)
    }

    fn is_open(&self) -> bool {
        self.state == "open"
    }

    fn shown_key(&self) -> String {
        key::shown(&self.key)
    }

    fn item_link(&self) -> String {
        key::link(&self.table, &self.key)
    }

    fn cause(&self) -> &str {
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

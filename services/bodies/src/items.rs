//! These bodies answer the calls on items and the change feed.
//!
//! Only readers use them. The API writes items straight from their stored text, because those calls are hot.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::present;

/// An item. The answer to a `PATCH` and a change of the feed have a part of its fields.
///
/// `S` holds the siblings, so that a reader can keep their text.
#[derive(Debug, Deserialize)]
#[serde(bound = "V: Deserialize<'de>, S: Default + Deserialize<'de>")]
pub struct ItemBody<V, S = Vec<SiblingBody<V>>> {
    pub key: String,
    pub key_base64: Option<String>,
    /// The type of a Redis value.
    pub r#type: Option<String>,
    pub encoding: Option<String>,
    #[serde(default, deserialize_with = "present")]
    pub value: Option<V>,
    #[serde(default)]
    pub siblings: S,
    #[serde(default)]
    pub deleted: bool,
    #[serde(default)]
    pub version: String,
    #[serde(default)]
    pub written_at: String,
    #[serde(default)]
    pub written_in: String,
    pub expires_at: Option<String>,
    #[serde(default)]
    pub conflicts: u64,
    /// True if a counter has left its range.
    #[serde(default)]
    pub clamped: bool,
    /// The floor of a bounded counter.
    pub floor: Option<i64>,
    /// The part of a bounded counter that each region may take.
    #[serde(default)]
    pub shares: BTreeMap<String, i64>,
}

/// One of an item's concurrent values.
#[derive(Debug, Deserialize)]
pub struct SiblingBody<V> {
    pub value: V,
}

/// The answer to a write.
#[derive(Debug, Deserialize)]
pub struct WrittenBody {
    pub key: String,
    pub version: String,
    pub expires_at: Option<String>,
}

/// An item after a transaction.
#[derive(Debug, Deserialize)]
pub struct TransactionResultBody {
    pub key: String,
    /// A checked item that does not exist has none.
    pub version: Option<String>,
}

/// The result of one entry of a batch. A refusal also reads as a [`ProblemBody`](crate::problem::ProblemBody).
#[derive(Debug, Deserialize)]
pub struct BatchResultBody {
    pub status: u16,
}

/// Any list of items, results, conflicts or audit entries, for readers that treat them alike.
#[derive(Debug, Deserialize)]
pub struct PageBody<T> {
    #[serde(alias = "results", alias = "conflicts", alias = "entries")]
    pub items: Vec<T>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
    /// The regions whose entries are missing from this page.
    #[serde(default)]
    pub unreachable: Vec<String>,
}

/// A page of a count.
#[derive(Debug, Deserialize)]
pub struct CountBody {
    pub count: u64,
    /// The rows that the page covers.
    pub examined: u64,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

/// A page of the change feed.
#[derive(Debug, Deserialize)]
pub struct ChangesBody<T> {
    pub changes: Vec<T>,
    pub next: String,
    /// True if the page ends before the present.
    #[serde(default)]
    pub more: bool,
}

/// A change of the feed.
#[derive(Debug, Deserialize)]
#[serde(bound = "V: Deserialize<'de>")]
pub struct ChangeBody<V> {
    pub table: String,
    /// True if the table was dropped. Such a change has no key.
    #[serde(default)]
    pub dropped: bool,
    /// False if the item fails the request's filter. Such a change has no value.
    pub matches: Option<bool>,
    pub key: Option<String>,
    /// The type of a Redis value.
    pub r#type: Option<String>,
    pub encoding: Option<String>,
    #[serde(default, deserialize_with = "present")]
    pub value: Option<V>,
    #[serde(default)]
    pub siblings: Vec<SiblingBody<V>>,
    pub region: String,
    pub written_at: String,
}

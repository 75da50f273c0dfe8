//! These bodies answer `/v1/conflicts` and the call for an item's history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::present;

/// A page of conflicts.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConflictsBody<V> {
    pub conflicts: Vec<ConflictBody<V>>,
    pub next: Option<String>,
}

/// A write that lost to a concurrent one.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConflictBody<V> {
    pub id: String,
    pub table: String,
    pub key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_base64: Option<String>,
    /// Empty for the item itself, or a pointer to a document's field or to a set's element.
    pub path: String,
    /// The losing leaf of a revision tree.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    pub kept: ConflictSideBody<V>,
    pub lost: ConflictSideBody<V>,
    pub resolver: String,
    pub reason: String,
    pub state: String,
}

/// The kept or the lost write.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "V: Deserialize<'de>"))]
pub struct ConflictSideBody<V> {
    /// The type of a Redis value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub r#type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub value: Option<V>,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub deleted: bool,
    pub region: String,
    pub written_at: String,
}

/// The writes and conflicts behind an item's value.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(bound(deserialize = "V: Deserialize<'de>"))]
pub struct HistoryBody<V> {
    pub key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_base64: Option<String>,
    pub version: String,
    pub writes: Vec<HistoryWriteBody<V>>,
    /// Each replica's contribution to a counter since a deletion last covered it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub totals: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub floor: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shares: Option<BTreeMap<String, i64>>,
    pub conflicts: Vec<ConflictBody<V>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaced: Vec<ReplacedWriteBody<V>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resolution: Option<ResolutionBody<V>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stored: Option<StoredTextBody>,
}

/// The Yjs updates that a text holds.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = StoredText))]
pub struct StoredTextBody {
    /// Their number, which is 1 after a compaction.
    pub updates: usize,
    /// Their size, which `items.item_bytes_max` limits.
    pub bytes: usize,
}

/// What a custom resolver has made of the writes. It has neither a value nor an error if it left them to people.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Resolution, bound = ""))]
#[serde(bound(deserialize = "V: Deserialize<'de>"))]
pub struct ResolutionBody<V = Box<RawValue>> {
    pub function: String,
    pub version: u64,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Value, required = false))]
    pub value: Option<V>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub error: Option<String>,
}

/// A write of a register that comes back if the restore of `conflict` is undone.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "V: Deserialize<'de>"))]
pub struct ReplacedWriteBody<V> {
    pub conflict: String,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub value: Option<V>,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub deleted: bool,
    pub region: String,
    pub written_at: String,
}

/// One write of an item.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "V: Deserialize<'de>"))]
pub struct HistoryWriteBody<V> {
    pub path: String,
    /// The type of a Redis value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub r#type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub value: Option<V>,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub deleted: bool,
    pub change: String,
    pub region: String,
    pub written_at: String,
    pub stands: bool,
}

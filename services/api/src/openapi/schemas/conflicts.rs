//! These schemas describe conflicts and the history of items.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value as Json;
use tombolo_bodies::conflicts::{ResolutionBody, StoredTextBody};
use tombolo_resolvers::{ConflictReason, ResolverKind};
use utoipa::ToSchema;
use utoipa::openapi::schema::Schema;

use super::super::parameters::{record_state, words};
use super::items::{RedisEncoding, RedisType};

/// A page of conflicts.
#[derive(Serialize, ToSchema)]
pub(super) struct Conflicts {
    conflicts: Vec<Conflict>,
    /// The `cursor` of the next page; null on the last page.
    #[schema(required)]
    next: Option<String>,
}

/// A write that lost to a concurrent one. The conflict may be open or settled.
#[derive(Serialize, ToSchema)]
struct Conflict {
    /// The same in every region.
    #[schema(pattern = "^[0-9a-f]{32}$")]
    id: String,
    table: String,
    key: String,
    /// For a Redis key that `key` escapes: its bytes.
    #[schema(required = false)]
    key_base64: String,
    /// The place in the item: empty for the item itself, the JSON pointer of a document's field, or a slash
    /// and the element of a set or a Redis key.
    path: String,
    /// For a `revisions` table: the losing leaf. Settling deletes it, and cannot be undone.
    #[schema(required = false)]
    revision: String,
    /// The write that wins now.
    kept: ConflictSide,
    lost: ConflictSide,
    #[schema(schema_with = resolver)]
    resolver: String,
    /// The reason why the other write lost.
    #[schema(schema_with = reason)]
    reason: String,
    #[schema(schema_with = record_state)]
    state: String,
}

/// One of the writes of a conflict.
#[derive(Serialize, ToSchema)]
struct ConflictSide {
    #[schema(required = false)]
    r#type: RedisType,
    #[schema(required = false)]
    encoding: RedisEncoding,
    /// The written value.
    #[schema(value_type = Json, required = false)]
    value: Json,
    /// True for a removal, which has no value.
    #[schema(required = false)]
    deleted: bool,
    /// The region of the write.
    region: String,
    #[schema(format = DateTime)]
    written_at: String,
}

/// The writes and conflicts behind an item's value.
#[derive(Serialize, ToSchema)]
pub(super) struct History {
    key: String,
    /// For a Redis key that `key` escapes: its bytes.
    #[schema(required = false)]
    key_base64: String,
    version: String,
    /// The winning writes, and the losing writes that are not settled.
    #[schema(max_items = 1000)]
    writes: Vec<HistoryWrite>,
    /// For a counter: each replica's contribution since a deletion last covered it, in decimal digits.
    #[schema(required = false)]
    totals: BTreeMap<String, String>,
    /// For a bounded counter: its lowest value.
    #[schema(required = false)]
    floor: i64,
    /// For a bounded counter: the amount that each region may take. A region without a share is left out.
    #[schema(required = false)]
    shares: BTreeMap<String, i64>,
    #[schema(max_items = 1000)]
    conflicts: Vec<Conflict>,
    /// For a register: the writes that undoing a restored conflict would bring back, if any.
    #[schema(required = false, max_items = 1000)]
    replaced: Vec<ReplacedWrite>,
    /// For concurrent writes in a `custom` table: what its function has made of them.
    #[schema(required = false)]
    resolution: ResolutionBody,
    /// For a text: its stored updates.
    #[schema(required = false)]
    stored: StoredTextBody,
}

/// A write that a restored value has replaced.
#[derive(Serialize, ToSchema)]
struct ReplacedWrite {
    /// The id of the restored conflict.
    conflict: String,
    #[serde(flatten)]
    write: ConflictSide,
}

/// One write of an item.
#[derive(Serialize, ToSchema)]
struct HistoryWrite {
    /// The place in the item: empty for the item itself, the JSON pointer of a document's field, or a slash
    /// and the element of a set or a Redis key.
    path: String,
    #[schema(required = false)]
    r#type: RedisType,
    #[schema(required = false)]
    encoding: RedisEncoding,
    /// The written value, if it is the whole value at its path.
    #[schema(value_type = Json, required = false)]
    value: Json,
    /// True for a removal, which has no value.
    #[schema(required = false)]
    deleted: bool,
    /// The change's replica and sequence.
    change: String,
    region: String,
    #[schema(format = DateTime)]
    written_at: String,
    /// True if the write contributes to the visible value.
    stands: bool,
}

fn resolver() -> Schema {
    words(ResolverKind::ALL.map(ResolverKind::name))
}

fn reason() -> Schema {
    words(ConflictReason::ALL.map(ConflictReason::name))
}

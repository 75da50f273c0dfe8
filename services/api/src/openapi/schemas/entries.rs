//! These schemas describe transactions, batches and reads of several items.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value as Json;
use utoipa::ToSchema;
use utoipa::openapi::schema::Schema;

use super::super::parameters::{key, table_name, ttl, words};
use super::items::{Item, Operations, Sibling, yes};

/// The entries of a transaction or a batch.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Writes {
    #[schema(max_items = 1000)]
    writes: Vec<WriteEntry>,
}

/// A write to one item. It has exactly one of `put`, `patch`, `delete` and `check`.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct WriteEntry {
    #[schema(schema_with = table_name)]
    table: String,
    #[schema(schema_with = key)]
    key: String,
    /// The new value.
    #[schema(value_type = Json, required = false)]
    put: Json,
    #[schema(required = false)]
    patch: Operations,
    /// True to delete the item.
    #[schema(required = false, schema_with = yes)]
    delete: bool,
    /// True to check the condition and write nothing.
    #[schema(required = false, schema_with = yes)]
    check: bool,
    /// The version that the item must have. With `*`, it must exist.
    #[schema(required = false)]
    if_match: String,
    /// With `*`, the item must not exist.
    #[schema(required = false, schema_with = any)]
    if_none_match: String,
    /// The time to live of a `put` or a `patch`, in ms. `none` clears the deadline.
    #[schema(required = false, schema_with = ttl)]
    ttl_ms: Json,
}

/// The results of a transaction, in the order of its entries.
#[derive(Serialize, ToSchema)]
pub(super) struct TransactionResults {
    results: Vec<TransactionResult>,
}

/// An item after a transaction.
#[derive(Serialize, ToSchema)]
struct TransactionResult {
    key: String,
    /// The new version. A `check` has the item's version, or null if there is no item.
    #[schema(required)]
    version: Option<String>,
    /// For `siblings` tables: all values, if the write left others beside it.
    #[schema(required = false)]
    siblings: Vec<Sibling>,
    /// The item's deadline, if it has one.
    #[schema(required = false, format = DateTime)]
    expires_at: String,
    /// The number of open conflicts, as in a read.
    #[schema(required = false, minimum = 1)]
    conflicts: u64,
}

/// The results of a batch, in the order of its entries.
#[derive(Serialize, ToSchema)]
pub(super) struct BatchResults {
    results: Vec<BatchResult>,
}

/// The result of one entry. A success has `version`, and a refusal has the fields of a problem.
#[derive(Serialize, ToSchema)]
struct BatchResult {
    key: String,
    /// The status that the entry would get as a call of its own.
    status: u16,
    /// The new version. A `check` has the item's version, or null if there is no item.
    version: Option<String>,
    /// For `siblings` tables: all values, if the write left others beside it.
    #[schema(required = false)]
    siblings: Vec<Sibling>,
    /// The item's deadline, if it has one.
    #[schema(required = false, format = DateTime)]
    expires_at: String,
    /// The number of open conflicts, as in a read.
    #[schema(required = false, minimum = 1)]
    conflicts: u64,
    #[schema(required = false)]
    code: String,
    #[schema(required = false)]
    detail: String,
    #[schema(required = false)]
    outcome: String,
    #[schema(required = false)]
    retryable: bool,
    /// For `allowance_exhausted`: each region's share.
    #[schema(required = false)]
    shares: BTreeMap<String, i64>,
}

/// The items to read.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Reads {
    #[schema(max_items = 1000)]
    reads: Vec<ReadEntry>,
}

/// An item to read.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ReadEntry {
    #[schema(schema_with = table_name)]
    table: String,
    #[schema(schema_with = key)]
    key: String,
}

/// Items from one view.
#[derive(Serialize, ToSchema)]
pub(super) struct ReadResults {
    /// An item that does not exist is null.
    items: Vec<Option<Item>>,
}

fn any() -> Schema {
    words(["*"])
}

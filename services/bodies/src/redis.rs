//! These bodies answer `GET /v1/tables/{table}/redis-key`.

use serde::{Deserialize, Serialize};

/// A Redis key with some of its elements.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = RedisKey))]
pub struct RedisKeyBody {
    pub key: String,
    /// `string`, `hash`, `list`, `set`, `zset` or `stream`.
    pub r#type: String,
    pub version: String,
    pub written_at: String,
    pub written_in: String,
    pub expires_at: Option<String>,
    pub conflicts: usize,
    /// The size of its data. A collection counts its overhead too.
    pub bytes: u64,
    /// The number of all its elements. A string has one.
    pub length: usize,
    /// The number of elements before this page.
    pub start: usize,
    pub elements: Vec<RedisElementBody>,
}

/// An element of a Redis key, as text for people.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = RedisElement))]
pub struct RedisElementBody {
    /// The field, the member, the index in a list or the id in a stream.
    pub name: String,
    /// The value or the score. An entry of a stream has a line for each field.
    pub value: String,
    /// True if a part is not UTF-8, or has control characters. That part has escapes such as `\xff`.
    pub binary: bool,
    /// True if the end of the name or the value is left out.
    pub truncated: bool,
}

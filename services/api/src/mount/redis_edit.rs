//! The admin API hands an operator's edit of a Redis key to the Redis server, which alone runs commands.

use serde::Deserialize;

/// One change of a Redis key. It keeps the other elements.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RedisEdit {
    /// `create` a key with its first element; `add`, `prepend`, `set` or `remove` an element; or `expire` the key.
    pub action: String,
    /// The type that the key must have, or gets: `hash`, `list`, `set` or `zset`. `expire` takes any type.
    pub r#type: String,
    /// The field, the member, or the index in a list.
    #[serde(default)]
    pub name: String,
    /// The new value or score.
    #[serde(default)]
    pub value: String,
    /// The value or score that `set` and `remove` must find.
    #[serde(default)]
    pub expected: String,
    /// The key's new deadline, in ms since 1970. Without it `expire` removes the deadline, and the others keep it.
    pub expires_at_ms: Option<u64>,
}

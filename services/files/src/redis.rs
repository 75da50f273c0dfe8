//! The item of a Redis key has `type`, and perhaps `key_base64` and `encoding`.

use tombolo_datatypes::redis::{Kind, key_bytes};

use crate::members::{JsonMembers, quoted};
use crate::{FileItem, ItemContent};

/// Takes these members from those of the item `key`. Without a Redis type they are the user's own.
pub(crate) fn take_members(members: &mut JsonMembers, key: &str) -> JsonMembers {
    let is_kind = |value| Kind::ALL.iter().any(|kind| value == &quoted(kind.name()));
    if !members.iter().any(|(name, value)| name == "type" && is_kind(value)) {
        return Vec::new();
    }
    let is_escaped = *key_bytes(key) != *key.as_bytes();
    let is_taken =
        |name: &str| matches!(name, "type" | "encoding") || name == "key_base64" && is_escaped;
    members.extract_if(.., |(name, _)| is_taken(name)).collect()
}

impl FileItem {
    /// Returns true if a `PUT` of its value makes the same Redis key.
    pub fn is_redis_text(&self) -> bool {
        matches!(&self.content, ItemContent::Value(value) if value.as_str().starts_with('"'))
            && self.redis.iter().all(|(name, value)| {
                matches!((&**name, value.as_str()), ("key_base64", _) | ("type", "\"string\""))
            })
    }
}

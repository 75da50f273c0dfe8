//! Validated keys, names and ids identify items and tables.

use core::borrow::Borrow;
use core::fmt;
use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_datatypes::DataType;

/// An item's key within its table: 1 to 512 bytes of UTF-8, neither `.` nor `..`. A Redis key may have 2 KiB.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(Arc<str>);

/// The reason why a string is not a valid key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum KeyError {
    /// Empty, or too long.
    #[error("a key must have 1 to {max} bytes, not {actual}")]
    Length {
        /// The length in bytes.
        actual: usize,
        /// The limit.
        max: usize,
    },
    /// `.` or `..`, which have a special meaning in paths.
    #[error("a key cannot be `.` or `..`")]
    Dots,
}

impl Key {
    /// The longest key, in bytes.
    pub const BYTES_MAX: usize = 512;

    /// The longest key of a Redis table. An index entry with it must fit the 2,704 bytes of a key in `PostgreSQL`.
    pub const REDIS_BYTES_MAX: usize = 2 << 10;

    /// Validates a key that every table can have.
    pub fn new(text: &str) -> Result<Self, KeyError> {
        Self::within(text, Self::BYTES_MAX)
    }

    /// Validates a key that some table can have, such as one from the disk or from a peer.
    pub fn stored(text: &str) -> Result<Self, KeyError> {
        Self::within(text, Self::REDIS_BYTES_MAX)
    }

    /// Validates a key for a table of `data_type`.
    pub fn for_type(text: &str, data_type: DataType) -> Result<Self, KeyError> {
        if data_type.has_long_keys() { Self::stored(text) } else { Self::new(text) }
    }

    fn within(text: &str, max: usize) -> Result<Self, KeyError> {
        match text {
            "." | ".." => Err(KeyError::Dots),
            _ if text.is_empty() || text.len() > max => {
                Err(KeyError::Length { actual: text.len(), max })
            }
            _ => Ok(Self(text.into())),
        }
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", &*self.0)
    }
}

/// A table's name: `[a-z][a-z0-9_-]{0,62}`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableName(Arc<str>);

/// The error for an invalid table name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid table name {name:?}: use 1 to 63 characters of a-z, 0-9, _ and -, starting with a letter"
)]
pub struct TableNameError {
    /// The rejected text, truncated to fit a log line.
    pub name: String,
}

impl TableName {
    /// The longest name, in bytes.
    pub const BYTES_MAX: usize = 63;

    /// Validates `text` as a table name.
    pub fn new(text: &str) -> Result<Self, TableNameError> {
        let inner = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_' || b == b'-';
        let fits = text.len() <= Self::BYTES_MAX
            && text.starts_with(|c: char| c.is_ascii_lowercase())
            && text.bytes().all(inner);
        if fits {
            Ok(Self(text.into()))
        } else {
            Err(TableNameError { name: text.chars().take(80).collect() })
        }
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for TableName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A table's permanent id: the dot of its definition. Unlike a name, it is never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableId(pub Dot);

impl fmt::Display for TableId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for TableId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// One item of the store.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ItemKey {
    /// Its table.
    pub table: TableId,
    /// Its key there.
    pub key: Key,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_1_to_512_bytes_and_are_not_dots() {
        assert!(Key::new(&"k".repeat(512)).is_ok());
        assert_eq!(Key::new(&"k".repeat(513)), Err(KeyError::Length { actual: 513, max: 512 }));
        assert_eq!(Key::new(""), Err(KeyError::Length { actual: 0, max: 512 }));
        assert_eq!(Key::new(".."), Err(KeyError::Dots));
        assert!(Key::new("a/b c\u{0}😀...").is_ok());
    }

    #[test]
    fn only_a_redis_key_may_be_longer() {
        let is_valid = |bytes, data_type| Key::for_type(&"k".repeat(bytes), data_type).is_ok();
        assert!(is_valid(513, DataType::Redis) && is_valid(2_048, DataType::Redis));
        assert!(!is_valid(2_049, DataType::Redis) && !is_valid(513, DataType::Register));
    }

    #[test]
    fn table_names_keep_to_their_alphabet() {
        for name in ["a", "users", "a_b-c9", &"a".repeat(63)] {
            assert!(TableName::new(name).is_ok(), "{name}");
        }
        for name in ["", "A", "9a", "_a", "a b", "é", &"a".repeat(64)] {
            assert!(TableName::new(name).is_err(), "{name}");
        }
    }
}

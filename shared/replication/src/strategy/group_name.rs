//! A group's name is stored inline, so that a strategy stays cheap to copy.

use core::fmt;

use crate::TableName;

/// The name of a group of tables. It follows the rules of a table's name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableGroupName([u8; TableName::BYTES_MAX]);

impl TableGroupName {
    /// Validates `text` as a group's name.
    pub fn new(text: &str) -> Option<Self> {
        TableName::new(text).ok()?;
        let mut padded = [0; TableName::BYTES_MAX];
        padded[..text.len()].copy_from_slice(text.as_bytes());
        Some(Self(padded))
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        // The name is ASCII by construction, so the fallback is unreachable.
        core::str::from_utf8(&self.0).unwrap_or_default().trim_end_matches('\0')
    }
}

impl fmt::Display for TableGroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for TableGroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

//! A path names a cell within an item.

use core::cmp::Ordering;
use std::borrow::Cow;

use crate::JsonText;

/// The canonical JSON text that names a cell, such as a set's element.
///
/// Elements sort as JSON values, so all spellings of a number are adjacent. A document's path is an array of
/// steps, and directly precedes the arrays that extend it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Path(pub(crate) JsonText);

impl Path {
    /// The size that counts for a cell beside its path and its values.
    pub(crate) const OVERHEAD_BYTES: usize = 24;

    /// Wraps a stored path's text: the inverse of [`Self::text`].
    pub fn from_checked(text: &str) -> Self {
        Self(JsonText::from_checked(text))
    }

    /// Returns the canonical text.
    pub fn text(&self) -> &JsonText {
        &self.0
    }

    /// Returns a name that no other cell of the item has. Conflict ids hash it, so it never changes.
    pub fn unique_name(&self) -> Cow<'_, str> {
        // A counter and its shares have one pointer.
        if self.is_field() || self.is_redis() {
            self.0.as_str().into()
        } else {
            self.pointer().into()
        }
    }

    /// Estimates the encoded size of the path and its cell from above, in a delta and in a row.
    pub(crate) fn bytes(&self) -> usize {
        if self.is_redis() { self.redis_bytes() } else { self.text_bytes() }
    }

    /// Does [`Self::bytes`] for a path that is encoded as its text, as in a decision.
    pub(crate) fn text_bytes(&self) -> usize {
        self.0.as_str().len() + Self::OVERHEAD_BYTES
    }
}

impl Ord for Path {
    fn cmp(&self, other: &Self) -> Ordering {
        // A diff mostly compares clones, and need not fetch their text.
        if core::ptr::eq(self.0.as_str(), other.0.as_str()) {
            Ordering::Equal
        } else if self.is_field() && other.is_field() {
            self.cmp_fields(other)
        } else if self.is_redis() && other.is_redis() {
            self.0.cmp(&other.0)
        } else {
            self.0.cmp_value(&other.0)
        }
    }
}

impl PartialOrd for Path {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

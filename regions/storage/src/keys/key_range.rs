//! A key range selects the keys that a table scan visits.
//!
//! Keys sort by their UTF-8 bytes, which is code point order. Bounds are strings and need not be valid keys.

use tombolo_replication::Key;
use tombolo_replication::index::Direction;

use crate::keys::byte_range::ByteRange;

/// A range of keys. The default covers all keys, and each bound narrows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    prefix: String,
    from: String,
    to: Option<String>,
    after: Option<Key>,
    after_prefix: Option<String>,
    direction: Direction,
}

impl KeyRange {
    /// Returns the range of all keys.
    pub fn all() -> Self {
        Self::default()
    }

    /// Keeps the keys that start with `prefix`.
    #[must_use]
    pub fn with_prefix(self, prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), ..self }
    }

    /// Keeps the keys at or after `from`.
    #[must_use]
    pub fn starting_at(self, from: impl Into<String>) -> Self {
        Self { from: from.into(), ..self }
    }

    /// Keeps the keys before `to`.
    #[must_use]
    pub fn before(self, to: impl Into<String>) -> Self {
        Self { to: Some(to.into()), ..self }
    }

    /// Keeps the keys that the scan visits after `key`.
    #[must_use]
    pub fn after(self, key: Key) -> Self {
        Self { after: Some(key), ..self }
    }

    /// Keeps the keys that the scan visits after all that start with `prefix`.
    #[must_use]
    pub fn after_prefix(self, prefix: impl Into<String>) -> Self {
        Self { after_prefix: Some(prefix.into()), ..self }
    }

    /// Sets the order in which the scan visits the keys.
    #[must_use]
    pub fn in_order(self, direction: Direction) -> Self {
        Self { direction, ..self }
    }

    /// Returns the start of all its keys.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Returns true if `key` is within the range.
    pub fn contains(&self, key: &Key) -> bool {
        self.bytes().contains(key.as_str().as_bytes())
    }

    /// Returns the keys' bytes, without a table's prefix.
    pub(crate) fn bytes(&self) -> ByteRange {
        let start = self.prefix.as_str().max(&self.from).as_bytes().to_vec();
        // UTF-8 has no byte 255.
        let beyond_prefix = [self.prefix.as_bytes(), &[u8::MAX]].concat();
        let end =
            self.to.as_ref().map_or(&beyond_prefix[..], |to| to.as_bytes().min(&beyond_prefix));
        let mut range = ByteRange::new(start..end.to_vec(), self.direction);
        if let Some(after) = &self.after {
            range.pass(after.as_str().as_bytes());
        }
        if let Some(prefix) = &self.after_prefix {
            match self.direction {
                Direction::Ascending => range.pass(&[prefix.as_bytes(), &[u8::MAX]].concat()),
                Direction::Descending => range.pass(prefix.as_bytes()),
            }
        }
        range
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(range: &KeyRange) -> Vec<&'static str> {
        let all = ["a", "b", "b\0", "ba", "bc", "b\u{10ffff}", "c"];
        let range = range.bytes();
        range.order(all.into_iter()).filter(|key| range.contains(key.as_bytes())).collect()
    }

    #[test]
    fn the_tightest_bounds_apply() {
        let b = || KeyRange::all().with_prefix("b");
        assert_eq!(selected(&b().starting_at("a")), ["b", "b\0", "ba", "bc", "b\u{10ffff}"]);
        assert_eq!(selected(&b().starting_at("bb").before("d")), ["bc", "b\u{10ffff}"]);
        assert_eq!(selected(&b().before("bc")), ["b", "b\0", "ba"]);
        assert!(selected(&b().before("")).is_empty() && selected(&b().starting_at("c")).is_empty());
    }

    #[test]
    fn a_range_passes_a_prefix_in_either_direction() {
        let range = KeyRange::all().after_prefix("b");
        assert_eq!(selected(&range), ["c"]);
        assert_eq!(selected(&range.in_order(Direction::Descending)), ["a"]);
    }

    #[test]
    fn a_range_resumes_after_a_key_in_either_direction() {
        for (after, ascending, descending) in [
            ("a", &["b", "b\0", "ba"][..], &[][..]),
            ("b", &["b\0", "ba"], &[]),
            ("b\0", &["ba"], &["b"]),
            ("c", &[], &["ba", "b\0", "b"]),
        ] {
            let range =
                KeyRange::all().starting_at("b").before("bc").after(Key::new(after).unwrap());
            assert_eq!(selected(&range), ascending);
            assert_eq!(selected(&range.in_order(Direction::Descending)), descending);
        }
    }
}

//! A key range selects the keys that a table scan visits.
//!
//! Keys sort by their UTF-8 bytes, which is code point order. Bounds are strings and need not be valid keys.

use core::ops::Bound;

use tombolo_replication::Key;

/// A range of keys. The default covers all keys, and each bound narrows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    prefix: String,
    from: String,
    to: Option<String>,
    after: Option<Key>,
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

    /// Keeps the keys after `key`.
    #[must_use]
    pub fn after(self, key: Key) -> Self {
        Self { after: Some(key), ..self }
    }

    /// Returns the tightest lower bound.
    pub(crate) fn start(&self) -> Bound<&str> {
        let first = self.prefix.as_str().max(&self.from);
        match &self.after {
            Some(key) if key.as_str() >= first => Bound::Excluded(key.as_str()),
            _ => Bound::Included(first),
        }
    }

    /// Returns true if `key`, which must not precede the start, is in the range. A scan can stop at the first
    /// false.
    pub(crate) fn reaches(&self, key: &[u8]) -> bool {
        key.starts_with(self.prefix.as_bytes())
            && self.to.as_ref().is_none_or(|to| key < to.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> Key {
        Key::new(text).unwrap()
    }

    #[test]
    fn the_highest_lower_bound_applies() {
        let start = |range: &KeyRange| range.start().map(str::to_owned);
        let included = |text: &str| Bound::Included(text.to_owned());
        assert_eq!(start(&KeyRange::all()), included(""));
        assert_eq!(start(&KeyRange::all().with_prefix("b").starting_at("a")), included("b"));
        assert_eq!(start(&KeyRange::all().with_prefix("b").starting_at("ba")), included("ba"));
        assert_eq!(start(&KeyRange::all().starting_at("b").after(key("a"))), included("b"));
        let excluded = Bound::Excluded("b".to_owned());
        assert_eq!(start(&KeyRange::all().starting_at("b").after(key("b"))), excluded);
        assert_eq!(start(&KeyRange::all().starting_at("a").after(key("b"))), excluded);
    }

    #[test]
    fn the_lowest_upper_bound_applies() {
        let range = KeyRange::all().with_prefix("b").before("bc");
        for (key, reached) in [("b", true), ("bbz", true), ("bc", false), ("c", false)] {
            assert_eq!(range.reaches(key.as_bytes()), reached, "{key}");
        }
        assert!(KeyRange::all().reaches(&[0xff; 600]));
        assert!(!KeyRange::all().before("").reaches(b"a"));
    }
}

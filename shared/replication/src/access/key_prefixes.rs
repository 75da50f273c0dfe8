//! Grants may overlap: one for `acme/` and one for `acme/ann/` cover the same keys as the first alone.
//!
//! A union of prefixes drops each that begins with another, and sorts the rest. So a scan that takes them in turn
//! meets every key once and in order, and one binary search checks a key.

use core::fmt;
use std::sync::Arc;

/// The prefixes that a message names.
const SHOWN_PREFIXES: usize = 4;

/// The keys that begin with one of some prefixes. Clones share their memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyPrefixes(Arc<[Arc<str>]>);

impl KeyPrefixes {
    /// Returns all keys.
    pub fn all() -> Self {
        Self::from_iter([""])
    }

    /// Returns true if it has all keys.
    pub fn is_all(&self) -> bool {
        self.contains("")
    }

    /// Returns true if it has no key.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Iterates over the prefixes in order. None begins with another.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &str> + ExactSizeIterator {
        self.0.iter().map(|prefix| &**prefix)
    }

    /// Works like [`Self::iter`], for a caller that cannot borrow.
    pub fn into_shared(self) -> impl DoubleEndedIterator<Item = Arc<str>> {
        (0..self.0.len()).map(move |nth| Arc::clone(&self.0[nth]))
    }

    /// Returns true if it has `key`, and so every key that begins with it.
    pub fn contains(&self, key: impl AsRef<[u8]>) -> bool {
        let key = key.as_ref();
        let after = self.0.partition_point(|prefix| prefix.as_bytes() <= key);
        self.0[..after].last().is_some_and(|prefix| key.starts_with(prefix.as_bytes()))
    }

    /// Returns its keys that begin with `start`.
    #[must_use]
    pub fn within(&self, start: &str) -> Self {
        if self.contains(start) {
            return Self::from_iter([start]);
        }
        Self(self.0.iter().filter(|prefix| prefix.starts_with(start)).cloned().collect())
    }

    /// Returns true if both have some key.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.iter().any(|prefix| other.contains(prefix))
            || other.iter().any(|prefix| self.contains(prefix))
    }

    /// Returns the longest start that all its keys share, or `None` if it has no key.
    pub fn common_start(&self) -> Option<&str> {
        let first = self.0.first()?;
        let last = self.0.last()?;
        let shared = first.chars().zip(last.chars()).take_while(|(one, other)| one == other);
        first.get(..shared.map(|(character, _)| character.len_utf8()).sum())
    }

    fn union(mut prefixes: Vec<Arc<str>>) -> Self {
        prefixes.sort();
        prefixes.dedup_by(|later, kept| later.starts_with(&**kept));
        Self(prefixes.into())
    }
}

impl<P: Into<Arc<str>>> FromIterator<P> for KeyPrefixes {
    fn from_iter<I: IntoIterator<Item = P>>(prefixes: I) -> Self {
        Self::union(prefixes.into_iter().map(Into::into).collect())
    }
}

/// It names the first few, as in `"a/" or "b/"`.
impl fmt::Display for KeyPrefixes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (nth, prefix) in self.iter().take(SHOWN_PREFIXES).enumerate() {
            let separator = if nth == 0 { "" } else { " or " };
            write!(f, "{separator}{prefix:?}")?;
        }
        match self.0.len().saturating_sub(SHOWN_PREFIXES) {
            0 => Ok(()),
            others => write!(f, " (and {others} more)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_union_has_exactly_the_keys_of_its_prefixes_and_each_once() {
        let texts = ["b", "ab", "", "a", "abc", "ac", "é", "è"];
        for chosen in 0..1 << texts.len() {
            let places = (0..texts.len()).filter(|nth| chosen >> nth & 1 == 1);
            let given: Vec<_> = places.map(|nth| texts[nth]).collect();
            let union: KeyPrefixes = given.iter().copied().collect();
            assert!(union.iter().is_sorted());
            for key in texts.into_iter().chain(["aa", "abd", "ad", "c"]) {
                let is_covered = given.iter().any(|prefix| key.starts_with(prefix));
                assert_eq!(union.contains(key), is_covered, "{key} in {given:?}");
                let covering = union.iter().filter(|prefix| key.starts_with(prefix));
                assert_eq!(covering.count(), usize::from(is_covered));
                assert_eq!(union.within("ab").contains(key), is_covered && key.starts_with("ab"));
                let single = KeyPrefixes::from_iter([key]);
                assert_eq!(union.overlaps(&single), !union.within(key).is_empty());
            }
        }
    }

    #[test]
    fn the_common_start_ends_between_characters() {
        assert_eq!(KeyPrefixes::from_iter(["öé", "öè"]).common_start(), Some("ö"));
        assert_eq!(KeyPrefixes::from_iter(["a/"]).common_start(), Some("a/"));
        assert_eq!(KeyPrefixes::default().common_start(), None);
    }
}

//! A key range selects the keys that a table scan visits.
//!
//! Keys sort by their UTF-8 bytes, which is code point order. Bounds are strings and need not be valid keys.

use tombolo_replication::Key;
use tombolo_replication::access::KeyPrefixes;
use tombolo_replication::index::Direction;

use crate::keys::byte_range::ByteRange;

/// A range of keys. The default covers all keys, and each bound narrows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    prefix: String,
    among: Option<KeyPrefixes>,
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

    /// Keeps the keys that also start with one of `prefixes`.
    #[must_use]
    pub fn among(self, prefixes: KeyPrefixes) -> Self {
        Self { among: (!prefixes.is_all()).then_some(prefixes), ..self }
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

    /// Keeps the keys that the scan visits after `key`. The first page of a scan passes `None`.
    #[must_use]
    pub fn after(self, key: impl Into<Option<Key>>) -> Self {
        Self { after: key.into(), ..self }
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

    /// Returns true if `key` is within the range.
    pub fn contains(&self, key: &Key) -> bool {
        self.matcher()(key.as_str().as_bytes())
    }

    /// Works like [`Self::contains`], for the bytes of many keys.
    pub(crate) fn matcher(&self) -> impl Fn(&[u8]) -> bool + use<> {
        let bounds = self.bytes();
        let among = self.among.clone();
        move |key| bounds.contains(key) && among.as_ref().is_none_or(|among| among.contains(key))
    }

    /// Iterates over the contiguous parts of the range, in the order of the scan and without a table's prefix.
    pub(crate) fn parts(&self) -> impl Iterator<Item = ByteRange> + use<> {
        let bounds = self.bytes();
        let prefixes = self.among.clone().unwrap_or_else(KeyPrefixes::all).into_shared();
        bounds.order(prefixes).filter_map(move |prefix| part(&bounds, &prefix))
    }

    /// Chains the rows that `open` finds in each part. It opens a part only when the one
    /// before has ended, and never reads the keys between them.
    pub(crate) fn walk<T, E, I, F>(
        &self,
        mut open: F,
    ) -> Result<impl Iterator<Item = Result<T, E>> + use<T, E, I, F>, E>
    where
        F: FnMut(ByteRange) -> Result<I, E>,
        I: Iterator<Item = Result<T, E>>,
    {
        let mut parts = self.parts();
        let mut rows = parts.next().map(&mut open).transpose()?;
        Ok(core::iter::from_fn(move || {
            loop {
                if let Some(row) = rows.as_mut()?.next() {
                    return Some(row);
                }
                rows = None;
                match open(parts.next()?) {
                    Ok(next) => rows = Some(next),
                    Err(error) => return Some(Err(error)),
                }
            }
        }))
    }

    /// Returns the bounds of the keys' bytes, without a table's prefix. They ignore [`Self::among`], so a client's
    /// scan needs [`Self::walk`].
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

/// Returns the keys within `bounds` that start with `prefix`, if there can be any.
fn part(bounds: &ByteRange, prefix: &str) -> Option<ByteRange> {
    let (start, end) = bounds.ends();
    let beyond_prefix = [prefix.as_bytes(), &[u8::MAX]].concat();
    let start = start.max(prefix.as_bytes());
    let end = end.min(&beyond_prefix);
    (start < end).then(|| ByteRange::new(start.to_vec()..end.to_vec(), bounds.direction()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(range: &KeyRange) -> Vec<&'static str> {
        let all = ["a", "b", "b\0", "ba", "bc", "b\u{10ffff}", "c"];
        let rows = range.walk(|part| {
            let keys = part.order(all.into_iter());
            Ok::<_, ()>(keys.filter(move |key| part.contains(key.as_bytes())).map(Ok))
        });
        let keys: Vec<_> = rows.unwrap().map(Result::unwrap).collect();
        for key in all {
            assert_eq!(range.matcher()(key.as_bytes()), keys.contains(&key), "{key}");
        }
        keys
    }

    #[test]
    fn a_range_visits_several_prefixes_in_order_and_resumes_between_them() {
        let range = || KeyRange::all().among(KeyPrefixes::from_iter(["c", "bb", "ba", "a", "ab"]));
        assert_eq!(selected(&range()), ["a", "ba", "c"]);
        assert_eq!(selected(&range().with_prefix("b")), ["ba"]);
        let resumed = range().after(Key::new("bc").unwrap());
        assert_eq!(selected(&resumed), ["c"]);
        assert_eq!(selected(&resumed.in_order(Direction::Descending)), ["ba", "a"]);
        assert!(selected(&KeyRange::all().among(KeyPrefixes::default())).is_empty());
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

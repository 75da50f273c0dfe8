//! A search selects the entries of an index that a query must visit, and decides which of them to list.
//!
//! An item is listed at the first of its entries that matches. That depends on neither page nor region, so
//! all pages together name an unchanged item once.

use core::ops::Range;

use tombolo_datatypes::{ItemState, JsonText};

use super::{Index, MISSING, SEPARATOR, VALUES_BYTES_MAX, cut, entry, has_too_many};

/// A byte that sorts after every byte of an entry.
const LAST: u8 = u8::MAX;

/// The order of a scan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Direction {
    /// The smallest comes first.
    #[default]
    Ascending,
    /// The largest comes first.
    Descending,
}

impl Direction {
    /// Returns the value that a scan meets first.
    pub fn first<T: Ord>(self, values: impl Iterator<Item = T>) -> Option<T> {
        match self {
            Self::Ascending => values.min(),
            Self::Descending => values.max(),
        }
    }
}

/// A query of one index.
#[derive(Clone, Debug)]
pub struct IndexSearch {
    index: Index,
    /// The sort keys of the leading fields.
    equal: Vec<Vec<u8>>,
    /// The sort keys that the next field may have.
    next: Range<Vec<u8>>,
    direction: Direction,
}

impl IndexSearch {
    /// Selects the items whose leading fields are `equal`, and whose next field is at least `from` and less
    /// than `to`. A missing field meets no bound. Returns `None` if the index has too few fields.
    pub fn new(
        index: Index,
        equal: &[JsonText],
        [from, to]: [Option<&JsonText>; 2],
        direction: Direction,
    ) -> Option<Self> {
        if equal.len() + usize::from(from.or(to).is_some()) > index.fields.len() {
            return None;
        }
        let lowest = if to.is_some() { vec![MISSING + 1] } else { Vec::new() };
        let next =
            from.map_or(lowest, JsonText::sort_key)..to.map_or(vec![LAST], JsonText::sort_key);
        Some(Self { index, equal: equal.iter().map(JsonText::sort_key).collect(), next, direction })
    }

    /// Returns the index.
    pub fn index(&self) -> &Index {
        &self.index
    }

    /// Returns the order of the results.
    pub fn direction(&self) -> Direction {
        self.direction
    }

    /// Returns the ranges of entries to visit, in order: that of the items with too many entries, and that
    /// of the values. A range may end before its start.
    pub fn ranges(&self) -> [Range<Vec<u8>>; 2] {
        let equal = self.equal.concat();
        let [start, end] = [&self.next.start, &self.next.end].map(|it| [&equal[..], it].concat());
        let start = cut(&start).max(&[MISSING]).to_vec();
        let end = if end.len() > VALUES_BYTES_MAX { [cut(&end), &[LAST]].concat() } else { end };
        let mut ranges = [vec![SEPARATOR]..vec![MISSING], start..end];
        if self.direction == Direction::Descending {
            ranges.reverse();
        }
        ranges
    }

    /// Returns the entry at which the item `key` is listed, or `None` if it does not match.
    pub fn position(&self, key: &[u8], state: &ItemState) -> Option<Box<[u8]>> {
        let values = self.index.read(state, usize::MAX);
        let matches = |place: usize, sort_key: &[u8]| self.matches(place, sort_key);
        let firsts = values.iter().filter_map(|value| value.first(self.direction, &matches));
        let first = self.direction.first(firsts)?;
        Some(entry(if has_too_many(&values, key) { &[] } else { &first }, key))
    }

    /// True if the field at `place` may have `sort_key`.
    fn matches(&self, place: usize, sort_key: &[u8]) -> bool {
        let next = self.next.start.as_slice()..self.next.end.as_slice();
        match self.equal.get(place) {
            Some(equal) => sort_key == equal,
            None => place > self.equal.len() || next.contains(&sort_key),
        }
    }
}

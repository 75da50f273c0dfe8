//! A byte range selects stored keys, and the order in which a scan visits them.

use core::ops::{Bound, Range};

use tombolo_replication::index::Direction;

/// The keys from `start` up to, but not including, `end`.
#[derive(Clone, Debug)]
pub(crate) struct ByteRange {
    start: Vec<u8>,
    end: Vec<u8>,
    direction: Direction,
}

impl ByteRange {
    /// Creates a range, which is empty if it ends before its start.
    pub(crate) fn new(Range { start, end }: Range<Vec<u8>>, direction: Direction) -> Self {
        let end = if end < start { start.clone() } else { end };
        Self { start, end, direction }
    }

    /// Returns all stored keys of items, ascending.
    pub(crate) fn all() -> Self {
        Self::new(Vec::new()..vec![u8::MAX; 9], Direction::Ascending)
    }

    /// Returns the keys that start with `prefix`, ascending. Its first byte must be below 255.
    pub(crate) fn with_prefix(prefix: &[u8]) -> Self {
        let last = prefix.iter().rposition(|byte| *byte < u8::MAX).unwrap_or_default();
        let end = [&prefix[..last], &[prefix[last] + 1]].concat();
        Self::new(prefix.to_vec()..end, Direction::Ascending)
    }

    /// Returns the parts of [`Self::all`] before and after this range.
    pub(crate) fn outside(self) -> [Self; 2] {
        [Self { end: self.start, ..Self::all() }, Self::all().starting_at(self.end)]
    }

    pub(crate) fn starting_at(self, start: Vec<u8>) -> Self {
        Self::new(start..self.end, self.direction)
    }

    pub(crate) fn ends(&self) -> (&[u8], &[u8]) {
        (&self.start, &self.end)
    }

    /// Returns this range among the keys that start with `prefix`.
    pub(crate) fn under(&self, prefix: &[u8]) -> Self {
        let [start, end] = [&self.start, &self.end].map(|bound| [prefix, bound].concat());
        Self { start, end, direction: self.direction }
    }

    /// Removes `key` and all that a scan visits before it.
    pub(crate) fn pass(&mut self, key: &[u8]) {
        match self.direction {
            Direction::Ascending if key < &self.start[..] => {}
            Direction::Descending if key >= &self.end[..] => {}
            _ if !self.contains(key) => self.end.clone_from(&self.start),
            Direction::Ascending => {
                key.clone_into(&mut self.start);
                self.start.push(0);
            }
            Direction::Descending => key.clone_into(&mut self.end),
        }
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        (&self.start[..]..&self.end[..]).contains(&key)
    }

    pub(crate) fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (Bound::Included(&self.start), Bound::Excluded(&self.end))
    }

    pub(crate) fn direction(&self) -> Direction {
        self.direction
    }

    /// Puts `ascending` into the order of this range.
    pub(crate) fn order<I: DoubleEndedIterator>(
        &self,
        mut ascending: I,
    ) -> impl Iterator<Item = I::Item> + use<I> {
        let direction = self.direction;
        core::iter::from_fn(move || match direction {
            Direction::Ascending => ascending.next(),
            Direction::Descending => ascending.next_back(),
        })
    }
}

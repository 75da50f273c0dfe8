//! A delete set holds the ranges of deleted insertions.
//!
//! yrs keeps them in an array, in which a deletion costs more as the document grows.

use core::ops::Range;
use std::collections::BTreeMap;

use crate::lib0::write_integers;
use crate::validate::block::Id;

/// The start of each range, by the id at which it ends. Ranges neither overlap nor touch.
#[derive(Debug, Default)]
pub(super) struct DeleteSet(BTreeMap<Id, u64>);

impl DeleteSet {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn covers(&self, client: u64, range: &Range<u64>) -> bool {
        self.reaching(client, range.end).is_some_and(|found| found.start <= range.start)
    }

    pub(super) fn insert(&mut self, client: u64, mut range: Range<u64>) {
        while let Some(found) = self.reaching(client, range.start)
            && found.start <= range.end
        {
            self.0.remove(&Id { client, clock: found.end });
            range = range.start.min(found.start)..range.end.max(found.end);
        }
        self.0.insert(Id { client, clock: range.end }, range.start);
    }

    pub(super) fn extend(&mut self, other: &Self) {
        for (&Id { client, clock: end }, &start) in &other.0 {
            self.insert(client, start..end);
        }
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        let mut clients = BTreeMap::<_, Vec<_>>::new();
        for (&Id { client, clock: end }, &start) in &self.0 {
            clients.entry(client).or_default().push([start, end - start]);
        }
        write_integers(out, &[clients.len() as u64]);
        for (client, ranges) in clients.into_iter().rev() {
            write_integers(out, &[client, ranges.len() as u64]);
            write_integers(out, ranges.as_flattened());
        }
    }

    /// Returns the client's first range that ends at `clock` or later.
    fn reaching(&self, client: u64, clock: u64) -> Option<Range<u64>> {
        let (end, &start) = self.0.range(Id { client, clock }..).next()?;
        (end.client == client).then_some(start..end.clock)
    }
}

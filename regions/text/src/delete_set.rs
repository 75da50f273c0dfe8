//! A delete set holds the ranges of deleted insertions.
//!
//! yrs keeps them in an array, in which a deletion costs more as the document grows.

use core::ops::Range;
use std::collections::BTreeMap;

use crate::block::Id;
use crate::lib0::write_integers;

/// The start of each range, by the id at which it ends. Ranges neither overlap nor touch.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeleteSet(BTreeMap<Id, u64>);

impl DeleteSet {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn covers(&self, client: u64, range: &Range<u64>) -> bool {
        self.reaching(client, range.end).is_some_and(|found| found.start <= range.start)
    }

    pub(crate) fn contains(&self, id: Id) -> bool {
        self.covers(id.client, &(id.clock..id.clock + 1))
    }

    /// Returns the first clock after `id` at which a range begins or ends, or else `u64::MAX`.
    pub(crate) fn next_boundary(&self, id: Id) -> u64 {
        match self.reaching(id.client, id.clock + 1) {
            Some(range) if id.clock < range.start => range.start,
            Some(range) => range.end,
            None => u64::MAX,
        }
    }

    pub(crate) fn insert(&mut self, client: u64, mut range: Range<u64>) {
        while let Some(found) = self.reaching(client, range.start)
            && found.start <= range.end
        {
            self.0.remove(&Id { client, clock: found.end });
            range = range.start.min(found.start)..range.end.max(found.end);
        }
        self.0.insert(Id { client, clock: range.end }, range.start);
    }

    pub(crate) fn extend(&mut self, other: &Self) {
        for (client, range) in other.ranges() {
            self.insert(client, range);
        }
    }

    /// Returns each range with its client.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = (u64, Range<u64>)> {
        self.0.iter().map(|(end, &start)| (end.client, start..end.clock))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let mut clients = BTreeMap::<_, Vec<_>>::new();
        for (&Id { client, clock: end }, &start) in &self.0 {
            clients.entry(client).or_default().push([start, end - start]);
        }
        write_integers(&mut out, &[clients.len() as u64]);
        for (client, ranges) in clients.into_iter().rev() {
            write_integers(&mut out, &[client, ranges.len() as u64]);
            write_integers(&mut out, ranges.as_flattened());
        }
        out
    }

    /// Returns the client's first range that ends at `clock` or later.
    fn reaching(&self, client: u64, clock: u64) -> Option<Range<u64>> {
        let (end, &start) = self.0.range(Id { client, clock }..).next()?;
        (end.client == client).then_some(start..end.clock)
    }
}

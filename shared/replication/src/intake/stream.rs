//! A stream tracks one origin's position and held-back changes at the intake.

use std::collections::VecDeque;

use tombolo_causality::{Dot, RegionId, VersionVector};

use super::DeliveredChange;
use crate::{Body, Change, HashStep, ItemDelta, SealedChange, StreamPosition};

/// The memory of a decoded write to a leaf: its place in a tree, and the allocations of its path and its value.
const LEAF_BYTES: usize = 192;

#[derive(Debug)]
struct HeldChange {
    sender: RegionId,
    sealed: SealedChange,
    /// The stream's position after this change.
    position: StreamPosition,
    bytes: usize,
    predecessors: u128,
}

/// Counts the causal predecessors of a change. Unlike a stamp, the count always exceeds that of any
/// dependency.
fn predecessors(change: &Change) -> u128 {
    let seqs = change.deps.iter().map(|(_, seq)| u128::from(seq));
    seqs.sum::<u128>() + u128::from(change.dot.seq)
}

/// Estimates the memory of a held-back change, in encoded and decoded form together.
pub(super) fn weight(SealedChange { change, bytes }: &SealedChange) -> usize {
    let dots = |count: usize| count * size_of::<Dot>();
    let item = |ItemDelta { delta, .. }: &ItemDelta| {
        let mut replaced = delta.ctx.len();
        delta.visit_superseded_in_leaves(&mut |in_leaf| replaced += in_leaf.len());
        size_of::<ItemDelta>() + LEAF_BYTES * delta.leaf_count() + dots(replaced)
    };
    let items: usize = match &change.body {
        Body::Items(items) => items.iter().map(item).sum(),
        _ => 0,
    };
    size_of::<HeldChange>()
        + dots(change.deps.len() + change.horizon.len())
        + items
        + 2 * bytes.len()
}

/// A contiguous stream: a delivered prefix followed by held-back changes.
#[derive(Debug, Default)]
pub(super) struct Stream {
    delivered: StreamPosition,
    held: VecDeque<HeldChange>,
    held_bytes: usize,
}

impl Stream {
    pub(super) fn new(delivered: StreamPosition) -> Self {
        Self { delivered, ..Self::default() }
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// Returns the position including held-back changes.
    pub(super) fn accepted(&self) -> StreamPosition {
        self.held.back().map_or(self.delivered, |held| held.position)
    }

    /// Returns the predecessor count of the last held-back change.
    pub(super) fn furthest(&self) -> Option<u128> {
        self.held.back().map(|held| held.predecessors)
    }

    /// Makes room for `count` more changes.
    pub(super) fn reserve(&mut self, count: usize) {
        self.held.reserve(count);
    }

    /// Appends a change. The caller must rule out gaps.
    pub(super) fn push(&mut self, sender: RegionId, sealed: SealedChange) {
        let position = self.accepted().after(&sealed.bytes);
        assert_eq!(position.seq, sealed.change.dot.seq, "a stream has no gaps");
        let bytes = weight(&sealed);
        self.held_bytes += bytes;
        let causes = predecessors(&sealed.change);
        self.held.push_back(HeldChange { sender, sealed, position, bytes, predecessors: causes });
    }

    /// Returns the `deps` of each held-back change, in order.
    pub(super) fn held_deps(&self) -> impl Iterator<Item = &VersionVector> {
        self.held.iter().map(|held| &*held.sealed.change.deps)
    }

    pub(super) fn head_with_sender(&self) -> Option<(RegionId, &SealedChange)> {
        self.held.front().map(|held| (held.sender, &held.sealed))
    }

    /// Moves the first `count` changes to `ready`, and returns the last delivered sequence.
    pub(super) fn deliver(&mut self, count: usize, ready: &mut Vec<DeliveredChange>) -> u64 {
        let mut bytes = 0;
        ready.reserve(count);
        for held in self.held.drain(..count) {
            assert_eq!(held.position.seq, self.delivered.seq + 1, "delivery skips no change");
            bytes += held.bytes;
            let step = HashStep { before: self.delivered.hash, after: held.position.hash };
            self.delivered = held.position;
            ready.push(DeliveredChange { sender: held.sender, sealed: held.sealed, step });
        }
        self.deduct(bytes);
        self.delivered.seq
    }

    /// Advances to `at`, which a state transfer has reached.
    pub(super) fn adopt(&mut self, at: StreamPosition) {
        if at.seq <= self.delivered.seq {
            return;
        }
        self.delivered = at;
        let known = self.held.iter().take_while(|held| held.position.seq <= at.seq).count();
        // Later changes belong to the adopted history only if the held-back prefix ends at the same hash.
        let follows = known > 0 && self.held[known - 1].position == at;
        let dropped = if follows { known } else { self.held.len() };
        let bytes = self.held.drain(..dropped).map(|held| held.bytes).sum();
        self.deduct(bytes);
    }

    pub(super) fn drop_furthest(&mut self) -> Option<(RegionId, SealedChange)> {
        let HeldChange { sender, sealed, bytes, .. } = self.held.pop_back()?;
        self.deduct(bytes);
        Some((sender, sealed))
    }

    /// `delivered_seq` is the stream's entry in the intake's vector.
    pub(super) fn check_invariants(&self, delivered_seq: u64) {
        assert_eq!(self.delivered.seq, delivered_seq, "the intake's vector matches its streams");
        let bytes: usize = self.held.iter().map(|held| held.bytes).sum();
        assert_eq!(self.held_bytes, bytes, "a stream counts the bytes that it holds back");
    }

    /// Accounts for removed changes. Streams are never forgotten, so an empty one must not keep a backlog's memory.
    fn deduct(&mut self, bytes: usize) {
        self.held_bytes -= bytes;
        if self.held.is_empty() {
            assert_eq!(self.held_bytes, 0, "an empty stream counts no bytes");
            self.held.shrink_to_fit();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::change;
    use super::*;
    use crate::fixtures::region;

    #[test]
    fn a_delivered_backlog_leaves_no_memory() {
        let mut stream = Stream::default();
        (1..=100).for_each(|seq| stream.push(region("b"), change("b", seq, &[])));
        assert_eq!(stream.deliver(100, &mut Vec::new()), 100);
        assert_eq!([stream.held_bytes(), stream.held.capacity()], [0, 0]);
    }

    #[test]
    #[should_panic(expected = "a stream has no gaps")]
    fn a_gap_that_the_caller_has_missed_is_a_panic() {
        Stream::default().push(region("b"), change("b", 2, &[]));
    }
}

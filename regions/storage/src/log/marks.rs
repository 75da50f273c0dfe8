//! Marks are a sparse index of the journal in memory, so that a page of the feed need not read a whole segment.
//!
//! Readers add them as they pass. The writer never does.

use std::collections::VecDeque;

use tombolo_causality::VersionVector;

use crate::journal::JournalPosition;

/// The least distance between two marks of a segment.
pub(super) const SPACING_BYTES: u64 = 64 << 10;
/// The most marks. The oldest give way.
const FEED_MARKS_MAX: usize = 8_192;

/// A frame boundary.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    pub(super) position: JournalPosition,
    /// The changes that the journal has before `position`.
    pub(super) applied: VersionVector,
}

#[derive(Debug, Default)]
pub(super) struct Marks {
    /// The marks in journal order, so their vectors ascend too.
    spaced: VecDeque<Mark>,
    /// The furthest boundary that a reader has reached. Most readers continue there.
    newest: Option<Mark>,
}

impl Marks {
    /// Returns the latest mark before which `position` has passed every change.
    pub(super) fn find(&self, position: &VersionVector) -> Option<Mark> {
        let is_passed = |mark: &Mark| position.descends(&mark.applied);
        let spaced = || self.spaced.get(self.spaced.partition_point(is_passed).checked_sub(1)?);
        self.newest.as_ref().filter(|mark| is_passed(mark)).or_else(spaced).cloned()
    }

    /// Adds `mark` unless another one is near. Drops those before `first`, the journal's start.
    pub(super) fn add(&mut self, mark: &Mark, first: JournalPosition) {
        let at = self.spaced.partition_point(|it| it.position < mark.position);
        let is_near = |other: &Mark| {
            other.position.segment == mark.position.segment
                && other.position.offset.abs_diff(mark.position.offset) < SPACING_BYTES
        };
        if !self.spaced.range(at.saturating_sub(1)..).take(2).any(is_near) {
            self.spaced.insert(at, mark.clone());
        }
        let released = self.spaced.partition_point(|it| it.position < first);
        self.spaced.drain(..released.max(self.spaced.len().saturating_sub(FEED_MARKS_MAX)));
        if self.newest.as_ref().is_none_or(|newest| newest.position < mark.position) {
            self.newest = Some(mark.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::ReplicaId;

    use super::*;

    fn upto(seq: u64) -> VersionVector {
        [("a:0000000000000001:0".parse::<ReplicaId>().unwrap(), seq)].into_iter().collect()
    }

    #[test]
    fn marks_are_spaced_and_bounded_in_number() {
        let at = |seq| JournalPosition { segment: 1, offset: seq * SPACING_BYTES / 2 };
        let mut marks = Marks::default();
        let last = 2 * FEED_MARKS_MAX as u64 + 1;
        for seq in 0..=last {
            marks.add(&Mark { position: at(seq), applied: upto(seq) }, at(0));
        }
        let found = [1, 2, 5, last].map(|seq| marks.find(&upto(seq)).map(|mark| mark.position));
        assert_eq!(found, [None, Some(at(2)), Some(at(4)), Some(at(last))]);
    }
}

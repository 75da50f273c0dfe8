//! Each insertion before a marker follows the previous one. Insertions into a list's middle change sides in turn.
//!
//! A position records such a pattern, and predicts on which of its sides the next insertion falls. After n right
//! predictions, the other side gets only 1/(n + 2) of the gap, by Laplace's rule of succession. So n insertions of a
//! regular pattern need about 2 log n bits. A wrong history costs digits, and never changes the order.

use super::{DIGIT_BITS, digits, read_number};

/// The number of digits that the depth takes. The count of hits takes as many.
const COUNT_WIDTH: usize = 6;
/// The digits of a run's length.
const RUN_WIDTH: usize = 2;
/// The current run and the four before it.
const RUNS: usize = 5;
const HISTORY_WIDTH: usize = 2 * COUNT_WIDTH + 1 + RUNS * RUN_WIDTH;
/// A run of this length counts as endless.
const ENDLESS_RUN: u64 = (1 << (DIGIT_BITS * RUN_WIDTH)) - 1;

/// A side of an element.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum GapSide {
    #[default]
    After,
    Before,
}

/// The chain of insertions that led to a position. Each divided a gap beside the one before.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct InsertionHistory {
    /// The length of the chain. Of two neighbours, the later has the greater depth.
    depth: u64,
    /// The right predictions since the last wrong one.
    hits: u64,
    /// The side that the latest insertion took.
    side: GapSide,
    /// The lengths of the runs of insertions on one side, the current one first.
    runs: [u64; RUNS],
}

impl InsertionHistory {
    /// Returns the history of an insertion between two neighbours.
    pub(super) fn between(before: Self, after: Self) -> Self {
        if after.depth > before.depth {
            after.followed_on(GapSide::Before)
        } else {
            before.followed_on(GapSide::After)
        }
    }

    fn followed_on(self, side: GapSide) -> Self {
        let hits = if side == self.expected_side() { self.hits + 1 } else { 0 };
        let mut runs = self.runs;
        if side != self.side {
            runs.rotate_right(1);
            runs[0] = 0;
        }
        runs[0] = ENDLESS_RUN.min(runs[0] + 1);
        Self { depth: self.depth + 1, hits, side, runs }
    }

    /// Expects the current run to become as long as the oldest one.
    pub(super) fn expected_side(&self) -> GapSide {
        let [current, .., oldest] = self.runs;
        match self.side {
            side if current != oldest || current == ENDLESS_RUN => side,
            GapSide::After => GapSide::Before,
            GapSide::Before => GapSide::After,
        }
    }

    /// Returns the number of parts of the gap. The expected side gets all but one.
    pub(super) fn parts(&self) -> u64 {
        self.hits + 2
    }

    pub(super) fn write(&self, position: &mut Vec<u8>) {
        position.extend(digits(self.depth, COUNT_WIDTH));
        position.extend(digits(self.hits, COUNT_WIDTH));
        position.extend(digits(self.side as u64, 1));
        position.extend(self.runs.iter().flat_map(|run| digits(*run, RUN_WIDTH)));
    }

    /// Reads the history that ends `position`.
    pub(super) fn read(position: &[u8]) -> Self {
        let Some(history) = position.last_chunk::<HISTORY_WIDTH>() else { return Self::default() };
        let mut rest = &history[..];
        let mut take = |width| {
            let number = read_number(rest, width);
            rest = &rest[width..];
            number
        };
        let depth = take(COUNT_WIDTH);
        let hits = take(COUNT_WIDTH);
        let side = if take(1) == 0 { GapSide::After } else { GapSide::Before };
        Self { depth, hits, side, runs: [RUN_WIDTH; RUNS].map(take) }
    }
}

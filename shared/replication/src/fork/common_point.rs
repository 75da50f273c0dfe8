//! A binary search over running hashes finds the last change that two histories of a stream share.

use crate::RunningHash;

/// The search state. The hashes of two histories match up to some sequence and never after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommonPoint {
    /// The highest sequence known to match.
    same: u64,
    /// The highest sequence whose hash is no longer available.
    unavailable: u64,
    /// The lowest sequence known to differ.
    different: u64,
}

/// The next step of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchStep {
    /// Request both hashes at this sequence.
    Probe(u64),
    /// The last common sequence, or 0 if there is none.
    Found(u64),
    /// The common point lies in a range that one side no longer has.
    Unavailable {
        /// The inclusive lower bound.
        from: u64,
        /// The inclusive upper bound.
        to: u64,
    },
}

impl CommonPoint {
    /// A search between histories that differ at `different`.
    pub fn before(different: u64) -> Self {
        Self { same: 0, unavailable: 0, different: different.max(1) }
    }

    /// Returns the next step.
    pub fn step(&self) -> SearchStep {
        let from = self.same.max(self.unavailable);
        if from + 1 < self.different {
            SearchStep::Probe(from + (self.different - from) / 2)
        } else if self.unavailable > self.same {
            SearchStep::Unavailable { from: self.same, to: self.different - 1 }
        } else {
            SearchStep::Found(self.same)
        }
    }

    /// Records both hashes at `seq`. `None` means that a side no longer has the hash.
    pub fn record(&mut self, seq: u64, ours: Option<RunningHash>, theirs: Option<RunningHash>) {
        match (ours, theirs) {
            (Some(ours), Some(theirs)) if ours == theirs => self.same = self.same.max(seq),
            (Some(_), Some(_)) => self.different = self.different.min(seq),
            _ => self.unavailable = self.unavailable.max(seq),
        }
    }
}

//! An answer of `_changes` must end, even while other clients write faster than it is read.
//!
//! So a page lists the documents between a sequence and its *goal*: the changes that the region had when it began.
//! Each row shows its document as of the goal or later, so the page needs no second row for it.

use core::time::Duration;
use std::collections::HashSet;
use std::time::Instant;

use tombolo_causality::VersionVector;
use tombolo_replication::Key;

use super::rows::{FeedMode, FeedRows, RowOutcome};
use crate::chunk::AnswerChunk;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::reply::{CHUNK_BYTES, Remaining};
use crate::selection::{SelectionSlice, SlicedAnswer};
use crate::sequence::{DocumentSource, FeedStep, Sequence};

/// The most ids that a page remembers. A later document may get a second row.
const LISTED_IDS_MAX: usize = 10_000;

/// The time after which a slice gives its thread to the next reader.
pub(super) const SLICE_TIME: Duration = Duration::from_millis(20);

pub(super) struct ChangesPage {
    pub(super) rows: FeedRows,
    limit: usize,
    step: FeedStep,
    /// The vector of the first slice, or `None` before that.
    goal: Option<VersionVector>,
    /// The documents that have a row already.
    listed: HashSet<Key>,
    /// The latest sequence that the client knows.
    told: Sequence,
    /// An estimate of the documents that are left.
    pending: u64,
}

impl ChangesPage {
    pub(super) fn new(rows: FeedRows, since: Sequence, limit: usize) -> Self {
        let step = FeedStep::empty(since.clone());
        Self { rows, limit, step, goal: None, listed: HashSet::new(), told: since, pending: 0 }
    }

    /// Appends the next rows. Nothing remains at the goal or the limit.
    pub(super) fn add_rows(
        &mut self,
        slice: &SelectionSlice<'_>,
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
    ) -> Result<Remaining, CouchError> {
        let began = Instant::now();
        if self.goal.is_none() {
            self.next_step(slice, slice.vector())?;
        }
        let goal = self.goal.get_or_insert_with(|| slice.vector().clone()).clone();
        let mut last_sequence_at = None;
        while self.has_more(&goal) && out.length() < CHUNK_BYTES && began.elapsed() < SLICE_TIME {
            let Some(key) = self.step.peek().map(|head| head.key.clone()) else {
                self.next_step(slice, &goal)?;
                continue;
            };
            let outcome = if self.listed.contains(&key) {
                RowOutcome::LeftOut
            } else {
                self.rows.begin_row(out, memory, slice, &key)?
            };
            if outcome == RowOutcome::NeedsMemory {
                break;
            }
            self.step.next();
            if outcome == RowOutcome::Listed {
                last_sequence_at = Some(out.len());
                self.rows.end_row(out, self.step.sequence())?;
                if self.listed.len() < LISTED_IDS_MAX {
                    self.listed.insert(key);
                }
            }
        }
        if let Some(offset) = last_sequence_at {
            // PouchDB resumes from the last row, so its sequence must also pass the documents left out after it.
            self.told.clone_from(self.step.sequence());
            out.truncate(offset);
            self.rows.end_row(out, &self.told)?;
        }
        self.pending = self.step.pending(&goal, slice.size());
        Ok(if self.has_more(&goal) { Remaining::More } else { Remaining::Nothing })
    }

    fn has_more(&self, goal: &VersionVector) -> bool {
        self.rows.count < self.limit && !self.step.sequence().covers(goal)
    }

    fn next_step(
        &mut self,
        slice: &SelectionSlice<'_>,
        goal: &VersionVector,
    ) -> Result<(), CouchError> {
        let wanted = self.limit - self.rows.count;
        let mut sequence = self.step.sequence().clone();
        if !self.rows.shows_all_leaves {
            // The winner here may lose to a revision that the client has had from another region.
            sequence.take_back(slice.vector());
        }
        self.step = sequence.step(slice, goal, wanted)?;
        Ok(())
    }

    /// Returns true if a live feed waits for more once it has reached the goal.
    pub(super) fn wants_more(&self) -> bool {
        self.rows.count < self.limit
            && (self.rows.mode == FeedMode::Continuous || self.rows.count == 0)
    }

    /// Lets the next slice set a new goal. No change between the old one and `quiet` may concern the client.
    pub(super) fn extend(&mut self, quiet: &VersionVector) {
        let mut sequence = self.step.sequence().clone();
        sequence.skip(quiet);
        self.step = FeedStep::empty(sequence);
        self.goal = None;
        self.listed = HashSet::new();
    }

    /// Returns the text that would end the answer now.
    pub(super) fn ending(&self) -> Result<String, CouchError> {
        let reached = self.step.sequence();
        let last = if self.told.is_near(reached) { &self.told } else { reached };
        self.rows.ending(last, self.pending)
    }
}

impl SlicedAnswer for ChangesPage {
    fn fill(
        &mut self,
        slice: &SelectionSlice<'_>,
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
    ) -> Result<Remaining, CouchError> {
        let remaining = self.add_rows(slice, out, memory)?;
        if remaining == Remaining::Nothing {
            out.extend(self.ending()?.bytes());
        }
        Ok(remaining)
    }
}

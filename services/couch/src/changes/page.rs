//! A page lists the documents between a sequence and its *goal*: the changes that the region had when it began.
//!
//! Each row shows its document as of the goal or later, so the page needs no second row for it.

use core::time::Duration;
use std::collections::HashSet;
use std::time::Instant;

use tombolo_causality::VersionVector;
use tombolo_replication::Key;

use super::rows::{Mode, Rows};
use crate::error::CouchError;
use crate::reply::CHUNK_BYTES;
use crate::selection::{Listing, Slice};
use crate::sequence::{Sequence, Source, Step};

/// The most ids that a page remembers. A later document may get a second row.
const LISTED_IDS_MAX: usize = 10_000;

/// The time after which a slice gives its thread to the next reader.
pub(super) const SLICE_TIME: Duration = Duration::from_millis(20);

pub(super) struct Page {
    rows: Rows,
    limit: usize,
    step: Step,
    /// The first slice sets it.
    goal: Option<VersionVector>,
    listed: HashSet<Key>,
    /// The latest sequence that the client knows.
    told: Sequence,
    pending: u64,
}

impl Page {
    pub(super) fn new(rows: Rows, since: Sequence, limit: usize) -> Self {
        let step = Step::empty(since.clone());
        Self { rows, limit, step, goal: None, listed: HashSet::new(), told: since, pending: 0 }
    }

    /// Appends the next rows. Returns false at the goal or the limit.
    pub(super) fn add_rows(
        &mut self,
        slice: &Slice<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, CouchError> {
        let began = Instant::now();
        if self.goal.is_none() {
            self.next_step(slice, slice.vector())?;
        }
        let goal = self.goal.get_or_insert_with(|| slice.vector().clone()).clone();
        let has_more =
            |page: &Self| page.rows.count < page.limit && !page.step.sequence().covers(&goal);
        let mut last_sequence_at = None;
        while has_more(self) && out.len() < CHUNK_BYTES && began.elapsed() < SLICE_TIME {
            let Some(entry) = self.step.next() else {
                self.next_step(slice, &goal)?;
                continue;
            };
            if !self.listed.contains(&entry.key) && self.rows.begin_row(out, slice, &entry.key)? {
                last_sequence_at = Some(out.len());
                self.rows.end_row(out, self.step.sequence())?;
                if self.listed.len() < LISTED_IDS_MAX {
                    self.listed.insert(entry.key);
                }
            }
        }
        if let Some(at) = last_sequence_at {
            // PouchDB resumes from the last row, so that row also passes what was left out after it.
            self.told.clone_from(self.step.sequence());
            out.truncate(at);
            self.rows.end_row(out, &self.told)?;
        }
        self.pending = self.step.pending(&goal, slice.size());
        Ok(has_more(self))
    }

    fn next_step(&mut self, slice: &Slice<'_>, goal: &VersionVector) -> Result<(), CouchError> {
        self.step = self.step.sequence().clone().step(slice, goal, self.limit - self.rows.count)?;
        Ok(())
    }

    /// Returns true if a live feed waits for more once it has reached the goal.
    pub(super) fn wants_more(&self) -> bool {
        self.rows.count < self.limit && (self.rows.mode == Mode::Continuous || self.rows.count == 0)
    }

    /// Aims at a new goal. No change between the old one and `quiet` may concern the client.
    pub(super) fn extend(&mut self, quiet: &VersionVector) {
        let mut sequence = self.step.sequence().clone();
        sequence.skip(quiet);
        (self.step, self.goal, self.listed) = (Step::empty(sequence), None, HashSet::new());
    }

    /// Returns the text that would end the answer now.
    pub(super) fn ending(&self) -> Result<String, CouchError> {
        let reached = self.step.sequence();
        self.rows
            .ending(if self.told.is_near(reached) { &self.told } else { reached }, self.pending)
    }
}

impl Listing for Page {
    fn fill(&mut self, slice: &Slice<'_>, out: &mut Vec<u8>) -> Result<bool, CouchError> {
        let has_more = self.add_rows(slice, out)?;
        if !has_more {
            out.extend(self.ending()?.bytes());
        }
        Ok(has_more)
    }
}

//! `_changes?descending=true&limit=10` asks for the ten latest updates, but no index has that order.
//!
//! So this feed scans all documents and keeps the latest ones. It ignores `since`, as CouchDB does.

use std::collections::BTreeSet;
use std::time::Instant;

use tombolo_causality::VersionVector;
use tombolo_replication::Key;

use super::page::SLICE_TIME;
use super::rows::{FeedRows, RowOutcome};
use crate::chunk::AnswerChunk;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::reply::{CHUNK_BYTES, Remaining};
use crate::selection::{SelectionSlice, SlicedAnswer};
use crate::sequence::{DocumentSource, PassPosition, STEP_ENTRIES, Sequence};

/// The most rows. They are sorted in memory.
const DESCENDING_ROWS_MAX: usize = 10_000;

pub(super) struct DescendingFeed {
    rows: FeedRows,
    limit: usize,
    /// The changes that the region had when the request came.
    now: VersionVector,
    /// The last key that was read.
    after: Option<Key>,
    is_scanning: bool,
    /// The latest documents so far, at most `limit`.
    latest: BTreeSet<PassPosition>,
    /// The number of documents that the limit leaves out.
    older: u64,
    /// The sequence of the last row. That of the first is the present.
    last: Sequence,
}

impl DescendingFeed {
    pub(super) fn new(rows: FeedRows, now: VersionVector, limit: usize) -> Self {
        let last = Sequence::at(now.clone());
        Self {
            rows,
            limit,
            now,
            after: None,
            is_scanning: true,
            latest: BTreeSet::new(),
            older: 0,
            last,
        }
    }

    fn scan(
        &mut self,
        slice: &SelectionSlice<'_>,
        memory: &mut RequestMemory,
    ) -> Result<(), CouchError> {
        let heads = slice.scan(self.after.as_ref(), STEP_ENTRIES)?;
        let began = Instant::now();
        self.is_scanning = !heads.is_empty();
        for head in heads {
            if began.elapsed() >= SLICE_TIME {
                break;
            }
            let outcome = self.rows.test(memory, slice, &head.key)?;
            if outcome == RowOutcome::NeedsMemory {
                break;
            }
            if outcome == RowOutcome::Listed {
                self.latest.insert(head.place_by_update(&self.now));
            }
            if self.latest.len() > self.limit {
                self.latest.pop_first();
                self.older += 1;
            }
            self.after = Some(head.key);
        }
        if self.latest.len() > DESCENDING_ROWS_MAX {
            return Err(CouchError::bad_request(format!(
                "`descending` needs a `limit` of at most {DESCENDING_ROWS_MAX}"
            )));
        }
        Ok(())
    }
}

impl SlicedAnswer for DescendingFeed {
    fn fill(
        &mut self,
        slice: &SelectionSlice<'_>,
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
    ) -> Result<Remaining, CouchError> {
        if self.is_scanning {
            self.scan(slice, memory)?;
            return Ok(Remaining::More);
        }
        let began = Instant::now();
        while out.length() < CHUNK_BYTES && began.elapsed() < SLICE_TIME {
            let Some(place) = self.latest.pop_last() else {
                out.extend(self.rows.ending(&self.last, self.older)?.bytes());
                return Ok(Remaining::Nothing);
            };
            let outcome = self.rows.begin_row(out, memory, slice, &place.key)?;
            if outcome == RowOutcome::NeedsMemory {
                self.latest.insert(place);
                break;
            }
            if outcome == RowOutcome::Listed {
                if self.rows.count > 1 {
                    self.last =
                        Sequence::after_update(place, self.now.clone(), slice.vector().clone());
                }
                self.rows.end_row(out, &self.last)?;
            }
        }
        Ok(Remaining::More)
    }
}

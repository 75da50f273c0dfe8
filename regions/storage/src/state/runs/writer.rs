//! The run writer appends the rows of a layer to a new run.

use core::ops::Bound;
use std::sync::Arc;

use super::{RUNS, SortedRun};
use crate::StorageError;
use crate::keys::filter::{Filter, KeyHash};
use crate::state::StateDatabase;

/// A run that readers do not see yet.
#[derive(Debug)]
pub(in crate::state) struct RunWriter<'a> {
    state: &'a StateDatabase,
    run: SortedRun,
    /// The waiting keys and rows in turn, and the lengths of each pair.
    bytes: Vec<u8>,
    lengths: Vec<(usize, usize)>,
    is_empty: bool,
}

impl<'a> RunWriter<'a> {
    /// Begins a run of up to `rows` rows.
    pub(in crate::state) fn new(
        state: &'a StateDatabase,
        rows: usize,
    ) -> Result<Self, StorageError> {
        let number = state.runs()?.first().map_or(1, |newest| newest.number + 1);
        let run = SortedRun::new(number, Filter::with_capacity(rows));
        Ok(Self { state, run, bytes: Vec::new(), lengths: Vec::new(), is_empty: true })
    }

    /// Adds a row. Keys must ascend.
    pub(in crate::state) fn push(&mut self, key: &[u8], row: &[u8]) {
        self.run.filter.insert(KeyHash::of(key));
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(row);
        self.lengths.push((key.len(), row.len()));
    }

    /// Returns true if [`Self::flush`] is due.
    pub(in crate::state) fn is_full(&self) -> bool {
        self.bytes.len() >= self.state.chunk_bytes()
    }

    /// Writes the waiting rows, in a transaction of their own.
    pub(in crate::state) fn flush(&mut self) -> Result<(), StorageError> {
        if self.lengths.is_empty() {
            return Ok(());
        }
        let transaction = self.state.begin_chunk()?;
        let mut table = transaction.open_table(self.run.table())?;
        let mut end = table.upper_bound_mut(Bound::<&[u8]>::Unbounded)?;
        let mut rest = &self.bytes[..];
        for (key_bytes, row_bytes) in self.lengths.drain(..) {
            let (entry, after) = rest.split_at(key_bytes + row_bytes);
            end.insert_before(&entry[..key_bytes], &entry[key_bytes..])?;
            rest = after;
        }
        end.close()?;
        drop(table);
        self.bytes.clear();
        self.is_empty = false;
        Ok(transaction.commit()?)
    }

    /// Makes the run the newest, unless it is empty.
    pub(in crate::state) fn finish(mut self) -> Result<(), StorageError> {
        self.flush()?;
        if self.is_empty {
            return Ok(());
        }
        let mut runs = self.state.runs()?;
        let transaction = self.state.begin_chunk()?;
        transaction.open_table(RUNS)?.insert(self.run.number, &*self.run.filter.encode())?;
        transaction.commit()?;
        runs.insert(0, Arc::new(self.run));
        self.state.set_runs(runs);
        Ok(())
    }
}

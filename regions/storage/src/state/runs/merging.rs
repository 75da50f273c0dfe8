//! With each layer, one range of keys moves from all runs into the main table.
//!
//! The range begins at the first key of the oldest run, where rows have gathered longest. With ten runs it covers about a
//! tenth of the keys. So a page is written as rarely as if ten layers were merged at once, and no layer waits that long.
//!
//! A merge changes nothing that a reader sees, so each of its commits can be durable. After any other commit, redb
//! flushes a dirty page for each page that it reads, and would write most of them several times.

use core::ops::Bound;

use redb::{ReadableTable, ReadableTableMetadata, Table, WriteTransaction};
use tombolo_replication::index::Direction;

use super::{Bytes, RUNS, RowTables, scan_all};
use crate::StorageError;
use crate::layer::Layer;
use crate::state::rows::PAGE_BYTES;
use crate::state::{StateDatabase, StateSnapshot, StateSource as _};

/// Rows gather until there is one for this many of the main table. More would save few page writes.
const MAIN_ROWS_PER_ROW: u64 = 3;

/// A layer is dense if it has more rows than this for each stored one among its keys.
const ROWS_PER_SPANNED_ROW: usize = 8;

/// The use of runs in one commit.
#[derive(Clone, Copy, Debug)]
pub(in crate::state) struct RunPlan {
    /// The number of layers whose rows should share a page write, or `None` in a commit without rows.
    layers: Option<u64>,
    runs_max: usize,
}

impl RunPlan {
    /// Plans the commit of a layer of `rows` rows.
    pub(in crate::state) fn new(snapshot: &StateSnapshot, rows: usize, runs_max: usize) -> Self {
        let main_rows = if snapshot.exceeds_cache { snapshot.main_rows } else { 0 };
        let layers = main_rows.checked_div(MAIN_ROWS_PER_ROW * rows as u64);
        Self { layers: layers.map(|layers| layers.min(runs_max as u64).max(1)), runs_max }
    }

    /// Returns true if `layer` becomes a run. It needs none if few stored rows lie among its keys, as in a sorted load.
    pub(in crate::state) fn has_run(
        self,
        layer: &Layer,
        snapshot: &StateSnapshot,
    ) -> Result<bool, StorageError> {
        let (Some(2..), Some(span)) = (self.layers, layer.span()) else { return Ok(false) };
        let few = layer.item_count() / ROWS_PER_SPANNED_ROW;
        let spanned = snapshot
            .row_sizes(&span)?
            .take(few)
            .try_fold(0, |count, row| row.map(|_| count + 1))?;
        Ok(spanned == few)
    }

    /// Returns the number of rows to merge. A run is half merged on average, so in a steady state these are as many as
    /// a layer has.
    fn due_rows(self, run_rows: u64) -> u64 {
        self.layers.map_or(0, |layers| 2 * run_rows / (layers + 1))
    }
}

impl StateDatabase {
    /// Merges the rows that are due, and more while there are too many runs. Deletes the runs that are empty.
    /// `begin` begins the transaction of each chunk.
    pub(in crate::state) fn merge_runs(
        &self,
        plan: RunPlan,
        begin: fn(&Self) -> Result<WriteTransaction, StorageError>,
    ) -> Result<(), StorageError> {
        let mut kept_rows = None;
        let mut has_more = !self.runs()?.is_empty();
        while has_more {
            let transaction = begin(self)?;
            let mut tables = RowTables::open(self, |table| transaction.open_table(table))?;
            let rows = tables.run_rows()?;
            let kept_rows = *kept_rows.get_or_insert_with(|| rows - plan.due_rows(rows));
            let due_rows = if tables.run_count() > plan.runs_max && rows <= kept_rows {
                rows
            } else {
                rows.saturating_sub(kept_rows)
            };
            tables.merge_range(due_rows.min(self.keys_per_chunk(rows)?))?;
            has_more = tables.run_rows()? > kept_rows;
            let mut left = Vec::new();
            for (run, rows) in tables.into_runs() {
                if rows.is_empty()? {
                    transaction.delete_table(rows)?;
                    transaction.open_table(RUNS)?.remove(run.number)?;
                } else {
                    left.push(run);
                }
            }
            transaction.commit()?;
            has_more |= left.len() > plan.runs_max;
            self.set_runs(left);
        }
        Ok(())
    }

    /// Estimates the number of keys whose merge dirties one chunk. The range that is merged has twice the mean density.
    fn keys_per_chunk(&self, run_rows: u64) -> Result<u64, StorageError> {
        let chunk_bytes = self.chunk_bytes() as u64;
        let chunks = self.pages.file_bytes()?.div_ceil(chunk_bytes).max(1);
        Ok(chunk_bytes / PAGE_BYTES as u64 + 2 * run_rows / chunks)
    }
}

impl RowTables<Table<'_, Bytes, Bytes>> {
    /// Moves up to `keys` keys into the main table, from the first one of the oldest run on.
    fn merge_range(&mut self, keys: u64) -> Result<(), StorageError> {
        let Some((_, oldest)) = self.runs.last() else { return Ok(()) };
        let Some(first) = oldest.first()?.map(|(key, _)| key.value().to_vec()) else {
            return Ok(());
        };
        let start = Bound::Included(&*first);
        let mut last = None;
        let runs = self.runs.iter().map(|(_, rows)| rows);
        let rows = scan_all(runs, (start, Bound::Unbounded), Direction::Ascending)?;
        for (_, row) in (0..keys).zip(rows) {
            let (key, row) = row?;
            self.main.insert(&*key, row.value())?;
            last = Some(key);
        }
        last.map_or(Ok(()), |last| self.remove_from_runs((start, Bound::Included(&last))))
    }
}

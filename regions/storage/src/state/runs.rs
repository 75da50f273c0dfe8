//! A run holds the rows of one layer, in a table of its own, until they are merged into the main table.
//!
//! In a large main table each row of a layer would dirty another page. A run is written densely instead, and the rows
//! of many runs later share their pages. The newest run that has a key decides, and then the main table.
//!
//! A Bloom filter for each run spares most lookups in it. The main table has none, because that filter would grow
//! with the data. Indexes and the other derived lists follow a row when it enters a run, so a merge only copies
//! bytes.
//!
//! Runs are part of the state file, so its commits, snapshots and checksums cover them.

mod merging;

use core::ops::{Bound, ControlFlow};
use std::sync::Arc;

use redb::{AccessGuard, ReadableDatabase, ReadableTable, Table, TableDefinition, TableError};
use tombolo_replication::index::Direction;

pub(super) use self::merging::RunPlan;
use super::{ITEMS, StateDatabase, catch_damage, guard_scan, open_if_present};
use crate::StorageError;
use crate::keys::byte_range::ByteRange;
use crate::keys::filter::{Filter, KeyHash};
use crate::keys::merge::{Merged, Row, Source, Walk, Walker, merge, walk_merged};

/// The filter of each run, by the run's number. A later run has a higher one.
pub(super) const RUNS: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("runs");
/// The start of the name of a run's table. Its number follows.
pub(super) const RUN_PREFIX: &str = "run-";

type Bytes = &'static [u8];
type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

#[derive(Debug)]
pub(super) struct SortedRun {
    number: u64,
    name: String,
    filter: Filter,
}

impl SortedRun {
    fn new(number: u64, filter: Filter) -> Self {
        Self { number, name: format!("{RUN_PREFIX}{number}"), filter }
    }

    fn table(&self) -> TableDefinition<'_, Bytes, Bytes> {
        TableDefinition::new(&self.name)
    }
}

impl StateDatabase {
    /// Returns the runs of the last commit, newest first.
    pub(super) fn runs(&self) -> Result<Vec<Arc<SortedRun>>, StorageError> {
        let mut known = self.runs.lock();
        if let Some(runs) = &*known {
            return Ok(runs.clone());
        }
        let mut runs = Vec::new();
        if let Some(filters) = open_if_present(&self.database.begin_read()?, RUNS)? {
            for entry in filters.iter()?.rev() {
                let (number, filter) = entry?;
                let filter = Filter::decode(filter.value()).ok_or(StorageError::StateDamaged)?;
                runs.push(Arc::new(SortedRun::new(number.value(), filter)));
            }
        }
        Ok(known.insert(runs).clone())
    }

    fn set_runs(&self, runs: Vec<Arc<SortedRun>>) {
        *self.runs.lock() = Some(runs);
    }
}

/// The main table and the runs, which act as one table.
pub(super) struct RowTables<T> {
    main: T,
    /// The runs, newest first.
    runs: Vec<(Arc<SortedRun>, T)>,
}

impl<T: ReadableTable<Bytes, Bytes>> RowTables<T> {
    pub(super) fn open(
        state: &StateDatabase,
        open: impl Fn(TableDefinition<'_, Bytes, Bytes>) -> Result<T, TableError>,
    ) -> Result<Self, StorageError> {
        let runs = state.runs()?.into_iter().map(|run| open(run.table()).map(|rows| (run, rows)));
        Ok(Self { main: open(ITEMS)?, runs: runs.collect::<Result<_, _>>()? })
    }

    fn into_runs(self) -> Vec<(Arc<SortedRun>, T)> {
        self.runs
    }

    pub(super) fn run_count(&self) -> usize {
        self.runs.len()
    }

    /// Returns the number of rows in runs, including those that a newer one hides.
    pub(super) fn run_rows(&self) -> Result<u64, StorageError> {
        self.runs.iter().map(|(_, rows)| Ok(rows.len()?)).sum()
    }

    pub(super) fn main_rows(&self) -> Result<u64, StorageError> {
        Ok(self.main.len()?)
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<AccessGuard<'_, Bytes>>, StorageError> {
        let hash = KeyHash::of(key);
        for (_, rows) in self.runs.iter().filter(|(run, _)| run.filter.may_contain(hash)) {
            if let Some(row) = rows.get(key)? {
                return Ok(Some(row));
            }
        }
        Ok(self.main.get(key)?)
    }

    /// Iterates over the rows within `range`.
    pub(super) fn range(
        &self,
        range: &ByteRange,
    ) -> Result<Source<'_, AccessGuard<'_, Bytes>>, StorageError> {
        let bounds = range.bounds();
        let direction = range.direction();
        if self.runs.is_empty() {
            return scan(&self.main, bounds, direction);
        }
        let tables = self.runs.iter().map(|(_, rows)| rows).chain([&self.main]);
        Ok(Box::new(scan_all(tables, bounds, direction)?))
    }

    /// Lends the rows within `range` to `visit`. It catches damage in each read, but no panic of `visit`.
    pub(super) fn walk(&self, range: &ByteRange, visit: Walker<'_>) -> Walk {
        if self.runs.is_empty() {
            return self.walk_main(range, visit);
        }
        let mut runs: Vec<Source<'_, _>> = Vec::new();
        for (_, table) in &self.runs {
            let rows = catch_damage(|| scan(table, range.bounds(), range.direction()))?;
            runs.push(Box::new(guard_scan(Some(rows))));
        }
        walk_merged(
            runs,
            range.direction(),
            |visit_main| self.walk_main(range, visit_main),
            |key, row| match row {
                Merged::Upper(row) => visit(key, catch_damage(|| Ok(row.value()))?),
                Merged::Lower(row) => visit(key, row),
            },
        )
    }

    fn walk_main(&self, range: &ByteRange, visit: Walker<'_>) -> Walk {
        let mut rows =
            range.order(catch_damage(|| Ok(self.main.range::<&[u8]>(range.bounds())?))?);
        let mut entry = None;
        loop {
            // The guards are large, so they stay in one place and only their bytes are returned.
            let next = catch_damage(|| {
                let Some(guards) = rows.next() else { return Ok(None) };
                let (key, row) = &*entry.insert(guards?);
                Ok(Some((key.value(), row.value())))
            })?;
            let Some((key, row)) = next else { return Ok(ControlFlow::Continue(())) };
            if visit(key, row)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
    }
}

impl RowTables<Table<'_, Bytes, Bytes>> {
    /// Writes a row to the main table, or removes it. Returns the row that it replaces.
    pub(super) fn replace(
        &mut self,
        key: &[u8],
        row: Option<&[u8]>,
    ) -> Result<Option<AccessGuard<'_, Bytes>>, StorageError> {
        let hash = KeyHash::of(key);
        let mut newest = None;
        for (_, rows) in self.runs.iter_mut().filter(|(run, _)| run.filter.may_contain(hash)) {
            newest = newest.or(rows.remove(key)?);
        }
        Ok(newest.or(match row {
            Some(row) => self.main.insert(key, row)?,
            None => self.main.remove(key)?,
        }))
    }

    pub(super) fn remove_range(&mut self, bounds: Bounds<'_>) -> Result<(), StorageError> {
        self.remove_from_runs(bounds)?;
        Ok(self.main.retain_in::<&[u8], _>(bounds, |_, _| false)?)
    }

    fn remove_from_runs(&mut self, bounds: Bounds<'_>) -> Result<(), StorageError> {
        let mut runs = self.runs.iter_mut();
        Ok(runs.try_for_each(|(_, rows)| rows.retain_in::<&[u8], _>(bounds, |_, _| false))?)
    }
}

fn scan<'a>(
    table: &'a impl ReadableTable<Bytes, Bytes>,
    bounds: Bounds<'_>,
    direction: Direction,
) -> Result<Source<'a, AccessGuard<'a, Bytes>>, StorageError> {
    let rows = table.range::<&[u8]>(bounds)?.map(|entry| {
        let (key, row) = entry?;
        Ok((key.value().into(), row))
    });
    Ok(match direction {
        Direction::Ascending => Box::new(rows),
        Direction::Descending => Box::new(rows.rev()),
    })
}

/// Merges `tables`. If several have a key, the first of them wins.
fn scan_all<'a, T: ReadableTable<Bytes, Bytes> + 'a, I: Iterator<Item = &'a T>>(
    tables: I,
    bounds: Bounds<'_>,
    direction: Direction,
) -> Result<impl Iterator<Item = Row<AccessGuard<'a, Bytes>>> + use<'a, T, I>, StorageError> {
    let sources = tables.map(|table| scan(table, bounds, direction));
    Ok(merge(sources.collect::<Result<_, _>>()?, direction))
}

/// A run that readers do not see yet.
#[derive(Debug)]
pub(super) struct RunWriter<'a> {
    state: &'a StateDatabase,
    run: SortedRun,
    /// The waiting keys and rows in turn, and the lengths of each pair.
    bytes: Vec<u8>,
    lengths: Vec<(usize, usize)>,
    is_empty: bool,
}

/// Appends the rows of a layer to a new run, which readers do not see yet.
impl<'a> RunWriter<'a> {
    /// Begins a run of up to `rows` rows.
    pub(super) fn new(state: &'a StateDatabase, rows: usize) -> Result<Self, StorageError> {
        let number = state.runs()?.first().map_or(1, |newest| newest.number + 1);
        let run = SortedRun::new(number, Filter::with_capacity(rows));
        Ok(Self { state, run, bytes: Vec::new(), lengths: Vec::new(), is_empty: true })
    }

    /// Adds a row. Keys must ascend.
    pub(super) fn push(&mut self, key: &[u8], row: &[u8]) {
        self.run.filter.insert(KeyHash::of(key));
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(row);
        self.lengths.push((key.len(), row.len()));
    }

    /// Returns true if [`Self::flush`] is due.
    pub(super) fn is_full(&self) -> bool {
        self.bytes.len() >= self.state.chunk_bytes()
    }

    /// Writes the waiting rows, in a transaction of their own.
    pub(super) fn flush(&mut self) -> Result<(), StorageError> {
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
    pub(super) fn finish(mut self) -> Result<(), StorageError> {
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

#[cfg(test)]
mod tests;

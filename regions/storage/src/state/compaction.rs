//! A compaction replaces the state file by a copy, once most of its rows are gone.
//!
//! redb reuses free pages at once, but moves pages and truncates its file only while nothing reads it. A copy needs
//! no such pause: old snapshots go on reading the replaced file, whose space returns with the last of them. Both
//! files hold the same checkpoint, so a crash may leave either.
//!
//! redb cannot tell its free space without reading every page. So the file records the most rows that it has held.
//! Each page of a large item counts as a row.

use std::sync::{Arc, OnceLock};

use redb::{
    Key, ReadTransaction, ReadableTable, ReadableTableMetadata, TableDefinition, TableHandle,
    Value, WriteTransaction,
};

use super::builds::BUILDS;
use super::pages::PAGES;
use super::requests::REQUESTS;
use super::runs::{RUN_PREFIX, RUNS};
use super::tentative::VOID;
use super::{
    FILE, ITEMS, META, OpenMode, StateDatabase, StateSnapshot, StateSource as _, catch_damage,
};
use crate::StorageError;
use crate::disk::Disk;
use crate::disk::space::WaitingDisk;
use crate::metadata::small_file;

const COPY_FILE: &str = "state.redb.next";
/// The key of the most rows that the file has held, as 8 bytes, the least significant first.
const ROWS_PEAK: &str = "rows_peak";
/// The most data that a compaction copies, as a multiple of the cache. Layers wait meanwhile.
const COPIED_CACHES_MAX: usize = 8;
/// The least data that an idempotency key adds to a copy.
const KEY_BYTES_MIN: usize = 128;

/// Keeps a state file open for its snapshots once it is replaced. Until then it is empty.
pub(super) type ReplacedFile = Arc<OnceLock<Arc<StateDatabase>>>;

/// The compactor decides when to replace the state file, and hands out the snapshots that survive that.
#[derive(Debug)]
pub(crate) struct Compactor {
    disk: WaitingDisk,
    /// After a failed attempt, the next one waits until fewer rows than this are left.
    retry_below_rows: u64,
    replaced: ReplacedFile,
}

impl Compactor {
    pub(crate) fn new(disk: WaitingDisk) -> Self {
        Self { disk, retry_below_rows: u64::MAX, replaced: Arc::default() }
    }

    /// Removes the copy that a crash or a failed attempt has left.
    pub(crate) fn remove_copy(&self) -> Result<(), StorageError> {
        small_file::remove(&self.disk, COPY_FILE).map_err(StorageError::Disk)
    }

    pub(crate) fn snapshot(&self, state: &StateDatabase) -> Result<StateSnapshot, StorageError> {
        Ok(StateSnapshot { _replaced: Arc::clone(&self.replaced), ..state.snapshot()? })
    }

    pub(crate) fn is_due(&self, snapshot: &StateSnapshot) -> bool {
        snapshot.sparse_rows.is_some_and(|rows| rows < self.retry_below_rows)
    }

    /// Replaces `state` by a copy of `snapshot`, its latest. Keeps it if the copy is too large or finds no room.
    pub(crate) fn compact(
        &mut self,
        state: &mut Arc<StateDatabase>,
        snapshot: &StateSnapshot,
    ) -> Result<(), StorageError> {
        let rows = snapshot.sparse_rows.unwrap_or_default();
        let key_bytes = snapshot.ledger().summary().used.records.saturating_mul(KEY_BYTES_MIN);
        let copied = if key_bytes > COPIED_CACHES_MAX.saturating_mul(state.cache_bytes) {
            Ok(false)
        } else {
            catch_damage(|| self.copy(&snapshot.transaction, state.cache_bytes))
        };
        let cause = match copied.inspect_err(|error| state.abandon_if_damaged(error)) {
            Ok(true) => return self.replace(state),
            Ok(false) => "too much data is left".to_owned(),
            Err(error) => error.exhausted().ok_or(error)?.to_string(),
        };
        tracing::warn!(
            rows,
            cause,
            "the state file keeps its size; new items reuse its free space"
        );
        self.retry_below_rows = rows / 2;
        self.remove_copy()
    }

    /// Writes a copy and gives it the file's name. Returns false if it is too large.
    fn copy(&self, from: &ReadTransaction, cache_bytes: usize) -> Result<bool, StorageError> {
        // The copy must fail on a full disk. Waiting for space would make the region refuse writes.
        let disk = &self.disk.disk;
        let file = disk.create(COPY_FILE).map_err(StorageError::Disk)?;
        let to = StateDatabase::from_file(file, OpenMode::Create, (cache_bytes / 4, false))?;
        let budget_bytes = COPIED_CACHES_MAX.saturating_mul(cache_bytes);
        let copied = TableCopy { from, to: &to, budget_bytes }.all_tables();
        if !matches!(copied, Ok(true)) {
            to.database.discard();
            return copied;
        }
        to.close()?;
        disk.rename(COPY_FILE, FILE).map_err(StorageError::Disk)?;
        Ok(true)
    }

    fn replace(&mut self, state: &mut Arc<StateDatabase>) -> Result<(), StorageError> {
        let before_bytes = state.pages.file_bytes()?;
        self.disk.sync_dir("").map_err(StorageError::Disk)?;
        let cache = (state.cache_bytes, state.pages.has_thread());
        let mut copy = StateDatabase::open(&self.disk, OpenMode::Existing, cache)?
            .with_collections(Arc::clone(&state.collections));
        copy.database.succeed(&state.database);
        let after_bytes = copy.pages.file_bytes()?;
        tracing::info!(before_bytes, after_bytes, "compacted the state file");
        let old = core::mem::replace(state, Arc::new(copy));
        core::mem::replace(self, Self::new(self.disk.clone())).replaced.get_or_init(|| old);
        Ok(())
    }
}

struct TableCopy<'a> {
    from: &'a ReadTransaction,
    to: &'a StateDatabase,
    budget_bytes: usize,
}

impl TableCopy<'_> {
    /// Copies every table. Returns false once the budget is spent.
    fn all_tables(&mut self) -> Result<bool, StorageError> {
        for table in self.from.list_tables()? {
            match table.name() {
                name if name == ITEMS.name() => self.table(ITEMS),
                name if name == PAGES.name() => self.table(PAGES),
                name if name == META.name() => self.table(META),
                name if name == VOID.name() => self.table(VOID),
                name if name == REQUESTS.name() => self.table(REQUESTS),
                name if name == BUILDS.name() => self.table(BUILDS),
                name if name == RUNS.name() => self.table(RUNS),
                run if run.starts_with(RUN_PREFIX) => {
                    self.table(TableDefinition::<&[u8], &[u8]>::new(run))
                }
                list => self.table(TableDefinition::<&[u8], ()>::new(list)),
            }?;
        }
        let transaction = self.to.begin_durable()?;
        transaction.open_table(META)?.remove(ROWS_PEAK)?;
        transaction.commit()?;
        Ok(self.budget_bytes > 0)
    }

    /// Copies one table, in transactions that fit the cache.
    fn table<K: Key + 'static, V: Value + 'static>(
        &mut self,
        definition: TableDefinition<'_, K, V>,
    ) -> Result<(), StorageError> {
        let source = self.from.open_table(definition)?;
        let mut entries = source.iter()?;
        let mut has_more = true;
        while has_more && self.budget_bytes > 0 {
            let transaction = self.to.database.begin_write()?;
            let mut target = transaction.open_table(definition)?;
            let until_bytes = self.budget_bytes.saturating_sub(self.to.chunk_bytes());
            while self.budget_bytes > until_bytes {
                let Some((key, value)) = entries.next().transpose()? else {
                    has_more = false;
                    break;
                };
                let (key, value) = (key.value(), value.value());
                let bytes = K::as_bytes(&key).as_ref().len() + V::as_bytes(&value).as_ref().len();
                self.budget_bytes = self.budget_bytes.saturating_sub(bytes);
                target.insert(key, value)?;
            }
            drop(target);
            transaction.commit()?;
        }
        Ok(())
    }
}

/// Returns the most rows that the file has held, or 0 if it has never outgrown the cache.
pub(super) fn peak(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
) -> Result<u64, StorageError> {
    let bytes = meta.get(ROWS_PEAK)?;
    Ok(bytes.and_then(|it| it.value().try_into().ok()).map_or(0, u64::from_le_bytes))
}

impl StateDatabase {
    /// Raises the recorded peak to the present number of rows. A file that fits the cache records none.
    pub(super) fn record_peak(&self, transaction: &WriteTransaction) -> Result<(), StorageError> {
        let rows = transaction.open_table(ITEMS)?.len()? + transaction.open_table(PAGES)?.len()?;
        let mut meta = transaction.open_table(META)?;
        if rows > peak(&meta)? && self.pages.file_bytes()? > self.cache_bytes as u64 {
            meta.insert(ROWS_PEAK, &rows.to_le_bytes()[..])?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;

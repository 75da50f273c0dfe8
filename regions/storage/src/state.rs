//! The state database holds every item as of one journal position, in redb.
//!
//! Each layer is written in key order and made durable by one two-phase commit. The commit also records the
//! replay position and the free pages, so crash recovery need not walk the file. Readers use snapshots.

mod builds;
mod bulk_load;
mod checkpoint;
mod chunks;
mod compaction;
mod deadlines;
mod edits;
mod file;
mod layer_writer;
pub(crate) mod ledger;
mod open_database;
mod pages;
pub(crate) mod redb_backend;
mod remote;
mod requests;
mod rows;
mod runs;
mod snapshot;
mod source;
mod sweeping;
mod tentative;
mod tombstones;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use parking_lot::Mutex;
use redb::{
    Database, ReadOnlyTable, ReadTransaction, ReadableDatabase, TableHandle as _, WriteTransaction,
};

use tombolo_replication::Catalog;

pub(crate) use self::bulk_load::BulkRow;
pub(crate) use self::checkpoint::StateCheckpoint;
pub(crate) use self::compaction::Compactor;
pub(crate) use self::file::StateFile;
pub(crate) use self::layer_writer::Sweeps;
use self::open_database::OpenDatabase;
use self::redb_backend::PagesHandle;
pub use self::remote::DatabaseReads;
pub(crate) use self::remote::{RemoteSnapshot, RemoteState};
pub(crate) use self::requests::key as record_key;
pub(crate) use self::snapshot::{ScanEntry, SmallRow, StateSnapshot};
pub(crate) use self::source::{EngineSnapshot, Scan, StateSource, StateStore};
use crate::collections::CollectionCache;
use crate::disk::{Disk, DiskFile};
use crate::metadata::outage::RunMarker;
use crate::{OverlayOptions, RedbBackend, StorageError, WriteBufferOptions};

const ITEMS: redb::TableDefinition<'static, &[u8], &[u8]> = redb::TableDefinition::new("items");
const CONTESTED: redb::TableDefinition<'static, &[u8], ()> =
    redb::TableDefinition::new("contested");
const META: redb::TableDefinition<'static, &str, &[u8]> = redb::TableDefinition::new("meta");

pub(crate) const FILE: &str = "state.redb";

/// The choice between opening an existing store and creating one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// The directory has an identity, so its store must exist.
    Existing,
    /// The directory has no identity, so a store is created.
    Create,
}

#[derive(Debug)]
pub(crate) struct StateDatabase {
    database: OpenDatabase,
    pages: PagesHandle,
    cache_bytes: usize,
    collections: Arc<CollectionCache>,
    /// The runs of the last commit, once they are read.
    runs: Mutex<Option<Vec<Arc<runs::SortedRun>>>>,
}

/// Runs `work` and reports a panic as damage, because redb may panic on a corrupt file. The caller must not
/// reuse anything that `work` left half done.
pub(crate) fn catch_damage<T>(
    work: impl FnOnce() -> Result<T, StorageError>,
) -> Result<T, StorageError> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|_| StorageError::StateDamaged)?
}

/// Guards each step of a scan like [`catch_damage`]. The scan ends after a panic.
fn guard_scan<T, I: Iterator<Item = Result<T, StorageError>>>(
    mut rows: Option<I>,
) -> impl Iterator<Item = Result<T, StorageError>> {
    core::iter::from_fn(move || {
        let row = catch_damage(|| rows.as_mut().and_then(Iterator::next).transpose());
        if matches!(row, Err(StorageError::StateDamaged)) {
            rows = None;
        }
        row.transpose()
    })
}

impl StateDatabase {
    /// Opens the database, or creates it; repairs it after an unclean stop.
    pub(crate) fn open(
        disk: &dyn Disk,
        mode: OpenMode,
        cache: (usize, bool),
    ) -> Result<Self, StorageError> {
        let file = match mode {
            OpenMode::Existing => Self::open_file(disk)?,
            OpenMode::Create => Self::create_file(disk).map_err(StorageError::Disk)?,
        };
        Self::from_file(file, mode, cache)
    }

    fn from_file(
        file: Arc<dyn DiskFile>,
        mode: OpenMode,
        (cache_bytes, has_thread): (usize, bool),
    ) -> Result<Self, StorageError> {
        let mut builder = Database::builder();
        builder.set_cache_size(cache_bytes);
        // Match the size of redb's own write buffer.
        let options = WriteBufferOptions { capacity_bytes: cache_bytes / 2, has_thread };
        let backend = RedbBackend::new(file, options).map_err(StorageError::Disk)?;
        let pages = backend.pages();
        let open = || catch_damage(|| Ok(builder.create_with_backend(backend)?));
        let database = match mode {
            OpenMode::Existing => pages.tolerate_full_disk(open),
            OpenMode::Create => open(),
        };
        let database = OpenDatabase::new(database?, pages.clone());
        let collections = CollectionCache::disabled(OverlayOptions::PAGE_BYTES);
        Ok(Self { database, pages, cache_bytes, collections, runs: Mutex::default() })
    }

    /// Attaches the cache of large items.
    pub(crate) fn with_collections(self, collections: Arc<CollectionCache>) -> Self {
        Self { collections, ..self }
    }

    /// Reads the whole file to detect writes that the disk lost in an outage.
    pub(crate) fn check_integrity(&mut self) -> Result<(), StorageError> {
        let Self { database, pages, .. } = self;
        let checked = pages.tolerate_full_disk(|| catch_damage(|| Ok(database.check_integrity()?)));
        checked.inspect_err(|error| self.abandon_if_damaged(error)).map(drop)
    }

    /// Closes the database, which writes to its file once more.
    pub(crate) fn close(self) -> Result<(), StorageError> {
        self.database.close()
    }

    pub(crate) fn abandon_if_damaged(&self, error: &StorageError) {
        if error.is_damaged_state() {
            self.database.abandon();
        }
    }

    /// Attaches the run marker, which a clean close removes.
    pub(crate) fn with_run_marker(mut self, marker: RunMarker) -> Self {
        self.database.set_run_marker(marker);
        self
    }

    fn open_file(disk: &dyn Disk) -> Result<Arc<dyn DiskFile>, StorageError> {
        let lost = StorageError::Lost { what: "state" };
        if !disk.exists(FILE).map_err(StorageError::Disk)? {
            return Err(lost);
        }
        let file = disk.open(FILE).map_err(StorageError::Disk)?;
        let is_empty = file.len_bytes().map_err(StorageError::Disk)? == 0;
        if is_empty { Err(lost) } else { Ok(file) }
    }

    /// Creates the file, replacing any leftover from a crash. Without an identity, the leftover holds no
    /// data.
    fn create_file(disk: &dyn Disk) -> io::Result<Arc<dyn DiskFile>> {
        if disk.exists(FILE)? {
            disk.remove(FILE)?;
            disk.sync_dir("")?;
        }
        let file = disk.create(FILE)?;
        disk.sync_dir("")?;
        Ok(file)
    }

    pub(crate) fn checkpoint(&self) -> Result<StateCheckpoint, StorageError> {
        let transaction = self.database.begin_read()?;
        let meta = match transaction.open_table(META) {
            Err(redb::TableError::TableDoesNotExist(_)) => return Ok(StateCheckpoint::default()),
            meta => meta?,
        };
        StateCheckpoint::read(|name| Ok(meta.get(name)?.map(|bytes| bytes.value().to_vec())))
    }

    pub(crate) fn snapshot(&self) -> Result<StateSnapshot, StorageError> {
        StateSnapshot::new(self, self.database.begin_read()?)
    }
}

/// Returns true if the table `name` is the main table or a run.
pub(crate) fn holds_items(name: &str) -> bool {
    name == ITEMS.name() || name.starts_with(runs::RUN_PREFIX)
}

/// Opens a table, or returns `None` if it was never created.
fn open_if_present<K: redb::Key + 'static, V: redb::Value + 'static>(
    transaction: &ReadTransaction,
    table: redb::TableDefinition<'_, K, V>,
) -> Result<Option<ReadOnlyTable<K, V>>, StorageError> {
    match transaction.open_table(table) {
        Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
        table => Ok(Some(table?)),
    }
}

/// Writes the checkpoint `after`. Skips the catalog if it equals `before`.
fn write_meta(
    transaction: &WriteTransaction,
    before: &Catalog,
    after: &StateCheckpoint,
) -> Result<(), StorageError> {
    let mut meta = transaction.open_table(META)?;
    for (name, value) in after.values(before)? {
        match value {
            Some(value) => meta.insert(name, &*value)?,
            None => meta.remove(name)?,
        };
    }
    Ok(())
}

#[cfg(test)]
mod tests;

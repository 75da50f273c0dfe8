//! The state database holds every item as of one journal position, in redb.
//!
//! Each layer is written in key order and made durable by one two-phase commit. The commit also records the
//! replay position and the free pages, so crash recovery need not walk the file. Readers use snapshots.

mod builds;
mod bulk_load;
mod chunks;
mod compaction;
mod deadlines;
mod edits;
mod layer_writer;
mod open_database;
mod requests;
mod rows;
mod runs;
mod snapshot;
mod tentative;
mod tombstones;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use redb::{Database, ReadOnlyTable, ReadTransaction, ReadableDatabase, WriteTransaction};
use serde::{Deserialize, Serialize};
use tombolo_causality::VersionVector;
use tombolo_protocol::{
    RegionPosition, decode_catalog, decode_exceptions, decode_position, decode_version,
    encode_catalog, encode_exceptions, encode_position, encode_version,
};
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::{Catalog, Exceptions};

pub(crate) use self::bulk_load::BulkRow;
pub(crate) use self::compaction::Compactor;
pub(crate) use self::layer_writer::Sweeps;
use self::open_database::OpenDatabase;
pub(crate) use self::snapshot::{ScanEntry, SmallRow, StateSnapshot};
use crate::disk::{Disk, DiskFile};
use crate::journal::JournalPosition;
use crate::outage::RunMarker;
use crate::redb_backend::PagesHandle;
use crate::{RedbBackend, StorageError, WriteBufferOptions};

const ITEMS: redb::TableDefinition<'static, &[u8], &[u8]> = redb::TableDefinition::new("items");
const CONTESTED: redb::TableDefinition<'static, &[u8], ()> =
    redb::TableDefinition::new("contested");
const META: redb::TableDefinition<'static, &str, &[u8]> = redb::TableDefinition::new("meta");
const POSITION: &str = "position";
const REPLAY_FROM: &str = "replay_from";
const CATALOG: &str = "catalog";
const EXCEPTIONS: &str = "exceptions";
const JOINED: &str = "joined";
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
    /// The runs of the last commit, once they are read.
    runs: Mutex<Option<Vec<Arc<runs::Run>>>>,
}

/// The position and the metadata of the materialized state.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Checkpoint {
    pub(crate) position: RegionPosition,
    pub(crate) catalog: Catalog,
    pub(crate) exceptions: Arc<Exceptions>,
    /// The combined context of joined states, if a state transfer has put it ahead of `position`.
    pub(crate) joined: VersionVector,
    /// The start of replay, or `None` if no layer was ever materialized.
    pub(crate) replay_from: Option<JournalPosition>,
}

#[derive(Serialize, Deserialize)]
struct ReplayFrom {
    segment: u64,
    offset: u64,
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
        Ok(Self { database, pages, cache_bytes, runs: Mutex::default() })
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

    pub(crate) fn checkpoint(&self) -> Result<Checkpoint, StorageError> {
        let transaction = self.database.begin_read()?;
        let meta = match transaction.open_table(META) {
            Err(redb::TableError::TableDoesNotExist(_)) => return Ok(Checkpoint::default()),
            meta => meta?,
        };
        let decode = |what| move |source| StorageError::Decode { what, source };
        let mut checkpoint = Checkpoint::default();
        if let Some(bytes) = meta.get(POSITION)? {
            checkpoint.position = decode_position(bytes.value()).map_err(decode("position"))?;
        }
        if let Some(bytes) = meta.get(CATALOG)? {
            checkpoint.catalog = decode_catalog(bytes.value()).map_err(decode("catalog"))?;
        }
        if let Some(bytes) = meta.get(EXCEPTIONS)? {
            let exceptions = decode_exceptions(bytes.value()).map_err(decode("exceptions"))?;
            checkpoint.exceptions = Arc::new(exceptions);
        }
        if let Some(bytes) = meta.get(JOINED)? {
            let text = str::from_utf8(bytes.value()).unwrap_or_default();
            checkpoint.joined = decode_version(text).map_err(decode("joined"))?;
        }
        if let Some(bytes) = meta.get(REPLAY_FROM)? {
            let at: ReplayFrom = postcard::from_bytes(bytes.value()).map_err(|_| {
                let detail = "the state file has a malformed journal position".to_owned();
                StorageError::Mismatched { detail }
            })?;
            checkpoint.replay_from =
                Some(JournalPosition { segment: at.segment, offset: at.offset });
        }
        Ok(checkpoint)
    }

    /// Returns the idempotency records, oldest first.
    pub(crate) fn requests(&self) -> Result<Vec<LedgerRecord>, StorageError> {
        requests::read(&self.database.begin_read()?)
    }

    pub(crate) fn snapshot(&self) -> Result<StateSnapshot, StorageError> {
        StateSnapshot::new(self, self.database.begin_read()?)
    }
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
    after: &Checkpoint,
) -> Result<(), StorageError> {
    let mut meta = transaction.open_table(META)?;
    let position = encode_position(&after.position)?;
    meta.insert(POSITION, &*position)?;
    if *before != after.catalog {
        let catalog = encode_catalog(&after.catalog)?;
        meta.insert(CATALOG, &*catalog)?;
    }
    // Exceptions are few and never removed, so rewrite them all.
    if !after.exceptions.is_empty() {
        meta.insert(EXCEPTIONS, &*encode_exceptions(&after.exceptions)?)?;
    }
    if after.joined.is_empty() {
        meta.remove(JOINED)?;
    } else {
        meta.insert(JOINED, encode_version(&after.joined)?.as_bytes())?;
    }
    if let Some(JournalPosition { segment, offset }) = after.replay_from {
        let bytes = postcard::to_stdvec(&ReplayFrom { segment, offset });
        let bytes = bytes.map_err(|_| StorageError::Mismatched {
            detail: "cannot encode the journal position".to_owned(),
        })?;
        meta.insert(REPLAY_FROM, &*bytes)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;

//! The store opens a region's state and replays the journal from the state's checkpoint.

mod detached;
mod follower;
mod read_ahead;
mod replay;
mod verification;

use std::sync::Arc;

use tombolo_memory::MemoryBudget;
use tombolo_protocol::{RegionPosition, encode_position};
use tombolo_replication::idempotency::LedgerLimits;
use tombolo_replication::leader::Applier;

pub(crate) use self::detached::DetachedState;
pub use self::follower::{Followed, Follower};
use self::replay::Replay;
use crate::disk::Disk;
use crate::disk::space::{DiskSpace, WaitingDisk};
use crate::disk::suspect::{SyncWatchDisk, rewrite_if_suspect};
use crate::journal::segment::FOLDER;
use crate::journal::{
    Journal, JournalOptions, JournalPosition, JournalReader, JournalStore, RemoteJournal,
};
use crate::log::LogReader;
use crate::materializer::{Materializer, SealedLayer};
use crate::metadata::outage::{self, RunMarker};
use crate::overlay::Overlay;
use crate::state::{
    Compactor, OpenMode, RemoteState, StateDatabase, StateFile, StateStore as _, catch_damage,
};
use crate::{CachePool, CollectionCache, Lease, PendingTransfer, ReadAlarm, StorageError};

/// The size limits of the overlay.
#[derive(Clone, Copy, Debug)]
pub struct OverlayOptions {
    /// The size at which a layer is sealed and handed to the materializer.
    pub seal_bytes: usize,
    /// The most sealed layers that may wait. At this limit, the overlay is full once the active layer reaches
    /// twice its sealing size.
    pub sealed_layers_max: usize,
    /// The journal size at which a layer is sealed. It bounds replay after a restart.
    pub replay_bytes: usize,
    /// The memory limit for the cache of recently written items.
    pub recent_bytes_max: usize,
    /// The memory limit for the cache of large items.
    pub collections_bytes_max: usize,
    /// The most bytes of leaves in one page of a large item. The sizes from which items are large are multiples of it.
    pub page_bytes: usize,
}

impl OverlayOptions {
    /// The usual [`Self::page_bytes`]. Such a page fits 4 KiB of the state file, with its key and its replicas.
    pub const PAGE_BYTES: usize = 3_840;
}

/// The configuration of a store.
#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// The journal options.
    pub journal: JournalOptions,
    /// The overlay limits.
    pub overlay: OverlayOptions,
    /// The size of the cache of redb's pages, or of a database's rows.
    pub cache_bytes: usize,
    /// The most sorted runs in the state file. Below 2, layers go straight to its main table.
    pub runs_max: usize,
    /// A state file is large if it exceeds the cache this many times. It then gets only one durable commit for each layer.
    pub large_file_caches: u64,
    /// True if background threads [write the state](crate::WriteBufferOptions) and read ahead of replay.
    pub has_state_thread: bool,
    /// The limits of the idempotency ledger.
    pub requests: LedgerLimits,
    /// The budget that is charged for memory beyond the caches.
    pub memory: MemoryBudget,
    /// The caches of large items with which this store shares their size.
    pub cache_pool: CachePool,
}

impl StoreOptions {
    /// The usual [`Self::large_file_caches`]. redb's map of free pages takes about 1/2,900 of the file, so here it is half
    /// as large as a chunk of a merge. Below, it costs less than the pages that chunks without durability write twice.
    pub const LARGE_FILE_CACHES: u64 = 350;

    fn new_collection_cache(&self) -> Arc<CollectionCache> {
        let OverlayOptions { collections_bytes_max, page_bytes, .. } = self.overlay;
        CollectionCache::new(collections_bytes_max, page_bytes, &self.memory, &self.cache_pool)
    }
}

/// An open store, split into parts for different threads.
#[derive(Debug)]
pub struct Store {
    /// The overlay, owned by the leader.
    pub overlay: Overlay,
    /// The journal, to which the leader appends.
    pub journal: Box<dyn JournalStore>,
    /// The materializer, for a background thread.
    pub materializer: Materializer,
    /// The first layer to materialize, if replay sealed one.
    pub sealed: Option<SealedLayer>,
    /// The journal reader for shippers.
    pub reader: JournalReader,
    /// The state from which the leader resumes.
    pub recovered: Applier,
    /// The start of replay. Earlier segments are fully materialized.
    pub materialized: Option<JournalPosition>,
    /// The disk's shortage state. Waiting is initially disabled.
    pub disk_space: Arc<DiskSpace>,
    /// Raised when the state becomes unreadable.
    pub alarm: ReadAlarm,
    /// True if all files were rewritten because a sync had failed.
    pub was_suspect: bool,
    /// True if the whole state was checked because of a machine outage.
    pub was_integrity_checked: bool,
    /// False if the disk was too full for the run marker. New writes must then wait until
    /// [`mark_running`](crate::mark_running) succeeds.
    pub is_marked: bool,
    /// The memory budget of the options.
    pub memory: MemoryBudget,
}

/// The action that replay takes when the overlay is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OverflowPolicy {
    Materialize,
    /// Keep layers in memory because the disk is full. The region held as much before it stopped.
    Keep,
}

impl Store {
    /// Opens or creates the store of a directory, according to `mode`.
    ///
    /// Recovers every acknowledged write, and none that was never attempted. The identity file is written
    /// after the store is created and before the first change. So an identity implies a store, and changes
    /// imply an identity. A directory that has lost a part is refused and left unchanged.
    pub fn open(
        disk: &Arc<dyn Disk>,
        mode: OpenMode,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        verification::refuse_half_restored(&**disk)?;
        Self::open_store(disk, mode, options)
    }

    /// Returns true if the directory was restored from a backup and has no later writes.
    pub fn is_restored(&self) -> bool {
        !has_changes(&self.reader) && !self.overlay.position().streams.vector().is_empty()
    }

    /// Works like [`Self::open`] but ignores the restore marker, so that a restore can verify its result.
    pub(crate) fn open_restored(
        disk: &Arc<dyn Disk>,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        Self::open_store(disk, OpenMode::Existing, options)
    }

    fn open_store(
        disk: &Arc<dyn Disk>,
        mode: OpenMode,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        let open = |overflow| catch_damage(|| Self::open_files(disk, mode, options, overflow));
        match open(OverflowPolicy::Materialize) {
            Err(error) if error.is_full_disk() && mode == OpenMode::Existing => {
                open(OverflowPolicy::Keep)
            }
            opened => opened,
        }
    }

    fn open_files(
        disk: &Arc<dyn Disk>,
        mode: OpenMode,
        options: &StoreOptions,
        overflow: OverflowPolicy,
    ) -> Result<Self, StorageError> {
        let disk: Arc<dyn Disk> = Arc::new(SyncWatchDisk(Arc::clone(disk)));
        if mode == OpenMode::Existing && Journal::is_absent(&*disk).map_err(StorageError::Disk)? {
            return Err(StorageError::Lost { what: "journal" });
        }
        if mode == OpenMode::Create && has_state(&*disk, options) {
            return Err(StorageError::Lost { what: "identity" });
        }
        let was_suspect = mode == OpenMode::Existing
            && rewrite_if_suspect(&*disk, &["", FOLDER]).map_err(StorageError::Disk)?;
        // An existing journal ignores this head.
        let head = encode_position(&RegionPosition::default())?;
        let (journal, reader) = Journal::open(Arc::clone(&disk), &options.journal, || head)?;
        let reader = reader.expanding();
        if mode == OpenMode::Create && has_changes(&reader) {
            return Err(StorageError::Lost { what: "identity" });
        }
        let disk_space = Arc::new(DiskSpace::default());
        let alarm = ReadAlarm::default();
        let waiting = WaitingDisk {
            disk: Arc::clone(&disk),
            disk_space: Arc::clone(&disk_space),
            alarm: alarm.clone(),
        };
        let cache = (options.cache_bytes, options.has_state_thread);
        let mut state = StateDatabase::open(&waiting, mode, cache)?
            .with_collections(options.new_collection_cache());
        let was_integrity_checked = outage::has_occurred(&*disk).map_err(StorageError::Disk)?;
        if was_integrity_checked {
            tracing::info!("the machine has restarted uncleanly; checking the whole state file");
            state.check_integrity()?;
        }
        let marker = RunMarker::create(&disk).map_err(StorageError::Disk)?;
        let is_marked = marker.is_marked();
        let state = Arc::new(state.with_run_marker(marker));
        let compactor = Compactor::new(waiting);
        compactor.remove_copy()?;
        let file = Box::new(StateFile::new(&state, compactor, options));
        let replayed = catch_damage(|| Replay::from_checkpoint(file, &reader, options, overflow));
        let (Replay { applier: recovered, overlay, sealed, materialized, .. }, materializer) =
            replayed.inspect_err(|error| state.abandon_if_damaged(error))?;
        // The disk lost synced data: items would be visible without their causes.
        if overlay.is_ahead() && PendingTransfer::read(&*disk)?.is_none() {
            return Err(StorageError::Lost { what: "newest changes" });
        }
        Ok(Self {
            overlay,
            journal: Box::new(journal),
            materializer,
            sealed,
            reader,
            recovered,
            materialized,
            disk_space,
            alarm,
            was_suspect,
            was_integrity_checked,
            is_marked,
            memory: options.memory.clone(),
        })
    }

    /// Works like [`Self::open`], in the database of `lease`. `records` are its small files.
    pub fn open_leased(
        lease: &Arc<Lease>,
        records: &dyn Disk,
        mode: OpenMode,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        verification::refuse_half_restored(records)?;
        let disk_space = Arc::default();
        let collections = options.new_collection_cache();
        let state = RemoteState::open(lease, &disk_space, options.cache_bytes, &collections)?;
        if mode == OpenMode::Create {
            if !state.checkpoint()?.position.streams.vector().is_empty() {
                return Err(StorageError::Lost { what: "identity" });
            }
            RemoteJournal::create(lease, &encode_position(&RegionPosition::default())?)?;
        }
        let (journal, reader) = RemoteJournal::open(lease, &options.journal)?;
        // The last holder had as much in memory, and a takeover must not wait for a commit of the state.
        let (replay, materializer) =
            Replay::from_checkpoint(Box::new(state), &reader, options, OverflowPolicy::Keep)?;
        Ok(Self {
            overlay: replay.overlay,
            journal: Box::new(journal),
            materializer,
            sealed: replay.sealed,
            reader,
            recovered: replay.applier,
            materialized: replay.materialized,
            disk_space,
            alarm: ReadAlarm::default(),
            was_suspect: false,
            was_integrity_checked: false,
            is_marked: true,
            memory: options.memory.clone(),
        })
    }
}

impl JournalReader {
    /// Creates a reader of the changes in this journal.
    pub fn log(&self) -> LogReader {
        LogReader::new(self.clone())
    }
}

/// Returns true if a frame was ever appended, which happens only after the identity exists.
fn has_changes(reader: &JournalReader) -> bool {
    let first = reader.first();
    first.segment > 1 || first < reader.end()
}

/// Returns true if the state file holds changes. A first start that crashed leaves it empty or unreadable.
fn has_state(disk: &dyn Disk, options: &StoreOptions) -> bool {
    let read = || {
        StateDatabase::open(disk, OpenMode::Existing, (options.cache_bytes, false))?.checkpoint()
    };
    catch_damage(read).is_ok_and(|found| !found.position.streams.vector().is_empty())
}

#[cfg(test)]
mod tests;

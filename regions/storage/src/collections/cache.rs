//! `HGET` reads one leaf of a large item, and must not decode all of them. One cache keeps such items decoded for the
//! leader, the readers and the materializer.
//!
//! A state is cached under the hash of its row, its *fingerprint*, so no snapshot can get a wrong one and no commit
//! invalidates any. A snapshot that has matched its row once does not read it again. Most keys of small items pass
//! a filter and take no lock.

mod entries;
mod entry;
mod guards;
mod pool;

use core::fmt;
use core::ops::RangeInclusive;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tombolo_datatypes::ItemState;
use tombolo_memory::MemoryBudget;

use self::entries::CacheEntries;
pub(super) use self::entry::Decoded;
pub use self::guards::ItemPin;
use self::guards::LoadGuard;
pub(crate) use self::guards::SnapshotGuard;
pub use self::pool::CachePool;
use super::Retention;
use super::directory::PageDirectory;
use crate::StorageError;
use crate::keys::filter::{Filter, KeyHash};

/// An item is cached once its leaves take the memory of this many pages.
const CACHED_PAGES: usize = 4;
/// A row of this many pages is decoded only by a load.
const LONG_ROW_PAGES: usize = 8;
/// An item is stored in pages once it takes the memory of this many.
const PAGED_PAGES: usize = 64;
/// The capacity of the largest filter.
const FILTER_KEYS: usize = 1 << 15;

/// The decoded large items of all snapshots of one state.
pub struct CollectionCache {
    entries: Mutex<CacheEntries>,
    /// The keys that ever had an entry. It is written under the lock.
    filter: Filter,
    pool: CachePool,
    load_ended: Condvar,
    page_bytes: usize,
    pages_written: AtomicU64,
}

/// The size of the cache of large items, and its work since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CollectionUse {
    /// The memory of the items. Those in use may take it beyond `bytes_max`.
    pub bytes: usize,
    /// The size of the cache.
    pub bytes_max: usize,
    /// The part of `bytes` that is pinned.
    pub pinned_bytes: usize,
    /// The number of loads of pages or of a long row.
    pub loads: u64,
    /// The number of items that were dropped for lack of room.
    pub evictions: u64,
    /// The number of pages written to the state.
    pub pages_written: u64,
}

/// A row, and the read that has met it.
#[derive(Clone, Copy)]
pub(super) struct RowRead<'a> {
    pub(super) key: &'a [u8],
    pub(super) row: &'a [u8],
    pub(super) snapshot: Option<u64>,
    pub(super) retention: Retention,
}

impl CollectionCache {
    /// Creates a cache that charges `memory` for what it holds beyond `bytes_max`.
    pub(crate) fn new(
        bytes_max: usize,
        page_bytes: usize,
        memory: &MemoryBudget,
        pool: &CachePool,
    ) -> Arc<Self> {
        let cache = Arc::new(Self {
            entries: Mutex::new(CacheEntries::new(bytes_max, memory.charge(0))),
            filter: Filter::with_capacity(FILTER_KEYS.min(bytes_max / page_bytes)),
            pool: pool.clone(),
            load_ended: Condvar::new(),
            page_bytes,
            pages_written: AtomicU64::new(0),
        });
        pool.add(&cache);
        cache
    }

    /// Creates a cache that keeps no written item, for a state that is only filled.
    pub(crate) fn disabled(page_bytes: usize) -> Arc<Self> {
        Self::new(0, page_bytes, &MemoryBudget::unlimited(), &CachePool::default())
    }

    /// Returns the most bytes of leaves in one page.
    pub fn page_bytes(&self) -> usize {
        self.page_bytes
    }

    /// Returns true if `state` belongs in the cache. It takes no lock.
    pub fn is_large(&self, state: &ItemState) -> bool {
        let is_large = |state: &ItemState| {
            let footprint = state.footprint();
            footprint.shared_bytes >= CACHED_PAGES * self.page_bytes
                || footprint.bytes >= LONG_ROW_PAGES * self.page_bytes
        };
        is_large(state) || state.undo_log().is_some_and(|undo| is_large(&undo.base))
    }

    pub(super) fn is_long(&self, row: &[u8]) -> bool {
        row.len() >= LONG_ROW_PAGES * self.page_bytes
    }

    /// Returns true if `state` is to be stored in pages.
    pub(crate) fn needs_pages(&self, state: &ItemState) -> bool {
        state.loaded_bytes() >= PAGED_PAGES * self.page_bytes
    }

    /// Returns true if the stored `key` has a pin.
    pub fn is_pinned(&self, key: &[u8]) -> bool {
        self.may_contain(key) && self.lock().is_pinned(key)
    }

    /// Returns the cache's size and counters.
    pub fn usage(&self) -> CollectionUse {
        let pages_written = self.pages_written.load(Ordering::Relaxed);
        CollectionUse { pages_written, ..self.lock().usage }
    }

    pub(super) fn count_written_page(&self) {
        self.pages_written.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the cached state of a row.
    pub(super) fn get(&self, read: RowRead<'_>) -> Option<Arc<ItemState>> {
        let fingerprint = self.contains(read.key).then(|| blake3::hash(read.row))?;
        self.lock().get(read, fingerprint)
    }

    pub(super) fn insert(&self, read: RowRead<'_>, decoded: Decoded) {
        let fingerprint = blake3::hash(read.row);
        self.change(|entries| {
            self.filter.insert(KeyHash::of(read.key));
            entries.insert(read, fingerprint, decoded);
        });
    }

    /// Returns the state of a row, which takes `bytes`, and calls `decode` unless another thread has done so.
    ///
    /// It evicts beforehand, and waits while other loads may fill the cache. It never waits for a pin, which its own
    /// caller may hold.
    pub(super) fn load(
        self: &Arc<Self>,
        read: RowRead<'_>,
        bytes: RangeInclusive<usize>,
        decode: &dyn Fn() -> Result<Decoded, StorageError>,
    ) -> Result<Arc<ItemState>, StorageError> {
        let fingerprint = blake3::hash(read.row);
        let mut entries = self.lock();
        loop {
            if let Some(state) = entries.get(read, fingerprint) {
                return Ok(state);
            }
            if entries.begin_load(read.key, *bytes.end()) {
                break;
            }
            self.load_ended.wait(&mut entries);
        }
        drop(entries);
        let _load = LoadGuard { cache: self, key: read.key };
        let pin = self.pin(read.key, *bytes.start());
        let decoded = decode()?;
        let state = Arc::clone(&decoded.state);
        self.change(|entries| entries.insert(read, fingerprint, decoded));
        drop(pin);
        if read.retention == Retention::Scanned {
            self.lock().demote(read.key);
        }
        Ok(state)
    }

    /// Returns the state of the stored `head`, and takes its directory for the next state.
    pub(super) fn take_directory(
        &self,
        key: &[u8],
        head: &[u8],
    ) -> Option<(Arc<ItemState>, PageDirectory)> {
        let fingerprint = blake3::hash(head);
        self.lock().take_directory(key, fingerprint)
    }

    /// Keeps a state that was written in pages, if it is in use or the next write can spare pages with it.
    pub(super) fn store_paged(&self, key: &[u8], head: &[u8], decoded: Decoded) {
        let has_leaves = decoded.directory.as_ref().is_some_and(|pages| !pages.leaves.is_empty());
        if self.contains(key) || has_leaves && self.usage().bytes_max > 0 {
            self.insert(RowRead::written(key, head), decoded);
        }
    }

    /// Follows the write of a whole row with its state, or the removal of an item.
    pub(crate) fn store_row(&self, key: &[u8], written: Option<(&Arc<ItemState>, &[u8])>) {
        if !self.contains(key) {
            return;
        }
        match written.filter(|(state, row)| self.is_large(state) || self.is_long(row)) {
            Some((state, row)) => {
                self.insert(RowRead::written(key, row), Decoded::whole(Arc::clone(state)));
            }
            None => self.change(|entries| entries.remove(key)),
        }
    }

    /// Keeps `state` for a row that another node has written, and that `snapshot` has.
    pub(crate) fn adopt(&self, snapshot: u64, key: &[u8], row: &[u8], state: Arc<ItemState>) {
        let read = RowRead { snapshot: Some(snapshot), ..RowRead::written(key, row) };
        self.insert(read, Decoded { state, directory: None, changed_bytes: 0 });
    }

    /// Follows the removal of the table with this prefix.
    pub(crate) fn remove_table(&self, prefix: &[u8]) {
        self.change(|entries| entries.remove_all(prefix));
    }

    pub(crate) fn evict_idle(&self, evicted: &mut BTreeSet<Vec<u8>>) {
        self.change(|entries| entries.evict_idle(evicted));
    }

    pub(crate) fn may_contain(&self, key: &[u8]) -> bool {
        self.filter.may_contain(KeyHash::of(key))
    }

    fn contains(&self, key: &[u8]) -> bool {
        self.may_contain(key) && self.lock().contains(key)
    }

    /// Changes the entries, and evicts. Freeing a state takes long, so that follows the release of the lock.
    fn change(&self, change: impl FnOnce(&mut CacheEntries)) {
        let mut entries = self.lock();
        let bytes_before = entries.counted_bytes;
        change(&mut entries);
        let has_grown = entries.counted_bytes > bytes_before;
        let dropped = entries.evict();
        drop(entries);
        drop(dropped);
        if has_grown {
            self.pool.make_room(Some(self));
        }
    }

    fn lock(&self) -> MutexGuard<'_, CacheEntries> {
        self.entries.lock()
    }
}

impl<'a> RowRead<'a> {
    fn written(key: &'a [u8], row: &'a [u8]) -> Self {
        Self { key, row, snapshot: None, retention: Retention::Recent }
    }
}

impl fmt::Debug for CollectionCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.usage().fmt(f)
    }
}

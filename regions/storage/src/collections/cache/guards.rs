//! The cache must know which items are in use, which snapshots are open and which loads run. Each has a guard, so
//! that an error or a panic ends it too.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tombolo_datatypes::ItemState;

use super::CollectionCache;
use crate::keys::filter::KeyHash;
use crate::keys::item_bytes::ItemBytes;

/// Keeps an item in the cache, with each later state that is stored for it.
#[derive(Debug)]
pub struct ItemPin {
    cache: Arc<CollectionCache>,
    key: ItemBytes,
    /// The least size that the pinned item counts as. It is written only under the cache's lock.
    bytes: AtomicUsize,
}

/// Keeps the states that a snapshot reads in the cache, when later ones replace them.
#[derive(Debug)]
pub(crate) struct SnapshotGuard {
    pub(crate) cache: Arc<CollectionCache>,
    /// A later snapshot has a higher number.
    pub(crate) number: u64,
}

pub(super) struct LoadGuard<'a> {
    pub(super) cache: &'a CollectionCache,
    pub(super) key: &'a [u8],
}

impl CollectionCache {
    /// Pins the stored `key`, loaded or not. The item counts as at least `bytes`, and others are evicted for it.
    pub fn pin(self: &Arc<Self>, key: &[u8], bytes: usize) -> ItemPin {
        self.change(|entries| {
            self.filter.insert(KeyHash::of(key));
            entries.update(key, |entry| entry.pin(bytes));
        });
        ItemPin { cache: Arc::clone(self), key: key.into(), bytes: bytes.into() }
    }

    /// Registers a snapshot of the latest state.
    pub(crate) fn open_snapshot(self: &Arc<Self>) -> SnapshotGuard {
        SnapshotGuard { cache: Arc::clone(self), number: self.lock().open_snapshot() }
    }
}

impl ItemPin {
    /// Makes the item count as at least `bytes`. It rounds up, so that most calls take no lock.
    pub fn grow(&self, bytes: usize) {
        if bytes <= self.bytes.load(Ordering::Relaxed) {
            return;
        }
        let bytes = bytes + bytes / 64;
        self.cache.change(|entries| {
            entries.update(&self.key, |entry| {
                entry.unpin(self.bytes.swap(bytes, Ordering::Relaxed));
                entry.pin(bytes);
            });
        });
    }
}

impl SnapshotGuard {
    /// Returns the state that this snapshot has already matched with its row of `key`.
    pub(crate) fn matched(&self, key: &[u8]) -> Option<Arc<ItemState>> {
        if self.cache.may_contain(key) { self.cache.lock().matched(key, self.number) } else { None }
    }
}

impl Drop for ItemPin {
    fn drop(&mut self) {
        let bytes = *self.bytes.get_mut();
        self.cache.change(|entries| entries.update(&self.key, |entry| entry.unpin(bytes)));
    }
}

impl Drop for SnapshotGuard {
    fn drop(&mut self) {
        self.cache.change(|entries| entries.close_snapshot(self.number));
    }
}

impl Drop for LoadGuard<'_> {
    fn drop(&mut self) {
        self.cache.lock().end_load(self.key);
        self.cache.load_ended.notify_all();
    }
}

//! One large item may need the whole cache, so the spaces of a process cannot divide it in advance.
//!
//! Each has a cache of the full size. When one grows, the fullest gives up idle items until all fit that size together.

use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};

use super::CollectionCache;

/// The caches of large items that share one size. Cloning shares it.
#[derive(Clone, Debug, Default)]
pub struct CachePool(Arc<Mutex<Vec<Weak<CollectionCache>>>>);

impl CachePool {
    /// Returns the memory by which the caches exceed their size only together. Pinned items cause it.
    pub fn excess_bytes(&self) -> usize {
        let mut bytes = 0;
        let mut bytes_max = 0;
        for usage in self.caches().iter().map(|cache| cache.usage()) {
            // Each cache charges the budget for its own excess.
            bytes += usage.bytes.min(usage.bytes_max);
            bytes_max = bytes_max.max(usage.bytes_max);
        }
        bytes.saturating_sub(bytes_max)
    }

    /// Evicts the items that have become idle since a cache last grew, as far as needed.
    pub fn evict_excess(&self) {
        self.make_room(None);
    }

    pub(super) fn add(&self, cache: &Arc<CollectionCache>) {
        let mut caches = self.lock();
        caches.retain(|cache| cache.strong_count() > 0);
        caches.push(Arc::downgrade(cache));
    }

    /// Evicts until the caches fit, or only items in use are left. The cache that has `grown` keeps its last item.
    pub(super) fn make_room(&self, grown: Option<&CollectionCache>) {
        let mut caches = self.caches();
        let [first, _, ..] = &caches[..] else { return };
        let bytes_max = first.usage().bytes_max;
        let counted = |cache: &Arc<CollectionCache>| cache.lock().counted_bytes;
        while caches.iter().map(counted).sum::<usize>() > bytes_max {
            caches.sort_by_cached_key(counted);
            let evicted = caches.iter().rev().find_map(|cache| {
                let has_grown = grown.is_some_and(|grown| core::ptr::eq(grown, &raw const **cache));
                cache.lock().evict_oldest(usize::from(has_grown))
            });
            if evicted.is_none() {
                return;
            }
        }
    }

    fn caches(&self) -> Vec<Arc<CollectionCache>> {
        self.lock().iter().filter_map(Weak::upgrade).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Weak<CollectionCache>>> {
        self.0.lock()
    }
}

//! The cache keeps the documents that were used last, and lets one caller at a time use each.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::OwnedMutexGuard;
use tombolo_actors::host::blocking;
use tombolo_memory::ByteLru;
use tombolo_replication::ItemKey;

use super::Loaded;

/// The estimated memory of all documents that are not in use.
const TEXT_CACHE_BYTES_MAX: usize = 256 << 20;

/// The estimated memory of an empty document, and of each stored byte.
const SLOT_BYTES: usize = 4 << 10;
const MEMORY_PER_BYTE: usize = 16;

type Slot = Arc<tokio::sync::Mutex<Option<Loaded>>>;

#[derive(Debug)]
pub(crate) struct TextCache(Mutex<ByteLru<ItemKey, Slot>>);

/// The sole use of a text's place in the cache.
#[derive(Debug)]
pub(crate) struct TextLock<'a> {
    cache: &'a TextCache,
    item: ItemKey,
    pub(crate) slot: OwnedMutexGuard<Option<Loaded>>,
}

impl TextCache {
    /// Creates a cache that stays within its share of the region's memory.
    pub(super) fn new(share_bytes: usize) -> Self {
        Self(Mutex::new(ByteLru::new(share_bytes.min(TEXT_CACHE_BYTES_MAX))))
    }

    pub(crate) fn resize(&self, share_bytes: usize) {
        let bytes_max = share_bytes.min(TEXT_CACHE_BYTES_MAX);
        let mut slots = self.slots();
        let has_shrunk = bytes_max < slots.bytes_max();
        slots.set_bytes_max(bytes_max);
        drop(slots);
        if has_shrunk {
            self.evict_excess();
        }
    }

    /// Waits for the earlier users of `item`.
    pub(crate) async fn lock_text(&self, item: &ItemKey) -> TextLock<'_> {
        let slot = Arc::clone(self.slots().get_or_default(item, 0));
        TextLock { cache: self, item: item.clone(), slot: slot.lock_owned().await }
    }

    /// Frees an idle document that exceeds the cache. The last one used stays otherwise.
    pub(crate) fn evict_excess(&self) {
        let evicted = self.slots().evict_idle(is_idle);
        if !evicted.is_empty() {
            drop(blocking(move || drop(evicted)));
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.slots().bytes()
    }

    fn slots(&self) -> MutexGuard<'_, ByteLru<ItemKey, Slot>> {
        self.0.lock()
    }
}

impl Drop for TextLock<'_> {
    fn drop(&mut self) {
        let text = self.slot.as_ref().and_then(|loaded| loaded.state.text());
        let bytes = SLOT_BYTES + MEMORY_PER_BYTE * text.map_or(0, |text| text.updates.bytes());
        let mut slots = self.cache.slots();
        slots.update_size(&self.item, |_| bytes);
        let evicted = slots.evict_idle(is_idle);
        // Freeing a document takes long, so the cache is unlocked first.
        drop(slots);
        drop(evicted);
    }
}

/// Returns true if only the cache holds `slot`. A slot in use must stay, because it orders edits.
fn is_idle(slot: &Slot) -> bool {
    Arc::strong_count(slot) == 1
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tombolo_causality::Dot;
    use tombolo_replication::{Key, TableId};

    use super::*;

    #[tokio::test]
    async fn a_full_cache_evicts_only_texts_that_are_not_in_use() {
        let table = TableId(Dot::new("a:0000000000000001:0".parse().unwrap(), 1));
        let item = |nth: usize| ItemKey { table, key: Key::new(&nth.to_string()).unwrap() };
        let cache = TextCache::new(3 * SLOT_BYTES);
        let _oldest = cache.lock_text(&item(0)).await;
        for nth in 1..10 {
            cache.lock_text(&item(nth)).await;
        }
        assert_eq!(cache.bytes(), 3 * SLOT_BYTES);
        assert!(cache.lock_text(&item(0)).now_or_never().is_none());

        let tiny = TextCache::new(0);
        tiny.lock_text(&item(0)).await;
        assert_eq!(tiny.bytes(), SLOT_BYTES);
        tiny.evict_excess();
        assert_eq!(tiny.bytes(), 0);
        assert_eq!(TextCache::new(usize::MAX).slots().bytes_max(), TEXT_CACHE_BYTES_MAX);
    }
}

//! The write cache finds recently written items with one hash lookup.
//!
//! Searching every layer and then the state would take a third of the leader's time. Only the overlay's writer uses the
//! cache, and not for [pinned](super::pins) items.
//!
//! It is bounded in bytes and uses second-chance eviction, so that a write need not reorder a list. The oldest entry
//! goes first, unless it was rewritten since it was last considered.

use std::sync::Arc;

use lru::LruCache;
use tombolo_datatypes::ItemState;

use crate::keys::hasher::KeyHasher;
use crate::keys::item_bytes::ItemBytes;
use crate::layer::versions::Versions;

#[derive(Debug)]
pub(crate) struct CachedItem {
    pub(crate) state: Arc<ItemState>,
    /// The memory of `state`.
    pub(crate) bytes: usize,
    /// The item's versions in `layer`.
    pub(crate) versions: Arc<Versions>,
    /// The serial number of the layer last written to.
    pub(crate) layer: u64,
    /// True if the item was rewritten since eviction last considered it.
    pub(crate) is_used: bool,
}

#[derive(Debug)]
pub(crate) struct WriteCache {
    items: LruCache<ItemBytes, CachedItem, KeyHasher>,
    bytes: usize,
    bytes_max: usize,
}

/// The memory overhead of an entry, besides its key and state.
const ITEM_BYTES: usize = 160;

impl WriteCache {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { items: LruCache::unbounded_with_hasher(KeyHasher::default()), bytes: 0, bytes_max }
    }

    pub(crate) fn resize(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
        self.evict();
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&CachedItem> {
        self.items.peek(key)
    }

    pub(crate) fn state(&self, key: &[u8]) -> Option<&Arc<ItemState>> {
        self.get(key).map(|item| &item.state)
    }

    /// Returns an entry for rewriting, and marks it as used.
    pub(crate) fn get_mut(&mut self, key: &[u8]) -> Option<&mut CachedItem> {
        let item = self.items.peek_mut(key)?;
        item.is_used = true;
        Some(item)
    }

    pub(crate) fn adjust_size(&mut self, before: usize, after: usize) {
        self.bytes = self.bytes + after - before;
        self.evict();
    }

    pub(crate) fn insert(&mut self, key: &[u8], item: CachedItem) {
        self.bytes += ITEM_BYTES + key.len() + item.bytes;
        if let Some(before) = self.items.put(ItemBytes::from_slice(key), item) {
            self.bytes -= ITEM_BYTES + key.len() + before.bytes;
        }
        self.evict();
    }

    pub(crate) fn remove(&mut self, key: &[u8]) {
        if let Some(item) = self.items.pop(key) {
            self.bytes -= ITEM_BYTES + key.len() + item.bytes;
        }
    }

    pub(crate) fn check_invariants(&self) {
        let sizes = self.items.iter().map(|(key, item)| ITEM_BYTES + key.len() + item.bytes);
        assert_eq!(self.bytes, sizes.sum::<usize>(), "the write cache counts its items' bytes");
        assert!(self.bytes <= self.bytes_max, "the write cache stays within its limit");
    }

    fn evict(&mut self) {
        while self.bytes > self.bytes_max {
            let Some((key, mut item)) = self.items.pop_lru() else { break };
            if item.is_used {
                item.is_used = false;
                self.items.push(key, item);
            } else {
                self.bytes -= ITEM_BYTES + key.len() + item.bytes;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_datatypes::DataType;

    use super::*;

    fn item() -> CachedItem {
        let state = Arc::new(ItemState::new(DataType::Register));
        let versions = Arc::new(Versions::new(1, state.clone()));
        CachedItem { state, bytes: 320, versions, layer: 1, is_used: false }
    }

    #[test]
    fn the_least_recently_written_item_is_evicted() {
        let one = ITEM_BYTES + 1 + item().bytes;
        let mut cache = WriteCache::new(2 * one);
        cache.insert(b"a", item());
        cache.insert(b"b", item());
        assert!(cache.get_mut(b"a").is_some());
        cache.insert(b"c", item());
        assert!(cache.state(b"a").is_some() && cache.state(b"c").is_some());
        assert!(cache.state(b"b").is_none());
        assert_eq!(cache.bytes, 2 * one);
    }

    #[test]
    fn an_item_larger_than_the_bound_is_not_kept() {
        let mut cache = WriteCache::new(10);
        cache.insert(b"a", item());
        assert!(cache.state(b"a").is_none());
        assert_eq!(cache.bytes, 0);
    }

    #[test]
    fn a_reinserted_item_counts_once() {
        let mut cache = WriteCache::new(1 << 20);
        cache.insert(b"a", item());
        let once = cache.bytes;
        cache.insert(b"a", item());
        assert_eq!(cache.bytes, once);
    }
}

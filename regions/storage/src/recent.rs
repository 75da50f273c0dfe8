//! The write cache finds recently written items with one hash lookup instead of a search through every layer
//! and the state.
//!
//! Only the overlay's writer uses it. It is bounded in bytes and uses second-chance eviction: the oldest
//! entry goes first, unless it was rewritten since it was last considered.

use std::hash::RandomState;
use std::sync::Arc;

use lru::LruCache;
use tombolo_datatypes::ItemState;

use crate::item_bytes::ItemBytes;
use crate::layer::weight;
use crate::versions::Versions;

#[derive(Debug)]
pub(crate) struct RecentItem {
    /// The newest state.
    pub(crate) state: Arc<ItemState>,
    /// The item's versions in `layer`.
    pub(crate) versions: Arc<Versions>,
    /// The serial number of the layer last written to.
    pub(crate) layer: u64,
    /// True if the item was rewritten since eviction last considered it.
    pub(crate) is_used: bool,
}

/// A bounded cache of recently written items.
#[derive(Debug)]
pub(crate) struct Recent {
    items: LruCache<ItemBytes, RecentItem, RandomState>,
    bytes: usize,
    bytes_max: usize,
}

/// The memory overhead of an entry, besides its key and state.
const ITEM_BYTES: usize = 160;

impl Recent {
    pub(crate) fn new(bytes_max: usize) -> Self {
        // Clients choose the keys, so seed the hash randomly.
        Self { items: LruCache::unbounded_with_hasher(RandomState::new()), bytes: 0, bytes_max }
    }

    /// Returns an item's newest state if it is cached.
    pub(crate) fn state(&self, key: &[u8]) -> Option<&Arc<ItemState>> {
        self.items.peek(key).map(|item| &item.state)
    }

    /// Returns an entry for rewriting, and marks it as used.
    pub(crate) fn get_mut(&mut self, key: &[u8]) -> Option<&mut RecentItem> {
        let item = self.items.peek_mut(key)?;
        item.is_used = true;
        Some(item)
    }

    /// Accounts for a cached state whose size changed.
    pub(crate) fn replaced(&mut self, before: usize, after: usize) {
        self.bytes = self.bytes + after - before;
        self.shrink();
    }

    /// Adds an item, evicting others if needed.
    pub(crate) fn insert(&mut self, key: &[u8], item: RecentItem) {
        self.bytes += ITEM_BYTES + key.len() + weight(&item.state);
        if let Some(before) = self.items.put(key.into(), item) {
            self.bytes -= ITEM_BYTES + key.len() + weight(&before.state);
        }
        self.shrink();
    }

    fn shrink(&mut self) {
        while self.bytes > self.bytes_max {
            let Some((key, mut item)) = self.items.pop_lru() else { break };
            if item.is_used {
                item.is_used = false;
                self.items.push(key, item);
            } else {
                self.bytes -= ITEM_BYTES + key.len() + weight(&item.state);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_datatypes::DataType;

    use super::*;

    fn item() -> RecentItem {
        let state = Arc::new(ItemState::new(DataType::Register));
        let versions = Arc::new(Versions::new(1, state.clone()));
        RecentItem { state, versions, layer: 1, is_used: false }
    }

    #[test]
    fn what_was_written_longest_ago_goes_first() {
        let one = ITEM_BYTES + 1 + weight(&item().state);
        let mut recent = Recent::new(2 * one);
        recent.insert(b"a", item());
        recent.insert(b"b", item());
        assert!(recent.get_mut(b"a").is_some());
        recent.insert(b"c", item());
        assert!(recent.state(b"a").is_some() && recent.state(b"c").is_some());
        assert!(recent.state(b"b").is_none());
        assert_eq!(recent.bytes, 2 * one);
    }

    #[test]
    fn an_item_larger_than_the_bound_is_not_kept() {
        let mut recent = Recent::new(10);
        recent.insert(b"a", item());
        assert!(recent.state(b"a").is_none());
        assert_eq!(recent.bytes, 0);
    }

    #[test]
    fn an_item_taken_in_again_weighs_once() {
        let mut recent = Recent::new(1 << 20);
        recent.insert(b"a", item());
        let once = recent.bytes;
        recent.insert(b"a", item());
        assert_eq!(recent.bytes, once);
    }
}

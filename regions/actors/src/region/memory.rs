//! These calls let a server reserve the region's memory, and free some of it.

use tombolo_memory::MemoryBudget;
use tombolo_settings::CacheSizes;

use super::Region;
use crate::leader::{ResizeOverlay, SealForPins};

impl Region {
    /// The memory budget of the region's requests.
    pub fn memory(&self) -> &MemoryBudget {
        &self.0.memory
    }

    /// Fits the caches to the number of spaces, and returns their sizes. A busy leader ignores it, so the caller repeats it.
    pub fn fit_caches(&self) -> CacheSizes {
        let sizes = self.process().cache_sizes(self.settings());
        self.0.texts.cache.resize(sizes.small_bytes);
        self.0.folding.resize_cache(sizes.small_bytes);
        self.0.leader.try_send(ResizeOverlay(sizes)).ok();
        sizes
    }

    /// Frees the idle texts that exceed their cache.
    pub fn evict_excess_texts(&self) {
        self.0.texts.cache.evict_excess();
    }

    /// Begins to store the large items that were written, so that they can be evicted. A busy leader ignores it, so
    /// the caller repeats it while items are pinned.
    pub fn store_pinned_items(&self) {
        self.0.leader.try_send(SealForPins).ok();
    }
}

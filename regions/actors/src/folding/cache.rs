//! The cache keeps the results that were used last, failures included.
//!
//! A slot exists before its result. The reader that fills it holds its lock, and the others wait for that.

use std::sync::{Arc, Mutex, PoisonError};

use lru::LruCache;

use super::fold::{FoldId, Folded};

/// The memory of all results.
const FOLD_CACHE_BYTES_MAX: usize = 32 << 20;

/// The memory of a slot, beside its id and its result.
const SLOT_BYTES: usize = 256;

type Slot = Arc<tokio::sync::Mutex<Option<Folded>>>;

#[derive(Debug)]
pub(super) struct FoldCache(Mutex<FoldSlots>);

#[derive(Debug)]
struct FoldSlots {
    /// Each slot with its size.
    by_use: LruCache<FoldId, (Slot, usize)>,
    bytes: usize,
    bytes_max: usize,
}

impl FoldCache {
    /// Creates a cache that stays within its share of the region's memory.
    pub(super) fn new(share_bytes: usize) -> Self {
        let bytes_max = share_bytes.min(FOLD_CACHE_BYTES_MAX);
        Self(Mutex::new(FoldSlots { by_use: LruCache::unbounded(), bytes: 0, bytes_max }))
    }

    pub(super) fn resize(&self, share_bytes: usize) {
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        slots.bytes_max = share_bytes.min(FOLD_CACHE_BYTES_MAX);
        slots.evict();
    }

    /// Returns the slot of `id`, which is empty if it is new.
    pub(super) fn slot(&self, id: &FoldId) -> Slot {
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((slot, _)) = slots.by_use.get(id) {
            return Arc::clone(slot);
        }
        let slot = Slot::default();
        slots.by_use.put(id.clone(), (Arc::clone(&slot), 0));
        slots.grow(id, SLOT_BYTES + size_of_val(id.writes.as_slice()));
        slot
    }

    /// Counts the result with which the slot of `id` is filled.
    pub(super) fn weigh(&self, id: &FoldId, folded: &Folded) {
        let bytes = match folded {
            Ok(value) => value.as_ref().map_or(0, |value| value.as_str().len()),
            Err(error) => error.0.len(),
        };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).grow(id, bytes);
    }
}

impl FoldSlots {
    fn grow(&mut self, id: &FoldId, added: usize) {
        if let Some((_, bytes)) = self.by_use.get_mut(id) {
            *bytes += added;
            self.bytes += added;
        }
        self.evict();
    }

    fn evict(&mut self) {
        while self.bytes > self.bytes_max
            && let Some((_, (_, bytes))) = self.by_use.pop_lru()
        {
            self.bytes -= bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Dot;
    use tombolo_resolvers::FoldError;

    use super::*;

    #[test]
    fn the_least_recently_used_results_give_way() {
        let replica = "a:0000000000000001:0".parse().unwrap();
        let id = |seq| FoldId { function: Dot::new(replica, seq), writes: Vec::new() };
        let cache = FoldCache::new(usize::MAX);
        let result = Err(FoldError("x".repeat(12 << 20)));
        let slots = [1, 2, 3].map(|seq| cache.slot(&id(seq)));
        for seq in [2, 1, 3] {
            cache.weigh(&id(seq), &result);
        }
        let is_kept = |(seq, slot)| Arc::ptr_eq(&cache.slot(&id(seq)), slot);
        assert_eq!((1..).zip(&slots).map(is_kept).collect::<Vec<_>>(), [true, false, true]);
    }
}

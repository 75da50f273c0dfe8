//! The cache keeps the results that were used last, failures included.
//!
//! A slot exists before its result. The reader that fills it holds its lock, and the others wait for that.

use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_memory::ByteLru;

use super::{FoldId, Folded};

/// The memory of all results.
const FOLD_CACHE_BYTES_MAX: usize = 32 << 20;

/// The memory of a slot, beside its id and its result.
const SLOT_BYTES: usize = 256;

type Slot = Arc<tokio::sync::Mutex<Option<Folded>>>;

#[derive(Debug)]
pub(super) struct FoldCache(Mutex<ByteLru<FoldId, Slot>>);

impl FoldCache {
    /// Creates a cache that stays within its share of the region's memory.
    pub(super) fn new(share_bytes: usize) -> Self {
        Self(Mutex::new(ByteLru::new(share_bytes.min(FOLD_CACHE_BYTES_MAX))))
    }

    pub(super) fn resize(&self, share_bytes: usize) {
        let mut slots = self.0.lock();
        slots.set_bytes_max(share_bytes.min(FOLD_CACHE_BYTES_MAX));
        slots.evict();
    }

    /// Returns the slot of `id`, which is empty if it is new.
    pub(super) fn slot(&self, id: &FoldId) -> Slot {
        let empty_bytes = SLOT_BYTES + size_of_val(id.writes.as_slice());
        let mut slots = self.0.lock();
        let slot = Arc::clone(slots.get_or_default(id, empty_bytes));
        slots.evict();
        slot
    }

    /// Counts the result with which the slot of `id` is filled.
    pub(super) fn weigh(&self, id: &FoldId, folded: &Folded) {
        let result_bytes = match folded {
            Ok(value) => value.as_ref().map_or(0, |value| value.as_str().len()),
            Err(error) => error.0.len(),
        };
        let mut slots = self.0.lock();
        slots.update_size(id, |bytes| bytes + result_bytes);
        slots.evict();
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

//! A transaction of two kilobytes can add a member to forty large sets, and must then hold all of them at once.
//!
//! The cache of large items covers a part of that memory. The request reserves the rest before it loads them, and is
//! refused if they cannot fit the region together. Each peer must hold the same items to apply the change, and cannot
//! refuse it. So only the author can enforce this limit.

/// Other items may take this part of the limit beside one that fills it alone.
const BESIDE_LARGEST_DIVISOR: usize = 8;

/// The room for the items of one request.
#[derive(Clone, Copy, Debug)]
pub struct HeldItemsLimits {
    /// The size of the cache of large items.
    pub cache_bytes: usize,
    /// The most memory of the items of an atomic request.
    pub bytes_max: usize,
}

/// The items of an atomic request exceed their limit. A retry fails too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the items of this request take more than {bytes_max} bytes of memory together; name fewer large items at \
     once, or raise region.memory_bytes_max"
)]
pub struct ItemsTooLarge {
    bytes_max: usize,
}

/// The memory of the items that one request holds at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldItems {
    bytes: usize,
    largest_bytes: usize,
    /// The memory that the request has loaded itself.
    loaded_bytes: usize,
}

impl HeldItems {
    /// Adds an item that is in memory.
    pub fn add_resident(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.largest_bytes = self.largest_bytes.max(bytes);
    }

    /// Adds an item that the request loads.
    pub fn add_loaded(&mut self, bytes: usize) {
        self.add_resident(bytes);
        self.loaded_bytes += bytes;
    }

    /// Corrects the size of a loaded item. A whole row tells its memory only once it is decoded.
    pub fn correct(&mut self, expected_bytes: usize, bytes: usize) {
        self.remove(expected_bytes);
        self.loaded_bytes -= expected_bytes;
        self.add_loaded(bytes);
    }

    /// Removes an item that the request no longer holds.
    pub fn remove(&mut self, bytes: usize) {
        self.bytes -= bytes;
    }

    /// Returns the memory beyond the size of the cache.
    pub fn excess_bytes(self, limits: HeldItemsLimits) -> usize {
        self.bytes.saturating_sub(limits.cache_bytes)
    }

    /// Returns the memory that the request must reserve. The cache is charged for an item that others have loaded.
    pub fn uncached_bytes(self, limits: HeldItemsLimits) -> usize {
        self.excess_bytes(limits).min(self.loaded_bytes)
    }

    /// Checks the items of an atomic request. One item of any size passes, so that it can always be made smaller.
    pub fn check(self, limits: HeldItemsLimits) -> Result<(), ItemsTooLarge> {
        let bytes_max = limits.bytes_max;
        let beside_largest = self.bytes.saturating_sub(self.largest_bytes);
        if self.bytes > bytes_max && beside_largest > bytes_max / BESIDE_LARGEST_DIVISOR {
            return Err(ItemsTooLarge { bytes_max });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: HeldItemsLimits = HeldItemsLimits { cache_bytes: 20, bytes_max: 80 };

    #[test]
    fn a_request_reserves_what_it_loads_beyond_the_cache() {
        let mut held = HeldItems::default();
        held.add_loaded(15);
        assert_eq!(held.uncached_bytes(LIMITS), 0);
        held.correct(15, 25);
        assert_eq!(held.uncached_bytes(LIMITS), 5);
        held.add_resident(50);
        assert_eq!(held.uncached_bytes(LIMITS), 25);
        held.remove(50);
        assert_eq!(held.uncached_bytes(LIMITS), 5);
    }

    #[test]
    fn only_one_item_may_exceed_the_limit_and_leaves_an_eighth_to_others() {
        for (first, second, passes) in
            [(40, 40, true), (40, 41, false), (500, 10, true), (11, 500, false)]
        {
            let mut held = HeldItems::default();
            held.add_resident(first);
            held.add_loaded(second);
            assert_eq!(held.check(LIMITS).is_ok(), passes, "{first} and {second}");
        }
    }
}

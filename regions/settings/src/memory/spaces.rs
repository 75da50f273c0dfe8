//! The spaces of a process stay within one bound.
//!
//! They share the budget of requests and the cache of large items. They divide the shares of the other caches evenly.
//! The rest of a space's memory is fixed, and is charged to the budget.

use tombolo_replication::space::Spaces;

use super::{RECENT_DIVISOR, SEAL_DIVISOR};
use crate::Settings;

/// The threads and buffers of one space.
const SPACE_BYTES: usize = 4 << 20;
/// The part of the bound for the cache of one space's state.
const STATE_CACHE_DIVISOR: usize = 512;

/// The sizes that shrink as a region gets more spaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CacheSizes {
    /// The size at which a layer is sealed.
    pub seal_bytes: usize,
    /// For recently written items.
    pub recent_bytes: usize,
    /// For each of the [small caches](super::MemoryShares::cache_bytes).
    pub small_bytes: usize,
}

impl Settings {
    /// Returns the most spaces beside `default` that this region can hold. They leave a quarter of the budget to requests.
    pub fn spaces_max(&self) -> usize {
        let room_bytes = self.memory_shares().budget_bytes / 4 * 3;
        (room_bytes / self.space_bytes()).min(Spaces::MAX)
    }

    /// Returns the fixed memory of a space other than `default`.
    pub fn space_bytes(&self) -> usize {
        // A state file has a write buffer beside its cache.
        SPACE_BYTES + 2 * self.space_cache_bytes()
    }

    /// Returns the size of the state's cache, which cannot change while the state is open.
    pub fn state_cache_bytes(&self) -> usize {
        if self.space.is_some() { self.space_cache_bytes() } else { self.state.cache_bytes }
    }

    /// Returns each space's sizes while the region holds `spaces` beside `default`.
    pub fn cache_sizes(&self, spaces: usize) -> CacheSizes {
        // Without spaces, a value that was given may exceed its share.
        let part = if spaces == 0 { usize::MAX } else { self.bound() / (spaces + 1) };
        let within = |value: usize, divisor| value.min(part / divisor);
        CacheSizes {
            seal_bytes: within(self.overlay.seal_bytes, SEAL_DIVISOR),
            recent_bytes: within(self.overlay.recent_bytes_max, RECENT_DIVISOR),
            small_bytes: self.memory_shares().cache_bytes / (spaces + 1),
        }
    }

    fn space_cache_bytes(&self) -> usize {
        self.state.cache_bytes.min(self.bound() / STATE_CACHE_DIVISOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_bound(mib: usize) -> Settings {
        let mut settings = Settings::for_region("a".parse().unwrap(), "/unused");
        settings.region.memory_bytes_max = mib << 20;
        settings.fit_memory(None);
        settings
    }

    #[test]
    fn a_small_bound_allows_fewer_spaces() {
        let allowed = [192, 256, 512, 4096, 0].map(|mib| with_bound(mib).spaces_max());
        assert_eq!(allowed, [7, 9, 16, 16, 16]);
    }

    #[test]
    fn spaces_divide_the_caches_only_as_far_as_the_bound_requires() {
        let mib = |bound, spaces| {
            let sizes = with_bound(bound).cache_sizes(spaces);
            [sizes.seal_bytes >> 20, sizes.recent_bytes >> 20, sizes.small_bytes >> 20]
        };
        assert_eq!(mib(1024, 0), [16, 32, 16]);
        assert_eq!(mib(1024, 3), [4, 8, 4]);
        assert_eq!(mib(16 << 10, 3), [64, 64, 64]);
    }
}

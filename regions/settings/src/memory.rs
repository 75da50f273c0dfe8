//! `region.memory_bytes_max` is divided among a region's caches, buffers and queues.
//!
//! A share lowers a default, and never a value that was given. Only that of large items also raises one. Nothing here
//! asks the operating system: the binary passes in the available memory,
//! and settings without a bound keep every default.
//!
//! The spaces of a process stay within one bound. A fixed part for each would need a restart for every new space, and
//! would shrink the largest item and request. So they share the budget of requests and the cache of large items, and
//! one space's large requests can make another's wait. They divide the shares of the other caches evenly. redb cannot
//! resize its cache, so each further space gets a small one. The budget is charged for it, and for the space's threads.

use tombolo_memory::{HeldItemsLimits, PoolLimit};
use tombolo_replication::space::Spaces;

use super::region::MEMORY;
use super::{Origin, Settings, SettingsError};

/// The smallest bound under which a region works.
pub const MEMORY_BYTES_MIN: usize = 192 << 20;
/// From this bound on, every default fits.
const AMPLE_BYTES: usize = 4 << 30;
/// The program, its threads and its buffers of a fixed size.
const PROGRAM_BYTES: usize = 32 << 20;
/// The caches of [`MemoryShares::cache_bytes`].
const SMALL_CACHES: usize = 3;
/// The part of the bound that allows no connections.
const BASE_BYTES: usize = 64 << 20;
/// The part of the rest that allows one connection.
const BYTES_PER_CONNECTION: usize = 384 << 10;
/// The usual size of a busy connection's buffers.
const CONNECTION_BUFFER_BYTES: usize = 64 << 10;
/// The most memory for the buffers of Redis clients, however much the region has.
const REDIS_CLIENTS_BYTES_MAX: usize = 1 << 30;
/// The most memory for rooms, however much the region has.
const ROOMS_BYTES_MAX: usize = 1 << 30;
/// The part of the bound for one layer.
const SEAL_DIVISOR: usize = 64;
/// The part of the bound for recently written items.
const RECENT_DIVISOR: usize = 32;
const COLLECTIONS: &str = "overlay.collections_bytes_max";

/// The threads and buffers of one space.
const SPACE_BYTES: usize = 4 << 20;
/// The part of the bound for the cache of one space's state.
const STATE_CACHE_DIVISOR: usize = 512;

/// The shares of the bound that have no setting. Each only lowers its consumer's own limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryShares {
    /// For the requests of all protocols together.
    pub budget_bytes: usize,
    /// For the bodies of requests while they arrive.
    pub arriving_bytes: usize,
    /// For the concurrent requests of HTTP connections, and as much for their long heads and waiting bodies.
    pub connections_bytes: usize,
    /// For the results of custom resolvers, and as much for texts and for the feed's newest entries.
    pub cache_bytes: usize,
    /// For the buffers of all Redis clients.
    pub redis_bytes: usize,
    /// For the rooms of all editors.
    pub rooms_bytes: usize,
    /// The pages of one kind that are read at once.
    pub pages: usize,
    /// The threads that answer applications, unless `http.workers` is set.
    pub workers: usize,
}

/// A setting that follows the bound.
struct MemoryConsumer<'a> {
    key: &'static str,
    value: &'a mut usize,
    share: usize,
    /// The bytes of memory that one unit of the value can take. With 0, another share counts them.
    weight: usize,
}

impl Settings {
    /// Returns the bound on the region's resident memory, if it has one.
    pub fn memory_bytes_max(&self) -> Option<u64> {
        Some(self.region.memory_bytes_max as u64).filter(|bytes| *bytes > 0)
    }

    /// Returns true if the bound leaves room for every default.
    pub fn has_ample_memory(&self) -> bool {
        self.bound() >= AMPLE_BYTES
    }

    /// Returns the shares that have no setting.
    pub fn memory_shares(&self) -> MemoryShares {
        let bound = self.bound();
        MemoryShares {
            budget_bytes: bound / 4,
            arriving_bytes: bound / 32,
            connections_bytes: bound / 16,
            cache_bytes: bound / 64,
            redis_bytes: (bound / 12).min(REDIS_CLIENTS_BYTES_MAX),
            rooms_bytes: (bound / 8).min(ROOMS_BYTES_MAX),
            pages: (bound / (256 << 20)).max(1),
            workers: if self.has_ample_memory() { usize::MAX } else { bound.div_ceil(64 << 20) },
        }
    }

    /// Returns the limit of a pool of `units_max`, with the share of each user.
    pub fn pool_limit(&self, name: &'static str, units_max: usize) -> PoolLimit {
        PoolLimit::new(name, units_max, self.jwt.pool_percent_max)
    }

    /// Returns the room for the items of one request: half the bound, or the cache and the budget if they are larger.
    pub fn held_items_limits(&self) -> HeldItemsLimits {
        let cache_bytes = self.overlay.collections_bytes_max;
        let shares_bytes = cache_bytes + self.memory_shares().budget_bytes;
        HeldItemsLimits { cache_bytes, bytes_max: shares_bytes.max(self.bound() / 2) }
    }

    /// Lowers the defaults to their shares of the bound. The bound defaults to three quarters of
    /// `available_bytes`, which leaves the rest to the kernel's caches and sockets.
    ///
    /// If the settings still do not fit, returns the keys of those that exceed their shares.
    pub fn fit_memory(&mut self, available_bytes: Option<usize>) -> Vec<&'static str> {
        let mut origins = self.origins.clone();
        if let (0, Some(available)) = (self.region.memory_bytes_max, available_bytes) {
            self.region.memory_bytes_max = (available / 4 * 3).max(MEMORY_BYTES_MIN);
            origins.0.insert(MEMORY.key, Origin::Derived);
        }
        if self.region.memory_bytes_max > AMPLE_BYTES && !origins.0.contains_key(COLLECTIONS) {
            self.overlay.collections_bytes_max = self.collections_share();
            origins.0.insert(COLLECTIONS, Origin::Derived);
        }
        let mut excessive = Vec::new();
        for MemoryConsumer { key, value, share, .. } in self.consumers() {
            if *value > share && origins.0.contains_key(key) {
                excessive.push(key);
            } else if *value > share {
                *value = share;
                origins.0.insert(key, Origin::Derived);
            }
        }
        self.origins = origins;
        if self.planned_memory_bytes() > self.bound() { excessive } else { Vec::new() }
    }

    /// Returns the resident memory with every share full.
    pub fn planned_memory_bytes(&self) -> usize {
        let shares = self.memory_shares();
        // Nothing refuses a peer's changes, so they can exceed the budget that counts them.
        let budget = shares.budget_bytes.max(self.replication.held_back_bytes_max);
        let light_requests = shares.budget_bytes / 8;
        let allocator = self.bound() / 16;
        let of_settings: usize =
            self.clone().consumers().iter().map(|consumer| *consumer.value * consumer.weight).sum();
        PROGRAM_BYTES
            + allocator
            + budget
            + light_requests
            + SMALL_CACHES * shares.cache_bytes
            + of_settings
    }

    pub(super) fn check_memory(&self) -> Result<(), SettingsError> {
        match self.bound() {
            given @ ..MEMORY_BYTES_MIN => Err(SettingsError::TooLittleMemory { given }),
            _ => Ok(()),
        }
    }

    fn bound(&self) -> usize {
        match self.region.memory_bytes_max {
            0 => usize::MAX,
            bytes => bytes,
        }
    }

    /// Returns the share of large items. It rises from an eighth at 256 MiB to a quarter at [`AMPLE_BYTES`].
    fn collections_share(&self) -> usize {
        let bound = self.bound();
        let withheld = AMPLE_BYTES.saturating_sub(bound) / 120;
        (bound / 4).saturating_sub(withheld).max(bound / 8).min(1 << 40)
    }

    fn consumers(&mut self) -> [MemoryConsumer<'_>; 10] {
        let collections = self.collections_share();
        let bound = self.bound();
        let Self { changes, http, overlay, redis, replication, requests, state, .. } = self;
        let connections = bound.saturating_sub(BASE_BYTES) / BYTES_PER_CONNECTION;
        // A layer grows to twice its size while the state file is behind.
        let layers = 2 * (overlay.sealed_layers_max + 1);
        let held_back = (bound / 16).max(replication.frame_bytes_max);
        let string = (bound / 128).max(http.value_bytes_max);
        [
            ("state.cache_bytes", &mut state.cache_bytes, bound / 32, 2),
            ("overlay.seal_bytes", &mut overlay.seal_bytes, bound / SEAL_DIVISOR, layers),
            ("overlay.recent_bytes_max", &mut overlay.recent_bytes_max, bound / RECENT_DIVISOR, 1),
            (COLLECTIONS, &mut overlay.collections_bytes_max, collections, 1),
            ("requests.idempotency_bytes_max", &mut requests.idempotency_bytes_max, bound / 8, 0),
            ("replication.held_back_bytes_max", &mut replication.held_back_bytes_max, held_back, 0),
            ("redis.string_bytes_max", &mut redis.string_bytes_max, string, 0),
            ("http.unsent_bytes_max", &mut http.unsent_bytes_max, bound / 16, 0),
            (
                "http.connections_max",
                &mut http.connections_max,
                connections,
                CONNECTION_BUFFER_BYTES,
            ),
            // A stream counts as its connection, and must leave some to other requests.
            ("changes.streams_max", &mut changes.streams_max, connections / 2, 0),
        ]
        .map(|(key, value, share, weight)| MemoryConsumer { key, value, share, weight })
    }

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

/// The sizes that shrink as a region gets more spaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CacheSizes {
    /// The size at which a layer is sealed.
    pub seal_bytes: usize,
    /// For recently written items.
    pub recent_bytes: usize,
    /// For each of the [small caches](MemoryShares::cache_bytes).
    pub small_bytes: usize,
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

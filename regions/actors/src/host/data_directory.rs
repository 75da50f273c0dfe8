//! Startup and the offline commands share these functions to open a data directory.

use tombolo_causality::Incarnation;
use tombolo_memory::{MemoryBudget, Purpose};
use tombolo_replication::idempotency::LedgerLimits;
use tombolo_settings::Settings;
use tombolo_storage::journal::JournalOptions;
use tombolo_storage::{CachePool, Identity, OverlayOptions, StorageError, StoreOptions};

use crate::error::StartError;
use crate::host;
use crate::host::clock;

/// Checks that the directory belongs to the region and cluster in `settings`.
pub(crate) fn check_owner(identity: &Identity, settings: &Settings) -> Result<(), StorageError> {
    let cluster = settings.cluster.id.as_str();
    let region = settings.region.name;
    if identity.cluster != cluster || identity.replica.region != region {
        return Err(StorageError::Foreign {
            found: format!("{} of cluster {}", identity.replica.region, identity.cluster),
            expected: format!("{region} of cluster {cluster}"),
        });
    }
    Ok(())
}

/// Returns the options with which a region of `settings` opens its store.
pub fn store_options(settings: &Settings) -> Result<StoreOptions, StartError> {
    let mut journal = JournalOptions::new(clock::random().map_err(StartError::Random)?);
    journal.segment_bytes = settings.journal.segment_bytes;
    if settings.space.is_some() {
        journal.newest_bytes_max = journal.newest_bytes_max.min(settings.state_cache_bytes() / 2);
    }
    Ok(StoreOptions {
        journal,
        overlay: OverlayOptions {
            seal_bytes: settings.overlay.seal_bytes,
            sealed_layers_max: settings.overlay.sealed_layers_max,
            replay_bytes: settings.overlay.replay_bytes,
            recent_bytes_max: settings.overlay.recent_bytes_max,
            collections_bytes_max: settings.overlay.collections_bytes_max,
            page_bytes: host::with_simulated(|host| host.page_bytes())
                .unwrap_or(OverlayOptions::PAGE_BYTES),
        },
        cache_bytes: settings.state_cache_bytes(),
        runs_max: settings.state.runs_max,
        large_file_caches: host::with_simulated(|host| host.large_file_caches())
            .unwrap_or(StoreOptions::LARGE_FILE_CACHES),
        has_state_thread: !host::is_simulated(),
        requests: LedgerLimits {
            ttl_ms: u64::try_from(settings.requests.idempotency_ttl.as_millis())
                .unwrap_or(u64::MAX),
            bytes_max: settings.requests.idempotency_bytes_max,
        },
        memory: memory_budget(settings),
        cache_pool: CachePool::default(),
    })
}

pub(crate) fn memory_budget(settings: &Settings) -> MemoryBudget {
    let shares = settings.memory_shares();
    let percent = settings.jwt.pool_percent_max;
    MemoryBudget::new(shares.budget_bytes)
        .with_cap(Purpose::Arriving, shares.arriving_bytes)
        .with_cap(Purpose::Uploading, shares.arriving_bytes / 2)
        .with_cap(Purpose::Queued, shares.connections_bytes)
        .with_cap(Purpose::Connections, shares.connections_bytes)
        .with_cap(Purpose::Unsent, settings.http.unsent_bytes_max)
        .with_cap(Purpose::RedisBuffers, shares.redis_bytes)
        .with_cap(Purpose::Rooms, shares.rooms_bytes)
        .with_shares(Purpose::Work, "memory for running requests", percent)
        .with_shares(Purpose::Arriving, "memory for arriving bodies", percent)
        .with_shares(Purpose::Uploading, "memory for uploads", percent)
        .with_shares(Purpose::Connections, "memory for concurrent requests", percent)
        .with_shares(Purpose::Unsent, "memory for unsent answers", percent)
        .with_shares(Purpose::RedisBuffers, "memory for Redis clients", percent)
        .with_shares(Purpose::Rooms, "memory for rooms", percent)
}

pub(crate) fn new_incarnation() -> Result<Incarnation, StartError> {
    clock::random().map(Incarnation).map_err(StartError::Random)
}

//! This module derives region settings from a world's plan.

use core::time::Duration;

use tombolo_causality::RegionId;
use tombolo_region::memory::MemoryBudget;
use tombolo_replication::idempotency::LedgerLimits;
use tombolo_settings::MemberSettings;
use tombolo_settings::Settings;
use tombolo_storage::journal::JournalOptions;
use tombolo_storage::{CachePool, OverlayOptions, StoreOptions};

use crate::env::WorldEnv;
use crate::versions::FRAME_BYTES_MAX;

/// The cluster id of every world.
pub(crate) const CLUSTER: &str = "simulated";

/// The state file keeps few runs, so that worlds reach the limit.
const RUNS: usize = 3;

pub(crate) fn settings(env: &WorldEnv, region: RegionId) -> Settings {
    let tuning = &env.plan.tuning;
    let ms = Duration::from_millis;
    let mut settings = Settings::for_region(region, "/simulated");
    if let Ok(id) = CLUSTER.parse() {
        settings.cluster.id = id;
    }
    let members = env.founding_of(region).members().iter();
    let members = members.filter_map(|member| {
        let replication = member.address.as_str().parse().ok()?;
        Some(MemberSettings { name: member.region, replication })
    });
    settings.cluster.regions = members.collect();
    let witness = env.witness.and_then(|name| {
        Some(MemberSettings { name, replication: format!("{name}:1").parse().ok()? })
    });
    settings.cluster.witnesses = witness.into_iter().collect();
    settings.cluster.joins = env.joined_regions.contains(&region);
    settings.leader.clock_skew_max = ms(tuning.clock_skew_ms_max);
    settings.items.removals_forgotten_every =
        ms(tuning.collection_heartbeats * tuning.heartbeat_ms);
    // The oracle keeps every conflict, and a long world of one key exceeds the default.
    settings.items.conflicts_max = 1_000;
    settings.journal.segment_bytes = tuning.segment_bytes;
    settings.journal.journal_bytes_max = tuning.journal_bytes_max;
    settings.changes.bytes_max =
        Some(if env.plan.workload.is_application() { tuning.journal_bytes_max } else { 0 });
    settings.backup.archive_interval = ms(env.plan.archive_every_ms.unwrap_or(0));
    settings.overlay.seal_bytes = tuning.seal_bytes;
    settings.overlay.sealed_layers_max = tuning.sealed_layers_max;
    settings.overlay.replay_bytes = tuning.replay_bytes;
    settings.overlay.recent_bytes_max = tuning.seal_bytes;
    // With few cached rows, a region reads its database.
    settings.state.cache_bytes = if env.plan.has_databases { 1 << 13 } else { 1 << 16 };
    settings.state.runs_max = RUNS;
    env.plan.lower_thresholds(&mut settings);
    let replication = &mut settings.replication;
    replication.heartbeat = ms(tuning.heartbeat_ms);
    replication.silence_max = ms(tuning.silence_ms_max);
    replication.dial_timeout = ms(tuning.dial_timeout_ms);
    replication.backoff_min = ms(tuning.backoff_ms_min);
    replication.backoff_max = ms(tuning.backoff_ms_max);
    replication.identity_check = ms(tuning.identity_check_ms);
    replication.batch_bytes = tuning.batch_bytes;
    // This bounds the bytes that a corrupt length can swallow.
    replication.frame_bytes_max = FRAME_BYTES_MAX;
    replication.window_bytes_max = tuning.window_bytes_max;
    replication.held_back_bytes_max = tuning.held_back_bytes_max;
    replication.spool_bytes_max = tuning.spool_bytes_max;
    replication.definition_timeout = ms(tuning.call_ms_max);
    replication.forward_timeout = ms(tuning.call_ms_max);
    settings
}

/// Returns the options with which the world opens a stopped region's directory.
pub(crate) fn store_options(env: &mut WorldEnv) -> StoreOptions {
    let tuning = &env.plan.tuning;
    let mut journal = JournalOptions::new(env.random.next_u64());
    journal.segment_bytes = tuning.segment_bytes;
    StoreOptions {
        journal,
        overlay: OverlayOptions {
            seal_bytes: tuning.seal_bytes,
            sealed_layers_max: tuning.sealed_layers_max,
            replay_bytes: tuning.replay_bytes,
            recent_bytes_max: tuning.seal_bytes,
            collections_bytes_max: 1 << 20,
            page_bytes: OverlayOptions::PAGE_BYTES,
        },
        cache_bytes: 1 << 16,
        runs_max: RUNS,
        large_file_caches: StoreOptions::LARGE_FILE_CACHES,
        memory: MemoryBudget::unlimited(),
        cache_pool: CachePool::default(),
        has_state_thread: false,
        requests: LedgerLimits::default(),
    }
}

//! The Redis server reaches the sizes of tables, and the room in caches, through these calls.
//!
//! A table's size tells of all its keys. So a token with a key prefix gets a count of its own keys instead.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::timeout;
use tombolo_actors::RequestError;
use tombolo_actors::host::reads::in_background;
use tombolo_actors::metrics::RegionMetrics;
use tombolo_replication::access::Scope;
use tombolo_replication::eviction::KeyTally;
use tombolo_replication::{Key, TableId};
use tombolo_storage::KeyRange;

use super::{ClientContext, RestrictedRegion};
use crate::redis_cache::{CacheReservation, RedisCache, RedisTableSize};

/// For this long after a start, a client waits until the keys are counted.
const COUNT_WAIT: Duration = Duration::from_secs(2);

impl RestrictedRegion {
    /// Returns the region's metrics.
    pub fn metrics(&self) -> &RegionMetrics {
        self.0.metrics()
    }

    /// Returns the metrics, after it has counted the keys that have expired by now.
    pub fn key_metrics(&self) -> &RegionMetrics {
        self.0.redis_cache().sizes();
        self.metrics()
    }

    /// Records a read of a Redis key, which keeps it in its cache.
    pub fn touch(&self, table: &str, key: &Key, now_ms: u64) {
        self.0.redis_cache().touch_at(table, key, now_ms);
    }

    /// Returns the id of a cache that this region writes, and the size of the writes that may go to the leader together.
    pub fn cache_step_bytes(&self, table: &str) -> Option<(TableId, u64)> {
        if !self.0.redis_cache().has_caches() {
            return None;
        }
        let id = self.0.data().view().catalog().by_name(table)?.id;
        Some((id, self.0.redis_cache().step_bytes(&id)?))
    }

    /// Waits until the cache `table` takes writes of about `bytes`.
    pub async fn reserve_cache(&self, table: TableId, bytes: u64) -> CacheReservation {
        self.0.redis_cache().reserve(table, bytes).await
    }

    /// Returns the sizes of the Redis tables whose every key the client may read. It reads nothing.
    pub fn redis_sizes(&self, context: &ClientContext) -> Vec<RedisTableSize> {
        let mut sizes = self.0.redis_cache().sizes();
        let Ok(grants) = context.authenticated_grants(&self.0) else { return Vec::new() };
        sizes.retain(|size| grants.may_read(size.table.name.as_str(), ""));
        sizes
    }

    /// Waits until the keys are counted, if the region has just started.
    pub async fn await_redis_sizes(&self) {
        let uptime = Duration::from_millis(self.now_ms().saturating_sub(self.started_at_ms()));
        let Some(wait) = COUNT_WAIT.checked_sub(uptime) else { return };
        let mut changed = self.0.redis_cache().usage.changed.subscribe();
        let is_counting = || self.0.redis_cache().sizes().iter().any(|size| !size.is_complete);
        timeout(wait, async { while is_counting() && changed.changed().await.is_ok() {} })
            .await
            .ok();
    }

    /// Counts the first page of the keys under the client's prefixes. Returns `None` if it may read all of `table`, or nothing.
    pub async fn redis_size_under_prefix(
        &self,
        context: &ClientContext,
        table: &str,
    ) -> Result<Option<RedisTableSize>, RequestError> {
        let grants = context.authenticated_grants(&self.0)?;
        let view = self.0.data().view();
        let readable = grants.prefixes(Scope::Read, table);
        let is_confined = !readable.is_empty() && !readable.is_all();
        let Some(table) = view.catalog().by_name(table).filter(|_| is_confined).map(Arc::clone)
        else {
            return Ok(None);
        };
        let id = table.id;
        let range = KeyRange::all().among(readable);
        let _permit = self.0.0.scan_permits.acquire().await?;
        let (sizes, last) =
            in_background(move || RedisCache::measure_page(&view, id, &range)).await?;
        let mut tally = KeyTally::default();
        tally.advance(self.expiry_ms());
        for size in sizes {
            tally.add(size);
        }
        Ok(Some(RedisTableSize { table, totals: tally.totals(), is_complete: last.is_none() }))
    }
}

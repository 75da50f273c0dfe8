//! Clients in all regions overfill two caches, of which one has a home.
//!
//! In the end each cache is within its bound and not empty, and the size that each region has kept through its
//! restarts, transfers and failovers equals a new count. A cache with `volatile-lru` may stay above its bound by its keys
//! without a TTL, and has evicted none of them.

use futures_util::future::join_all;
use tombolo_datatypes::DataType;
use tombolo_redis_executor::table_of;
use tombolo_replication::{
    Acks, EvictionPolicy, ItemKey, Key, LeaderFollower, Schema, SemiSync, Strategy,
};
use tombolo_resolvers::ResolverKind;
use tombolo_storage::KeyRange;

use super::{AT_HOME, MERGED, command, execute};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The size limit of the cache, which is enough for about a quarter of the keys.
const CACHE_BYTES: u64 = 3_000;
const KEYS: u64 = 40;

/// One region's cache at the end.
#[derive(Debug, Default)]
struct CacheCount {
    tallied_bytes: u64,
    bytes: u64,
    /// The size of the keys that the policy spares.
    spared_bytes: u64,
    /// The keys that the region has seen evicted, in any table.
    evicted: u64,
    wrongly_evicted: Option<Key>,
}

impl Application<'_> {
    pub(in crate::application) async fn overfill_caches(self) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let mut random = Random::new(plan.seed ^ 0xcac4e);
        let led = Strategy::LeaderFollower(LeaderFollower {
            home: random.pick(&self.0.names),
            acks: Acks::SemiSync(SemiSync { followers: plan.regions / 2 }),
            failover_after_ms: Some(1_500),
            group: None,
        });
        for (database, strategy) in [(MERGED, Strategy::MultiLeader), (AT_HOME, led)] {
            let redis = (DataType::Redis, ResolverKind::Merge);
            let eviction = self.policy_of(database);
            let schema = Schema { bytes_max: Some(CACHE_BYTES), eviction, ..Schema::default() };
            self.define(table_of(database), redis, (strategy, schema), &mut random).await?;
        }
        let clients = (0..plan.regions).flat_map(|region| [(region, MERGED), (region, AT_HOME)]);
        join_all(
            clients.map(|(region, database)| self.use_cache(region, database, random.next_u64())),
        )
        .await;
        for region in self.0.wait_until_quiet().await?.members {
            for table in [MERGED, AT_HOME].map(table_of) {
                self.check_cache(region, table).await?;
            }
        }
        Ok(())
    }

    /// A world has a cache of each policy, unless `volatile-lru` would have to wait for its upgrade.
    fn policy_of(self, database: usize) -> EvictionPolicy {
        let plan = &self.0.plan;
        let is_volatile = !plan.begins_with_earlier_releases()
            && plan.seed.is_multiple_of(2) == (database == MERGED);
        if is_volatile { EvictionPolicy::Volatile } else { EvictionPolicy::AllKeys }
    }

    async fn use_cache(self, region: RegionIndex, database: usize, seed: u64) {
        let mut random = Random::new(seed);
        let is_volatile = self.policy_of(database) == EvictionPolicy::Volatile;
        let ttl = if is_volatile { " EX 86400" } else { "" };
        while !self.0.is_healed() {
            self.think(4, &mut random).await;
            if database == AT_HOME && random.one_in(100) {
                self.move_home(table_of(AT_HOME), &mut random).await;
            }
            let key = random.below(KEYS);
            let number = self.0.next_number();
            let lines = [
                format!("GET string{}", random.below(KEYS)),
                format!("SET string{key} {number}{ttl}"),
                match random.below(4 + u64::from(is_volatile)) {
                    0 => format!("HSET other{key} {} {number}", number % 3),
                    1 => format!("INCR other{key}"),
                    2 => format!("DEL other{key}"),
                    3 => format!("SET brief{key} {number} PX 700"),
                    _ => format!("PERSIST string{}", random.below(KEYS)),
                },
            ];
            self.in_process(region, async move |api| {
                let units = lines.iter().map(|line| command(line)).collect();
                execute(&mut api.redis.connect(database), units).await
            })
            .await;
        }
    }

    async fn check_cache(self, region: RegionIndex, table: &'static str) -> Result<(), Violation> {
        loop {
            let sizes = self.call_region(region, async move |region| {
                let mut sizes =
                    region.redis_cache().sizes().into_iter().filter(|size| size.is_complete);
                let Some(kept) = sizes.find(|size| size.table.name.as_str() == table) else {
                    return Ok(None);
                };
                let view = region.data().view();
                let policy = kept.table.shape.schema.eviction;
                let mut count = CacheCount {
                    tallied_bytes: kept.totals.bytes,
                    evicted: region.metrics().redis_evicted.get(),
                    ..CacheCount::default()
                };
                for row in view.key_sizes(kept.table.id, &KeyRange::all())? {
                    let (key, size) = row?;
                    count.bytes += size.bytes_at(region.data().expiry_ms());
                    count.spared_bytes += if policy.allows(size) { 0 } else { size.bytes };
                    // These keys never get a TTL.
                    if policy == EvictionPolicy::Volatile
                        && key.as_str().starts_with("other")
                        && view
                            .get(&ItemKey { table: kept.table.id, key: key.clone() })?
                            .is_some_and(|state| state.is_evicted())
                    {
                        count.wrongly_evicted = Some(key);
                    }
                }
                Ok(Some(count))
            });
            match sizes.await {
                Some(Ok(Some(count))) if count.bytes <= CACHE_BYTES.max(count.spared_bytes) => {
                    let is_emptied =
                        count.evicted > 0 && table == table_of(MERGED) && count.bytes == 0;
                    if count.tallied_bytes != count.bytes
                        || is_emptied
                        || count.wrongly_evicted.is_some()
                    {
                        return Err(Invariant::Resolved.violated(format!("{table} has {count:?}")));
                    }
                    if count.evicted > 0 {
                        self.0.record_path(PathKind::RedisEvicted);
                    }
                    return Ok(());
                }
                _ => self.0.wait_to_retry(table, region).await?,
            }
        }
    }
}

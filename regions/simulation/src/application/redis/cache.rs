//! Clients in all regions overfill two caches, of which one has a home.
//!
//! In the end each cache is within its bound and not empty, and the size that each region has kept through its
//! restarts, transfers and failovers equals a new count.

use futures_util::future::join_all;
use tombolo_datatypes::DataType;
use tombolo_redis_executor::table_of;
use tombolo_replication::{Acks, LeaderFollower, Schema, SemiSync, Strategy};
use tombolo_resolvers::ResolverKind;
use tombolo_storage::KeyRange;

use super::{AT_HOME, MERGED, command, execute};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// It holds about a quarter of the keys.
const CACHE_BYTES: u64 = 3_000;
const KEYS: u64 = 40;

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
            let schema = Schema { bytes_max: Some(CACHE_BYTES), ..Schema::default() };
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

    async fn use_cache(self, region: RegionIndex, database: usize, seed: u64) {
        let mut random = Random::new(seed);
        while !self.0.is_healed() {
            self.think(4, &mut random).await;
            if database == AT_HOME && random.one_in(100) {
                self.move_home(table_of(AT_HOME), &mut random).await;
            }
            let key = random.below(KEYS);
            let number = self.0.next_number();
            let lines = [
                format!("GET string{}", random.below(KEYS)),
                format!("SET string{key} {number}"),
                match random.below(4) {
                    0 => format!("HSET other{key} {} {number}", number % 3),
                    1 => format!("INCR other{key}"),
                    2 => format!("DEL other{key}"),
                    _ => format!("SET brief{key} {number} PX 700"),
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
                let mut counted = 0;
                for row in region.data().view().key_sizes(kept.table.id, &KeyRange::all())? {
                    counted += row?.1.bytes_at(region.data().expiry_ms());
                }
                Ok(Some((kept.totals.bytes, counted, region.metrics().redis_evicted.get())))
            });
            match sizes.await {
                Some(Ok(Some((kept, counted, evicted)))) if counted <= CACHE_BYTES => {
                    if kept != counted || evicted > 0 && table == table_of(MERGED) && counted == 0 {
                        let detail = format!("{table} has {counted} bytes, and a tally of {kept}");
                        return Err(Invariant::Resolved.violated(detail));
                    }
                    if evicted > 0 {
                        self.0.record_path(PathKind::RedisEvicted);
                    }
                    return Ok(());
                }
                _ => self.0.wait_to_retry(table, region).await?,
            }
        }
    }
}

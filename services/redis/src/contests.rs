//! Two regions that pop from one list can run a job twice, and the merged list shows no trace of that.
//!
//! So regions publish the keys of their recent pops and locks. A region that finds one of its own among them reports a
//! *contest*, until the database has a home. The log cannot serve here, because a change does not say which command
//! made it. An alarm that waited for a real race would come after the damage.

mod detector;

use core::pin::pin;
use core::time::Duration;
use std::sync::Arc;

use futures_util::future::select;
use parking_lot::Mutex;
use tombolo_bodies::region::RedisContestBody;
use tombolo_causality::RegionId;
use tombolo_datatypes::redis::key_bytes;
use tombolo_keyspace::{Acquisition, AcquisitionKind, matches};
use tombolo_protocol::{Publication, RedisAcquisitions};
use tombolo_region::RestrictedRegion;
use tombolo_replication::access::{Grants, Scope};
use tombolo_replication::{ItemKey, TableId, TableName};

use self::detector::ContestDetector;

const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Contests {
    region: RestrictedRegion,
    detector: Mutex<ContestDetector>,
}

impl Contests {
    pub(crate) fn new(region: &RestrictedRegion) -> Arc<Self> {
        Arc::new(Self { region: region.clone(), detector: Mutex::new(ContestDetector::new()) })
    }

    /// Remembers what this region's clients have acquired in a database without a home.
    pub(crate) fn record(&self, table: TableId, mut acquisitions: Vec<Acquisition>) {
        for pattern in &self.region.settings().redis.contests_ignored {
            acquisitions.retain(|it| !matches(pattern.as_bytes(), &key_bytes(it.key.as_str())));
        }
        let now_ms = self.region.now_ms();
        let mut detector = self.detector.lock();
        for Acquisition { kind, key } in acquisitions {
            detector.record(kind, ItemKey { table, key }, now_ms);
        }
    }

    /// Returns the number of contested databases.
    pub(crate) fn count(&self) -> usize {
        let detector = self.detector.lock();
        detector.contests().filter_map(|it| self.without_home(it.latest.item.table)).count()
    }

    /// Lists the contested databases of `grants`. It names only keys that they may read.
    pub(crate) fn report(&self, grants: &Grants) -> Vec<RedisContestBody> {
        let mut bodies = Vec::new();
        for contest in self.detector.lock().contests() {
            let ItemKey { table, key } = &contest.latest.item;
            let Some(table) = self.without_home(*table) else { continue };
            let allows = |scope| grants.allows_some_key(scope, table.as_str());
            if !allows(Scope::Monitor) && !allows(Scope::Operate) {
                continue;
            }
            let mut regions = contest.peers.clone();
            regions.insert(self.region.name());
            let key = Some(key.as_str()).filter(|key| grants.may_read(table.as_str(), key));
            bodies.push(RedisContestBody {
                table: table.to_string(),
                key: key.map(str::to_owned),
                is_lock: contest.latest.kind == AcquisitionKind::Lock,
                regions: regions.iter().map(RegionId::to_string).collect(),
            });
        }
        bodies.sort_by(|one, other| one.table.cmp(&other.table));
        bodies
    }

    /// Exchanges acquisitions with the other regions, until this one stops.
    pub(crate) async fn exchange(self: Arc<Self>) {
        select(pin!(self.announce()), pin!(self.compare())).await;
    }

    async fn announce(&self) {
        loop {
            tokio::time::sleep(ANNOUNCEMENT_INTERVAL).await;
            let digests = self.detector.lock().tick(self.region.now_ms());
            if !digests.is_empty() {
                let channel = RedisAcquisitions::CHANNEL.to_vec();
                let payload = RedisAcquisitions(digests).encode();
                self.region.pubsub().publish(&Publication { channel, payload });
            }
        }
    }

    async fn compare(&self) {
        let mut subscriber = self.region.pubsub().subscribe(RedisAcquisitions::CHANNEL);
        while let Some((peer, Publication { payload, .. })) = subscriber.next().await {
            let digests = match RedisAcquisitions::decode(&payload) {
                Ok(RedisAcquisitions(digests)) => digests,
                Err(error) => {
                    tracing::warn!(%peer, %error, "invalid list of Redis pops and locks");
                    continue;
                }
            };
            let contested = self.detector.lock().compare(peer, &digests);
            for table in contested.into_iter().filter_map(|table| self.without_home(table)) {
                let home = self.region.name().min(peer);
                tracing::warn!(
                    %table,
                    %peer,
                    "two regions share a queue or a lock, so a job can run twice; run `tombolo tables \
                     alter {table} --home {home} --acks semi_sync --consistency strong`"
                );
            }
        }
    }

    /// Returns the name of a table that still exists, and still lacks a home.
    fn without_home(&self, table: TableId) -> Option<TableName> {
        let view = self.region.view();
        let table = view.catalog().by_id(&table)?;
        table.shape.strategy.home().is_none().then(|| table.name.clone())
    }
}

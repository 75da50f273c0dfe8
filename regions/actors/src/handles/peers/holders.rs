//! A write may need copies in other regions. These calls find the regions that hold it, and wait for more.

use core::time::Duration;

use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_memory::PoolPermit;
use tombolo_replication::acknowledgements::{ConcernStatus, WriteConcern};
use tombolo_replication::tentative::CommitPoint;
use tombolo_replication::{Reign, TableDefinition};
use tombolo_storage::View;

use super::{Peers, sleep_until_ms};
use crate::error::Shortfall;
use crate::host::clock::{monotonic_ms, ms};

impl Peers<'_> {
    /// Waits until `regions_min` regions are known to have applied `dot` durably. Returns all known holders.
    pub async fn wait_for_copies(
        self,
        dot: Dot,
        regions_min: usize,
        wait: Duration,
        _permit: PoolPermit,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let held = self.wait_for_holders(dot, regions_min, wait).await;
        if held.is_err() {
            self.0.metrics.concerns_unmet.inc();
        }
        held
    }

    /// Works like [`Self::wait_for_copies`], for a caller that limits its waits itself.
    pub async fn wait_for_holders(
        self,
        dot: Dot,
        regions_min: usize,
        wait: Duration,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let until_ms = monotonic_ms().saturating_add(ms(wait));
        let concern = WriteConcern { regions_min, until_ms };
        let mut published = self.0.published.clone();
        let mut acknowledged = self.0.links.watch_acknowledged();
        let mut is_hurried = false;
        loop {
            published.mark_seen();
            acknowledged.mark_seen();
            let holders = self.holders(&dot);
            match concern.progress(monotonic_ms(), holders.len()) {
                ConcernStatus::Met => return Ok(holders),
                ConcernStatus::Unmet => {
                    return Err(self.0.replicas.shortfall(regions_min, holders));
                }
                ConcernStatus::Wait { until_ms } => {
                    // Once the change is visible here, only acknowledgements matter.
                    let is_here = holders.contains(&self.0.name());
                    if is_here && !core::mem::replace(&mut is_hurried, true) {
                        self.0.links.hurry();
                    }
                    let changed = tokio::select! {
                        biased;
                        changed = published.changed(), if !is_here => changed,
                        changed = acknowledged.changed() => changed,
                        _ = self.0.health().failed() => Err(crate::host::watch::SendersGone),
                        () = sleep_until_ms(until_ms) => Ok(()),
                    };
                    if changed.is_err() {
                        return Err(self.0.replicas.shortfall(regions_min, holders));
                    }
                }
            }
        }
    }

    /// Returns the regions known to have applied `dot` durably, in membership order.
    pub fn holders(self, dot: &Dot) -> Vec<RegionId> {
        let members = self.0.membership.members();
        let regions = members.members().iter().map(|member| member.region);
        regions.filter(|region| self.holds(*region, dot)).collect()
    }

    /// Returns the changes that every region is known to have applied.
    pub fn applied_everywhere(self) -> VersionVector {
        if self.0.health().is_follower() {
            return VersionVector::new();
        }
        let mut everywhere = (**self.0.data().view().vector()).clone();
        for link in self.0.links.all() {
            everywhere.meet(&link.progress().known.vector());
        }
        everywhere
    }

    /// Returns true if `region` is known to have applied `dot` durably.
    pub fn holds(self, region: RegionId, dot: &Dot) -> bool {
        if region == self.0.name() {
            return self.0.data().view().has_applied(dot);
        }
        self.0.links.get(&region).is_some_and(|link| link.progress().known.contains(dot))
    }

    /// Returns the holders of a write that its home has not confirmed. It leaves out those that may know of a cut
    /// that `view` lacks, and all while a takeover decides the write's fate. `reign` is the table's in `view`.
    pub fn unconfirmed_holders(self, view: &View, reign: &Reign, dot: Dot) -> Vec<RegionId> {
        if reign.takeover.is_some() {
            return Vec::new();
        }
        let changes = VersionVector::from_iter([(dot.replica, dot.seq)]);
        let mut holders = self.0.replicas.followers(view, reign, &changes);
        holders.retain(|region| *region != self.0.name() || view.has_applied(&dot));
        holders
    }

    /// Returns the point up to which this home could acknowledge its writes in the epoch of `table`.
    pub fn commit_point(self, table: &TableDefinition) -> CommitPoint {
        let view = self.0.data().view();
        let epoch = table.reign.epoch;
        let now = view.catalog().by_id(&table.id).filter(|now| now.reign.epoch == epoch);
        let seq = now.and_then(|now| {
            let acks = now.shape.strategy.leader_follower()?.acks;
            let copies = now.reign.redundancy(acks, &self.0.cluster().members()).copies;
            Some(self.0.replicas.committed_seq(&view, copies))
        });
        CommitPoint { epoch, seq: seq.unwrap_or(0) }
    }
}

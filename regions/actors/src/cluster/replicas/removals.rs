//! A write that counted a removed member has one copy less than the quorums of the others assume.
//!
//! For example, W=2 and R=3 among four members may become W=2 and R=2 among three. A write that is acknowledged just
//! before the removal may then have one copy. So a region reads from all members until it has caught up with each of
//! them since the removal.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tombolo_causality::VersionVector;
use tombolo_replication::Quorum;

use super::Replicas;

impl Replicas {
    /// Returns the number of regions that a read of `r` regions must ask now. It waits for no member that is away.
    pub fn regions_to_read(&self, r: usize) -> usize {
        let members = self.membership.members();
        let may_lack_writes = !members.removed().is_empty()
            && self.caught_up_epoch.load(Ordering::Acquire) != members.epoch();
        if may_lack_writes && self.away().is_empty() { r.max(members.members().len()) } else { r }
    }

    /// Returns the quorums of the leaderless tables, as they were defined.
    pub(crate) fn quorums(&self) -> Vec<Quorum> {
        self.views
            .load()
            .catalog()
            .iter()
            .filter_map(|table| table.shape.strategy.quorum())
            .collect()
    }

    /// Catches up with every member after each removal, for as long as the region runs.
    pub(crate) async fn follow_removals(self: Arc<Self>) {
        let mut lists = self.membership.watch();
        loop {
            lists.mark_seen();
            let members = self.membership.members();
            let mut removals = VersionVector::new();
            for removed in members.removed() {
                removals.learn(removed.by);
            }
            if !removals.is_empty()
                && members.contains(self.own.region)
                && !self.quorums().is_empty()
            {
                self.catch_up(&removals).await;
            }
            self.caught_up_epoch.store(members.epoch(), Ordering::Release);
            if lists.changed().await.is_err() {
                return;
            }
        }
    }
}

//! A serving home readmits deposed regions, and records how many copies its writes have.
//!
//! The order matters: writes wait for more followers first, and takeovers rely on those copies only after
//! all earlier writes have them too.

use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_replication::{LeaderFollower, Reconfiguration, TableDefinition};

use super::{Homes, ROUND};

impl Homes {
    pub(super) async fn serve(
        &self,
        table: &TableDefinition,
        settings: LeaderFollower,
    ) -> Option<Reconfiguration> {
        let members = self.replicas.membership.members();
        for &region in &table.reign.deposed {
            let is_back = self.replicas.is_usable(region)
                && self.replicates(|holders| holders.contains(&region)).await;
            if is_back || !members.contains(region) {
                return Some(Reconfiguration::Readmit(region));
            }
        }
        let redundancy = table.reign.redundancy(settings.acks, &members);
        let is_due = table.reign.holder?.redundancy != redundancy
            && self.replicates(|holders| holders.len() >= redundancy.copies).await;
        is_due.then_some(Reconfiguration::Replicated(redundancy))
    }

    /// Returns true if everything applied here reaches `enough` holders within a round.
    pub(super) async fn replicates(&self, enough: impl Fn(&[RegionId]) -> bool) -> bool {
        let replicas = &self.replicas;
        let applied = replicas.views.load().vector().clone();
        let held = replicas.until(Instant::now() + ROUND, |view| {
            enough(&replicas.followers(view, &applied)).then_some(())
        });
        held.await.is_some()
    }
}

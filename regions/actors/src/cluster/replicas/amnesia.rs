//! A region on an empty, restored or outdated directory may lack writes that it acknowledged before.
//!
//! That would break the overlap of quorums. So reads and takeovers do not count it until it has received
//! every member's vector and applied those changes. The [tracker](tombolo_replication::LossTracker) decides when that begins.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use tokio::time::sleep;
use tombolo_causality::VersionVector;
use tombolo_replication::OwnWrites;

use super::{RETRY, Replicas};
use crate::cluster::catalog_order::CatalogOrder;
use crate::host::clock::monotonic_ms;

/// The cause that a shortfall names for a region that may lack writes which it has acknowledged.
pub(super) const AMNESIA: &str =
    "its data directory is new or outdated, and it has not caught up with every member yet";

impl Replicas {
    /// Returns true if this region may lack writes that it has acknowledged.
    pub fn has_amnesia(&self) -> bool {
        self.losses.tracker().evidence().has_amnesia
    }

    /// Tells whether the directory began with all writes of this region's earlier incarnations.
    pub fn own_writes(&self) -> OwnWrites {
        self.losses.consult(&self.views, |tracker, context| tracker.own_writes(context))
    }

    /// Waits until the amnesia may end. An added region joins first.
    pub(crate) async fn recover(&self, catalog_order: &CatalogOrder) {
        self.catch_up(&VersionVector::new()).await;
        while self.membership.members().is_joining(self.own.region) {
            self.join(catalog_order).await;
            let applied = self.views.load().vector().clone();
            self.catch_up(&applied.iter().filter(|(stream, _)| stream.is_agreed()).collect()).await;
        }
    }

    /// Waits until this region has applied what each member had at a time when it had the changes `since`.
    pub(crate) async fn catch_up(&self, since: &VersionVector) {
        let mut goals = BTreeMap::new();
        loop {
            for link in self.links.all() {
                let known = &link.progress().known;
                if known.replica().is_some() && known.direct().descends(since) {
                    // A peer may lose changes too, so a goal can shrink.
                    goals
                        .entry(link.peer)
                        .or_insert_with(|| known.direct().clone())
                        .meet(known.direct());
                }
            }
            let applied = self.views.load().vector().clone();
            let is_met = |region| {
                region == self.own.region
                    || goals.get(&region).is_some_and(|goal| applied.descends(goal))
            };
            if self.transfer.is_running() {
                self.copied_ms.store(monotonic_ms(), Ordering::Relaxed);
            } else if self.membership.members().members().iter().all(|it| is_met(it.region)) {
                return;
            }
            sleep(RETRY).await;
        }
    }
}

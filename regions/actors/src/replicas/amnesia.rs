//! A region on an empty or restored directory may lack writes that it acknowledged before.
//!
//! That would break the overlap of quorums. So reads and takeovers do not count it until it has received
//! every member's vector and applied those changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::sleep;
use tombolo_storage::disk::Disk;
use tombolo_storage::{Amnesia, with_causes};

use super::{RETRY, Replicas};

/// The cause that a shortfall names for such a region.
pub(super) const AMNESIA: &str =
    "its data directory is new, and it has not caught up with every member yet";

impl Replicas {
    /// Returns true if this region may lack writes that it has acknowledged.
    pub(crate) fn has_amnesia(&self) -> bool {
        self.amnesia.load(Ordering::Acquire)
    }

    /// Ends the amnesia as soon as that is safe.
    pub(crate) async fn recover(self: Arc<Self>, disk: Arc<dyn Disk>) {
        let mut goals = BTreeMap::new();
        loop {
            for link in self.links.all() {
                let known = &link.facts().known;
                if known.replica().is_some() {
                    // A peer may lose changes too, so a goal can shrink.
                    goals
                        .entry(link.peer)
                        .or_insert_with(|| known.direct().clone())
                        .meet(known.direct());
                }
            }
            let applied = self.views.load().vector().clone();
            let is_met = |region| goals.get(&region).is_some_and(|goal| applied.descends(goal));
            if !self.transfer.is_running()
                && self.membership.peers().into_iter().all(|peer| is_met(peer.region))
            {
                break;
            }
            sleep(RETRY).await;
        }
        self.amnesia.store(false, Ordering::Release);
        if let Err(error) = Amnesia::clear(&*disk) {
            tracing::warn!(
                error = with_causes(&error),
                "after its next start the region must hear all members again"
            );
        }
    }
}

//! A region on an empty, restored or outdated directory may lack writes that it acknowledged before.
//!
//! That would break the overlap of quorums. So reads and takeovers do not count it until it has received
//! every member's vector and applied those changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::sleep;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::incarnation::OwnWrites;
use tombolo_storage::disk::Disk;
use tombolo_storage::{Amnesia, with_causes};

use super::{RETRY, Replicas};
use crate::cluster::catalog_order::CatalogOrder;
use crate::host;
use crate::host::clock::monotonic_ms;

/// The cause that a shortfall names for such a region.
pub(super) const AMNESIA: &str =
    "its data directory is new or outdated, and it has not caught up with every member yet";

impl Replicas {
    /// Returns true if this region may lack writes that it has acknowledged.
    pub fn has_amnesia(&self) -> bool {
        self.amnesia.load(Ordering::Acquire)
    }

    /// Tells whether the directory began with all writes of this region's earlier incarnations.
    ///
    /// A peer that was silent at the start may show otherwise later, by sending more of them.
    pub fn own_writes(&self) -> OwnWrites {
        let is_earlier = |stream: &ReplicaId| {
            stream.region == self.own.region && *stream != self.own && !stream.is_agreed()
        };
        let view = self.views.load();
        let mut earlier = view.vector().iter().filter(|(stream, _)| is_earlier(stream));
        let has_grown = earlier.any(|(stream, seq)| seq > self.started_with.get(&stream));
        if self.has_amnesia() || has_grown { OwnWrites::Lost } else { OwnWrites::Kept }
    }

    /// Begins the amnesia of a running region. [`Self::recover`] ends it.
    pub(crate) async fn begin_amnesia(&self, disk: Arc<dyn Disk>) {
        self.amnesia.store(true, Ordering::Release);
        if let Ok(Err(error)) = host::blocking(move || Amnesia::mark(&*disk)).await {
            tracing::warn!(
                error = with_causes(&error),
                "cannot mark the data directory as outdated; after a restart it counts for quorums at once"
            );
        }
    }

    /// Ends the amnesia as soon as that is safe. An added region joins first.
    pub(crate) async fn recover(self: Arc<Self>, disk: Arc<dyn Disk>, catalog_order: CatalogOrder) {
        self.catch_up(&VersionVector::new()).await;
        while self.membership.members().is_joining(self.own.region) {
            self.join(&catalog_order).await;
            let applied = self.views.load().vector().clone();
            self.catch_up(&applied.iter().filter(|(stream, _)| stream.is_agreed()).collect()).await;
        }
        self.amnesia.store(false, Ordering::Release);
        let cleared = host::blocking(move || Amnesia::clear(&*disk)).await;
        if let Ok(Err(error)) = cleared {
            tracing::warn!(
                error = with_causes(&error),
                "cannot record that the region has caught up; after a restart it must sync with every \
                 member again"
            );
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

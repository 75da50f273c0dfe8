//! A region takes no writes once it has begun too many incarnations during one outage.
//!
//! [`exceeds_outage_limit`] has the rule. Each check reads the present view, because a state transfer may bring the
//! region's earlier incarnations just before a write.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use tombolo_causality::ReplicaId;
use tombolo_replication::incarnation::exceeds_outage_limit;
use tombolo_storage::View;

#[derive(Debug)]
pub(crate) struct OutageLimit {
    own: ReplicaId,
    views: Arc<ArcSwap<View>>,
    unreachable_peers: AtomicUsize,
}

impl OutageLimit {
    /// Counts all `peers` as unreachable at first. Otherwise each start could write before it notices the outage.
    pub(crate) fn new(own: ReplicaId, views: &Arc<ArcSwap<View>>, peers: usize) -> Self {
        Self { own, views: Arc::clone(views), unreachable_peers: peers.into() }
    }

    pub(crate) fn set_unreachable_peers(&self, count: usize) {
        self.unreachable_peers.store(count, Ordering::Relaxed);
    }

    pub(super) fn is_exceeded(&self) -> bool {
        if self.unreachable_peers.load(Ordering::Relaxed) == 0 {
            return false;
        }
        let view = self.views.load();
        exceeds_outage_limit(self.own, view.vector(), view.catalog().horizon())
    }
}

//! A process knows the spaces from the catalog of `default`, and keeps that knowledge while its role changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::space::{CopyReport, SpaceId, Spaces};
use tombolo_settings::PeerAddress;

use crate::host::watch;

/// The list of spaces, and the reports on this region's copies. Cloning shares it.
#[derive(Clone, Debug, Default)]
pub struct SpacesStatus(watch::Sender<Arc<KnownSpaces>>);

/// One state of [`SpacesStatus`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnownSpaces {
    /// The list, once `default` has started and has its catalog.
    pub list: Option<Arc<Spaces>>,
    /// The replication addresses of the cluster's members.
    pub addresses: BTreeMap<RegionId, PeerAddress>,
    /// The reports of this process.
    pub own: BTreeMap<SpaceId, CopyReport>,
    /// The reports of the region's other live nodes, by their names.
    pub of_nodes: BTreeMap<String, Vec<CopyReport>>,
}

impl KnownSpaces {
    /// Returns true if the cluster has a space beside `default`.
    pub(crate) fn has_spaces(&self) -> bool {
        self.list.as_ref().is_some_and(|list| list.live().next().is_some())
    }
}

impl SpacesStatus {
    /// Returns the current state.
    pub fn get(&self) -> Arc<KnownSpaces> {
        Arc::clone(&self.0.borrow())
    }

    /// Waits for another state than `seen`.
    pub async fn after(&self, seen: &Arc<KnownSpaces>) -> Arc<KnownSpaces> {
        // The sender lives as long as `self`.
        self.0.subscribe().wait_for(|known| !Arc::ptr_eq(known, seen)).await.ok();
        self.get()
    }

    /// Changes the state. Waiters wake only if it differs.
    pub fn update(&self, change: impl FnOnce(&mut KnownSpaces)) {
        self.0.send_if_modified(|known| {
            let mut next = KnownSpaces::clone(known);
            change(&mut next);
            let differs = next != **known;
            if differs {
                *known = Arc::new(next);
            }
            differs
        });
    }
}

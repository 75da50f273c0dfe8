//! A home counts a follower only if that cannot have answered a later home. This is the fence.
//!
//! A follower shows the fences that it has in its reports. A new incarnation may have forgotten some, so it is
//! *vetted* first: the home confirms its own catalog with a majority. An `async` reign needs no vetting,
//! because no takeover voids its writes.
//!
//! Hearing from every member cannot replace vetting, because a witness may hold the only record of a failover.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::Reign;
use tombolo_storage::View;

use super::{RETRY, Replicas};
use crate::cluster::catalog_order::CatalogOrder;
use crate::error::Shortfall;

/// The pause between two looks for new incarnations.
const VET_INTERVAL: Duration = Duration::from_millis(100);

const UNVETTED: &str = "it has restarted, and no majority has confirmed the home since";

impl Replicas {
    /// Returns the members that confirm the `changes` of a home in `reign`.
    pub fn followers(&self, view: &View, reign: &Reign, changes: &VersionVector) -> Vec<RegionId> {
        let mut followers = self.holders(view, changes);
        followers.retain(|region| reign.is_async() || self.is_vetted(view, *region));
        followers
    }

    /// Explains why fewer than `needed` members confirm the `changes` of a home in `reign`.
    pub fn lack_of_followers(
        &self,
        needed: usize,
        reign: &Reign,
        changes: &VersionVector,
    ) -> Shortfall {
        let view = self.views.load();
        let mut shortfall = self.shortfall(needed, self.followers(&view, reign, changes));
        for (region, cause) in &mut shortfall.causes {
            if !reign.is_async() && self.is_usable(*region) && !self.is_vetted(&view, *region) {
                UNVETTED.clone_into(cause);
            }
        }
        shortfall
    }

    /// Returns the last sequence of this replica that `copies` members confirm.
    pub(crate) fn committed_seq(&self, view: &View, copies: usize) -> u64 {
        let applied = view.vector();
        let held = |region: RegionId| {
            let Some(link) = self.links.get(&region) else {
                return (region == self.own.region).then(|| applied.get(&self.own));
            };
            let known = &link.progress().known;
            let counts = known.is_vetted(applied) && !known.has_later_catalog(applied);
            counts.then(|| known.acknowledged_of(&self.own))
        };
        let members = self.membership.members_in(view.catalog());
        let mut held: Vec<_> = members.members().iter().filter_map(|it| held(it.region)).collect();
        held.sort_unstable();
        held.into_iter().nth_back(copies.saturating_sub(1)).unwrap_or(0)
    }

    pub(crate) fn is_vetted(&self, view: &View, region: RegionId) -> bool {
        self.links.get(&region).is_none_or(|link| link.progress().known.is_vetted(view.vector()))
    }

    /// Vets the peers' new incarnations, for as long as the region runs.
    pub(crate) async fn vet_followers(self: Arc<Self>, catalog_order: CatalogOrder) {
        loop {
            let links = self.links.all();
            if links.iter().all(|link| self.is_vetted(&self.views.load(), link.peer)) {
                sleep(VET_INTERVAL).await;
                continue;
            }
            let known = links.iter().map(|link| link.progress().known.incarnations().collect());
            let known: Vec<_> = known.collect();
            if catalog_order.read_index(catalog_order.wait).await.is_ok() {
                for (link, incarnations) in links.iter().zip(known) {
                    link.record_vetted(incarnations, self.views.load().vector());
                }
            }
            sleep(RETRY).await;
        }
    }
}

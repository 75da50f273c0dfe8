//! Regions that start together wait a little for each other, before a takeover voids a write.
//!
//! Say that all regions are put back to snapshots, and the home's is the latest. Nothing tells the followers that they
//! lack acknowledged writes. If they took over before the home has booted, their cut would void those.
//!
//! A takeover cannot ignore the followers that have just started, or no table would fail over by itself after a power
//! cut. Nor can it keep the home's unshipped writes, or a retried write would count twice after a plain crash.
//!
//! So a region *awaits* each peer from its start, until it has applied what that peer had, or the time is over. Merely
//! hearing the peer is not enough, because the cut would then fall just as its writes arrive. The region's probe
//! replies name those peers. A cut waits while every region that has answered awaits the same absent member. One region
//! that kept running, or that has caught up with that member, ends the wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tombolo_causality::{CollectFew as _, RegionId, VersionVector};

use super::{RETRY, Replicas};

/// The time for which a region awaits its peers after its start.
const AWAITED_FOR: Duration = Duration::from_secs(15);

/// The header of a probe reply that names one awaited peer.
const AWAITS: &str = "awaits";

impl Replicas {
    /// Returns the peers that this region still awaits.
    pub(crate) fn awaited(&self) -> BTreeSet<RegionId> {
        self.awaited.lock().clone()
    }

    /// Ends the wait for each peer as soon as that is due.
    pub(crate) async fn await_peers(self: Arc<Self>) {
        let caught_up = async {
            let mut goals = BTreeMap::new();
            while self.drop_caught_up(&mut goals) {
                sleep(RETRY).await;
            }
        };
        if timeout(AWAITED_FOR, caught_up).await.is_err() {
            self.awaited.lock().clear();
        }
    }

    /// Stops awaiting the peers whose first reported vectors, the `goals`, are applied. Returns true if any is left.
    fn drop_caught_up(&self, goals: &mut BTreeMap<RegionId, VersionVector>) -> bool {
        let mut awaited = self.awaited();
        awaited.retain(|peer| {
            let Some(link) = self.links.get(peer) else { return false };
            let known = &link.progress().known;
            if known.replica().is_none() {
                return true;
            }
            let goal = goals.entry(*peer).or_insert_with(|| known.direct().clone());
            !self.views.load().vector().descends(goal)
        });
        let is_any_left = !awaited.is_empty();
        *self.awaited.lock() = awaited;
        is_any_left
    }

    pub(super) fn awaited_headers(&self) -> impl Iterator<Item = (String, String)> {
        self.awaited().into_iter().map(|peer| (AWAITS.to_owned(), peer.to_string()))
    }
}

/// Returns the peers that the sender of a probe reply with `headers` awaits.
pub(super) fn awaited_in(headers: &[(String, String)]) -> BTreeSet<RegionId> {
    let named = headers.iter().filter(|(name, _)| name == AWAITS);
    named.filter_map(|(_, peer)| RegionId::new(peer).ok()).collect_few()
}

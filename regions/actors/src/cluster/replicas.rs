//! Quorums and homes use this module to probe other replicas and wait for their acknowledgements.
//!
//! No item state travels here. A probe names changes and the log delivers them, so causal delivery holds for
//! quorum reads too.

mod amnesia;
mod empty_start;
mod fitness;
mod followers;
mod joining;
mod probes;
mod removals;
mod restart;
mod rivals;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};
use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId, VersionVector};
use tombolo_storage::View;

pub use self::probes::{ProbeResult, RETRY};
use crate::error::LINK_PAUSED;
use crate::error::Shortfall;
use crate::host::clock::monotonic_ms;
use crate::host::watch;
use crate::peers::forwarding::Detours;
use crate::peers::links::LinkState;
use crate::peers::links::{Link, Links, RequestPath};
use crate::status::health::RegionHealth;
use crate::status::loss_status::LossStatus;
use crate::status::membership_view::MembershipView;
use crate::status::transfer_status::TransferStatus;

/// The copies that the members hold, as this region knows them.
#[derive(Debug)]
pub struct Replicas {
    pub(crate) own: ReplicaId,
    pub(crate) links: Arc<Links>,
    pub(crate) detours: Arc<Detours>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) health: Arc<RegionHealth>,
    pub(crate) losses: Arc<LossStatus>,
    pub(crate) published: watch::Receiver<u64>,
    /// The peers that it [awaits](restart) since its start.
    pub(crate) awaited: Mutex<BTreeSet<RegionId>>,
    /// The last time that a region with amnesia was copying a peer's state, in monotonic ms.
    pub(crate) copied_ms: AtomicU64,
    /// The epoch of the last list of members whose removals this region has [caught up with](Self::follow_removals).
    pub(crate) caught_up_epoch: AtomicU64,
    /// The start of the region, in monotonic ms.
    pub(crate) started_ms: u64,
    pub(crate) silence_ms_max: u64,
}

impl Replicas {
    /// Runs the closure after each new view and acknowledgement, until it returns a value or `deadline`
    /// passes. If it must wait, this region's changes leave for the peers at once.
    pub async fn until<T>(
        &self,
        deadline: Instant,
        mut find: impl FnMut(&View) -> Option<T>,
    ) -> Option<T> {
        let mut published = self.published.clone();
        let mut acknowledged = self.links.watch_acknowledged();
        let mut is_waiting = false;
        let found = async {
            loop {
                published.mark_seen();
                acknowledged.mark_seen();
                if let Some(found) = find(&self.views.load()) {
                    return Some(found);
                }
                if !core::mem::replace(&mut is_waiting, true) {
                    self.links.hurry();
                }
                tokio::select! {
                    biased;
                    changed = published.changed() => changed.ok()?,
                    changed = acknowledged.changed() => changed.ok()?,
                }
            }
        };
        timeout_at(deadline, found).await.ok().flatten()
    }

    /// Waits until this region has applied `changes`. Returns false on timeout.
    pub async fn wait_until_applied(&self, changes: &VersionVector, deadline: Instant) -> bool {
        self.until(deadline, |view| view.vector().descends(changes).then_some(())).await.is_some()
    }

    /// Waits until every member holds all that any member holds now.
    pub(crate) async fn synchronize(&self, deadline: Instant) -> Result<(), Shortfall> {
        self.spread(|members| members, deadline).await
    }

    /// Waits until a `share` of the members hold all that as many hold between them now. It begins again if the list
    /// of members changes.
    pub(crate) async fn spread(
        &self,
        share: impl Fn(usize) -> usize,
        deadline: Instant,
    ) -> Result<(), Shortfall> {
        let mut lists = self.membership.watch();
        loop {
            lists.mark_seen();
            let members = share(self.membership.members().members().len());
            tokio::select! {
                biased;
                Ok(()) = lists.changed() => {}
                held = self.spread_to(members, deadline) => return held,
            }
        }
    }

    async fn spread_to(&self, members: usize, deadline: Instant) -> Result<(), Shortfall> {
        self.read_quorum(None, members, deadline, deadline).await?;
        let applied = self.views.load().vector().clone();
        let is_everywhere =
            |view: &View| (self.holders(view, &applied).len() >= members).then_some(());
        let held = self.until(deadline, is_everywhere).await;
        held.ok_or_else(|| self.shortfall(members, self.holders(&self.views.load(), &applied)))
    }

    /// Returns the members that hold `changes`, which this region has applied.
    ///
    /// A peer with a later catalog than `view` may have answered a new home before it got the changes, so it
    /// does not count until this region has that catalog too.
    pub fn holders(&self, view: &View, changes: &VersionVector) -> Vec<RegionId> {
        let holds = |region: &RegionId| {
            let Some(link) = self.links.get(region) else { return *region == self.own.region };
            let known = &link.progress().known;
            changes.iter().all(|(replica, seq)| known.contains(&Dot::new(replica, seq)))
                && !known.has_later_catalog(view.vector())
        };
        let members = self.membership.members_in(view.catalog());
        members.members().iter().map(|member| member.region).filter(holds).collect()
    }

    /// Returns the link to `region`, if that is a peer that counts. A joining region does not.
    fn counted_link(&self, region: RegionId) -> Option<Arc<Link>> {
        self.links.get(&region).filter(|_| !self.membership.members().is_joining(region))
    }

    /// Returns the time since `region` was last active, or `u64::MAX` if it does not count.
    pub(crate) fn silence_ms(&self, region: RegionId) -> u64 {
        if region == self.own.region {
            return 0;
        }
        self.counted_link(region).map_or(u64::MAX, |link| {
            monotonic_ms().saturating_sub(link.health().last_heard_ms.unwrap_or(self.started_ms))
        })
    }

    pub(crate) fn is_silent(&self, region: RegionId) -> bool {
        self.silence_ms(region) > self.silence_ms_max
    }

    /// Returns true if `region` is this one, or counts, is connected and is not silent.
    pub(crate) fn is_usable(&self, region: RegionId) -> bool {
        let link = self.counted_link(region);
        link.map_or(region == self.own.region, |link| link.is_usable(self.silence_ms_max))
    }

    /// Explains why only `received` have answered.
    pub(crate) fn shortfall(&self, needed: usize, received: Vec<RegionId>) -> Shortfall {
        let missing = self.links.all().into_iter().filter(|link| !received.contains(&link.peer));
        let causes = missing.map(|link| (link.peer, self.cause(link.peer))).collect_few();
        Shortfall { needed, received, causes }
    }

    /// The likely reason why `peer` does not answer.
    pub fn cause(&self, peer: RegionId) -> String {
        if let Some(impairment) = self.impairment(peer) {
            return impairment.to_string();
        }
        let Some(link) = self.links.get(&peer) else { return "it is not a member".to_owned() };
        if self.membership.members().is_joining(peer) {
            return "it is joining and has not caught up".to_owned();
        }
        let status = link.status(self.views.load().vector(), self.silence_ms_max, |_, _| 0);
        if link.is_paused() {
            return LINK_PAUSED.to_owned();
        } else if status.state == LinkState::Paused {
            return format!("{LINK_PAUSED} by {peer}");
        }
        let refusing = || {
            [RequestPath::Quorum, RequestPath::Forwarding]
                .into_iter()
                .find_map(|path| link.breakers.reason(path))
        };
        status.reason.or_else(refusing).unwrap_or_else(|| "it did not answer in time".to_owned())
    }
}

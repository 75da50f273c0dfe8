//! A region's staleness bounds the age of the writes that it may lack.
//!
//! Each link measures it. A peer answers a heartbeat with its version vector. Once this region has applied
//! that vector, it has every write that the peer had acknowledged before the heartbeat was sent. Wall clocks
//! play no part.
//!
//! A table with a home concerns the home alone. A majority must also show that no other region has become the
//! home unnoticed, except for an `async` table without automatic failover: its home works alone.

use core::time::Duration;
use std::collections::BTreeMap;

use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::read_router::ReadRouter;
use tombolo_replication::{Acks, majority};
use tombolo_storage::View;

use super::Peers;
use crate::host::clock::monotonic_ms;

/// The highest staleness against the members that a read concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Staleness {
    /// The member with that staleness, or `None` if there is no other.
    pub(super) behind: Option<RegionId>,
    /// The age of the oldest write that may be missing, in ms; `u64::MAX` before the member's first answer.
    pub(super) ms: u64,
}

/// The evidence that a table's home in this region's catalog is still its home.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HomeEvidence {
    /// The members' answers to heartbeats.
    Heartbeats,
    /// The voters have confirmed the catalog since the request began.
    Confirmed,
}

impl Staleness {
    const NONE: Self = Self { behind: None, ms: 0 };
}

impl Peers<'_> {
    /// Returns a time before which this region has the writes of all members, in ms since 1970. It stands still
    /// while a member is away, and is 0 until all have answered.
    pub fn complete_until_ms(self) -> u64 {
        let now_ms = self.0.data().expiry_ms();
        let staleness_ms =
            self.against_each(&self.0.data().view()).map(|staleness| staleness.ms).max();
        now_ms.saturating_sub(staleness_ms.unwrap_or(0))
    }

    /// Returns, for each other member, the age in ms of its oldest write that may be missing here. It is `u64::MAX`
    /// before the member's first answer.
    pub fn staleness_by_member(self) -> BTreeMap<RegionId, u64> {
        let view = self.0.data().view();
        self.against_each(&view).filter_map(|it| Some((it.behind?, it.ms))).collect()
    }

    /// Returns, for each other member, a time before which this region has all its writes. It is 0 before its first answer.
    ///
    /// Joining members are included. They take writes, and this region may be too far behind to know that they count.
    pub(crate) fn heard_until_ms(self, view: &View, now_ms: u64) -> BTreeMap<RegionId, u64> {
        let members = self.0.cluster().members();
        let staleness = members.listed().iter().map(|it| self.against(it.region, view.vector()));
        staleness.filter_map(|it| Some((it.behind?, now_ms.saturating_sub(it.ms)))).collect()
    }

    /// Returns the staleness of `view`, if the request bounds it.
    pub(super) fn staleness(
        self,
        router: &ReadRouter,
        view: &View,
        evidence: HomeEvidence,
    ) -> Staleness {
        if !router.is_bounded() {
            return Staleness::NONE;
        }
        let Some((home, needs_majority)) = self.home_of(router, view) else {
            return self.against_each(view).max_by_key(|it| it.ms).unwrap_or(Staleness::NONE);
        };
        let of_home = self.against(home, view.vector());
        if !needs_majority || evidence == HomeEvidence::Confirmed {
            return of_home;
        }
        core::cmp::max_by_key(self.against_majority(view), of_home, |it| it.ms)
    }

    /// Asks the voters to confirm the table's home, if too few members have answered heartbeats in time.
    /// Witnesses count here too.
    pub(super) async fn confirm_home(self, router: &ReadRouter) -> HomeEvidence {
        let is_doubtful = {
            let view = self.0.data().view();
            self.home_of(router, &view).is_some_and(|(_, needs_majority)| needs_majority)
                && !router.allows(self.against_majority(&view).ms)
        };
        let wait = Duration::from_millis(router.until_ms().saturating_sub(monotonic_ms()));
        if is_doubtful && self.0.tables.catalog_order.read_index(wait).await.is_ok() {
            return HomeEvidence::Confirmed;
        }
        HomeEvidence::Heartbeats
    }

    /// Returns the home if the bound concerns it alone, and whether a majority must vouch for it.
    fn home_of(self, router: &ReadRouter, view: &View) -> Option<(RegionId, bool)> {
        let table = view.catalog().by_id(&router.table()?)?;
        let settings = table.shape.strategy.leader_follower()?;
        let needs_majority = settings.failover_after_ms.is_some() || settings.acks != Acks::Async;
        let home = table.sole_writer(view.vector())?;
        // This incarnation may lack writes that the one before acknowledged.
        (home.region != self.0.name() || home == self.0.replica())
            .then_some((home.region, needs_majority))
    }

    /// A member that is not vetted may have forgotten a failover, so it vouches for nothing.
    fn against_majority(self, view: &View) -> Staleness {
        let vetted = |it: Staleness| match it.behind {
            Some(peer) if !self.0.replicas.is_vetted(view, peer) => {
                Staleness { ms: u64::MAX, ..it }
            }
            _ => it,
        };
        let mut ranked: Vec<_> = self.against_each(view).map(vetted).collect();
        ranked.sort_by_key(|staleness| staleness.ms);
        ranked.get(majority(ranked.len()) - 1).copied().unwrap_or(Staleness::NONE)
    }

    /// Returns the staleness against each member that counts.
    fn against_each(self, view: &View) -> impl Iterator<Item = Staleness> {
        let regions: Vec<_> =
            self.0.cluster().members().members().iter().map(|it| it.region).collect();
        regions.into_iter().map(move |region| self.against(region, view.vector()))
    }

    fn against(self, region: RegionId, applied: &VersionVector) -> Staleness {
        if region == self.0.name() {
            return Staleness::NONE;
        }
        let ms = self.0.links.get(&region).map_or(u64::MAX, |link| {
            let mut progress = link.progress();
            progress.staleness.record_visible(applied);
            // Add one, because times are truncated to whole ms.
            progress.staleness.at(monotonic_ms()).saturating_add(1)
        });
        Staleness { behind: Some(region), ms }
    }
}

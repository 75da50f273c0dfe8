//! This module orders catalog changes and waits for the members to confirm them.
//!
//! A majority agrees on the order, so a call first waits until the Raft group exists. Only the collection horizon
//! takes another way: the first member, the sequencer, proposes it, because it needs every member anyway.

mod majority;
mod proposals;
mod protocol;

use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::time::timeout;
use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId};
use tombolo_replication::acknowledgements::PeerContact;
use tombolo_replication::{Member, MemberCommand};
use tombolo_storage::View;

pub use self::majority::NoMajority;
pub(crate) use self::proposals::Agreed;
use crate::cluster::agreement::{AgreementHandle, AgreementInput};
use crate::error::{SubmitError, Unconfirmed};
use crate::host::watch;
use crate::leader::LeaderActor;
use crate::peers::links::Links;
use crate::status::membership_status::MembershipStatus;
use crate::status::membership_view::MembershipView;

/// The regions that must confirm a call before it is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfirmationScope {
    /// Every region.
    Everywhere,
    /// This region. The call also waits for the others, but succeeds if they time out.
    AtLeastHere,
    /// Only this region.
    Here,
}

/// The reason why a call is not agreed.
#[derive(Clone, Debug)]
pub(crate) enum OrderError {
    /// Nothing was proposed, because there is no Raft group or no majority. These regions are silent or not ready.
    Unsettled(Vec<RegionId>),
    /// Nothing was proposed, because these members lack the earlier removal of the region to be added.
    RemovalPending(Vec<RegionId>),
    /// The proposal may still be agreed. This region is expected to lead, and has not answered.
    Elsewhere(RegionId),
    /// The proposal may still be agreed. These regions are silent.
    Undecided(Vec<RegionId>),
    /// The call was refused, or the region is stopping.
    Refused(SubmitError),
}

enum WaitError<T> {
    /// The wait timed out with this still missing.
    TimedOut(T),
    Stopping,
}

impl From<WaitError<Self>> for OrderError {
    fn from(waited: WaitError<Self>) -> Self {
        match waited {
            WaitError::TimedOut(error) => error,
            WaitError::Stopping => Self::Refused(SubmitError::Stopping),
        }
    }
}

/// The handle that orders and confirms catalog changes. Cloning shares it.
#[derive(Clone, Debug)]
pub struct CatalogOrder {
    pub(crate) agreement: Arc<AgreementHandle>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) membership_status: Arc<MembershipStatus>,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) links: Arc<Links>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) wait: Duration,
    pub(crate) own: ReplicaId,
}

impl CatalogOrder {
    /// Fails if this region was removed, or if the regions' settings name different first members. Such regions
    /// found no Raft group.
    pub(crate) fn check_membership(&self) -> Result<(), SubmitError> {
        if !self.membership_status.is_member() {
            return Err(SubmitError::NotAMember);
        }
        if let Some(ours) = self.membership.founding_sequencer()
            && let Some(link) =
                self.links.all().iter().find(|link| link.disagrees_on_sequencer(ours))
        {
            return Err(SubmitError::SettingsDiffer { region: link.peer });
        }
        Ok(())
    }

    /// Returns true if this region proposes the collection horizon.
    pub(crate) fn is_sequencer(&self) -> bool {
        let sequencer = self.membership.members().sequencer();
        self.check_membership().is_ok() && sequencer.is_none_or(|first| first == self.links.own())
    }

    /// Declares a region lost if `command` removes it as lost, so that the others may found a Raft group without
    /// it, and its settings no longer block calls. A region that still runs is not lost.
    pub(crate) async fn declare_loss(&self, command: &MemberCommand) -> Result<(), SubmitError> {
        if let MemberCommand::Remove { region, is_lost: true } = command
            && let Some(link) = self.links.get(region)
            && !link.is_peer_running()
        {
            link.health().sequencer = None;
            self.agreement.send(AgreementInput::DeclareLost(*region)).await?;
        }
        Ok(())
    }

    /// Waits until all members know of the earlier removal of a region that `command` adds.
    pub(crate) async fn removal_confirmed(
        &self,
        command: &MemberCommand,
    ) -> Result<(), OrderError> {
        let lacking = || {
            let removal = self.membership.members().removal_before(command)?;
            let lacking = self.membership.members().lacking(&removal, |it, dot| self.has(it, dot));
            (!lacking.is_empty()).then_some(OrderError::RemovalPending(lacking))
        };
        Ok(self.until_none(lacking, self.wait).await?)
    }

    /// Waits until this region has every change that a member holds of this region or of an ended incarnation. Those
    /// include the horizons of all earlier sequencers. Returns false if the wait times out.
    pub(crate) async fn await_earlier_horizons(&self) -> bool {
        let own = self.links.own();
        let some_may_be_missing = || {
            let view = self.views.load();
            let links = self.links.all();
            let living =
                links.iter().filter_map(|link| link.progress().known.replica()).collect_few();
            let has_no_more = |peer: &Member| {
                let link = self.links.get(&peer.region);
                link.is_some_and(|link| {
                    link.progress().known.has_no_more(own, &living, view.vector())
                })
            };
            (!self.membership.peers().iter().all(has_no_more)).then_some(())
        };
        self.until_none(some_may_be_missing, self.wait).await.is_ok()
    }

    /// Waits until the required regions hold the change `dot`.
    pub(crate) async fn confirm(
        &self,
        dot: Dot,
        scope: ConfirmationScope,
    ) -> Result<(), Unconfirmed> {
        let missing = || Some(self.missing(&dot, scope)).filter(|missing| !missing.is_empty());
        match self.until_none(missing, self.wait).await {
            Ok(()) => Ok(()),
            // The others receive it later.
            Err(WaitError::TimedOut(_))
                if scope == ConfirmationScope::AtLeastHere && self.has_applied(&dot) =>
            {
                Ok(())
            }
            Err(WaitError::TimedOut(regions)) => Err(Unconfirmed::Pending(regions)),
            Err(WaitError::Stopping) => Err(Unconfirmed::Stopping),
        }
    }

    /// Waits up to `wait` until `missing` returns `None`.
    async fn until_none<T>(
        &self,
        missing: impl Fn() -> Option<T>,
        wait: Duration,
    ) -> Result<(), WaitError<T>> {
        let mut published = self.published.clone();
        let mut acknowledged = self.links.watch_acknowledged();
        let mut status = self.agreement.status.clone();
        let none = async {
            while missing().is_some() {
                let result = tokio::select! {
                    biased;
                    result = published.changed() => result,
                    result = acknowledged.changed() => result,
                    result = status.changed() => result,
                };
                result.map_err(|_| WaitError::Stopping)?;
            }
            Ok(())
        };
        match timeout(wait, none).await {
            Ok(waited) => waited,
            Err(_) => missing().map_or(Ok(()), |still| Err(WaitError::TimedOut(still))),
        }
    }

    /// Returns the required regions that are not known to hold the change `dot`.
    pub(crate) fn missing(&self, dot: &Dot, scope: ConfirmationScope) -> Vec<RegionId> {
        let own = self.links.own();
        let members = self.membership.members();
        let is_exempt = |region| {
            let mut absent = members.joining().iter().filter(|it| !self.follows_log(it));
            scope == ConfirmationScope::Here || absent.any(|it| it.region == region)
        };
        members.lacking(dot, |region, dot| {
            (region != own && is_exempt(region)) || self.has(region, dot)
        })
    }

    /// Returns true if a joining region has its data and is reachable, so that it may serve clients.
    fn follows_log(&self, joining: &Member) -> bool {
        self.links.get(&joining.region).is_some_and(|link| {
            let contact = link.health().contact();
            contact == PeerContact::Direct
                && joining.since.is_some_and(|since| link.progress().known.contains(&since))
        })
    }

    fn has(&self, region: RegionId, dot: &Dot) -> bool {
        if region == self.links.own() {
            return self.has_applied(dot);
        }
        self.links.get(&region).is_some_and(|link| link.progress().known.contains(dot))
    }

    fn has_applied(&self, dot: &Dot) -> bool {
        self.views.load().has_applied(dot)
    }
}

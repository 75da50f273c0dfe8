//! This module orders catalog changes and waits for the members to confirm them.
//!
//! A majority agrees on the order. Until agreement has begun, the first member orders alone as the sequencer.
//! It also proposes the collection horizon, which needs every member anyway.

mod majority;
mod proposals;
mod protocol;

use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::sync::MutexGuard;
use tokio::time::timeout;
use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId};
use tombolo_protocol::calls;
use tombolo_replication::acknowledgements::PeerContact;
use tombolo_replication::{Gate, Member, MemberCommand, Prerequisite};
use tombolo_storage::View;

pub use self::majority::NoMajority;
pub(crate) use self::proposals::Agreed;
use crate::cluster::agreement::{AgreementHandle, AgreementInput};
use crate::error::{SubmitError, Unconfirmed};
use crate::host::watch;
use crate::leader::LeaderActor;
use crate::peers::links::{CatalogCall, Links};
use crate::status::membership_status::MembershipStatus;
use crate::status::membership_view::MembershipView;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallOrigin {
    /// This region, or one of its clients.
    Here,
    /// A peer that forwarded the call.
    Peer,
}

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

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SequencerLocation {
    Here,
    There(RegionId),
}

/// The reason why a call is not decided here.
#[derive(Clone, Debug)]
pub(crate) enum OrderError {
    /// This precondition is not met yet.
    Blocked(Prerequisite),
    /// Another region decides the call.
    Elsewhere(RegionId),
    /// The proposal may still be agreed. These regions are silent.
    Undecided(Vec<RegionId>),
    /// The call was refused, or the region is stopping.
    Refused(SubmitError),
}

impl SubmitError {
    /// Returns the error code for a peer that forwarded the call.
    pub(crate) fn code_for_peer(&self) -> &'static str {
        match self {
            Self::Refused(refusal) => calls::refusal_code(refusal),
            Self::SettingsDiffer { .. } => calls::SETTINGS_DIFFER,
            _ => calls::UNAVAILABLE,
        }
    }

    /// Decodes the sequencer's error code. Returns `None` if the code leaves the outcome unknown.
    pub(crate) fn from_peer_code(sequencer: RegionId, code: &str) -> Option<Self> {
        if code == calls::SETTINGS_DIFFER {
            return Some(Self::SettingsDiffer { region: sequencer });
        }
        calls::refusal_from_code(code).map(Self::Refused)
    }
}

enum WaitError<T> {
    /// The wait timed out with this still missing.
    TimedOut(T),
    Stopping,
}

impl From<WaitError<Prerequisite>> for OrderError {
    fn from(waited: WaitError<Prerequisite>) -> Self {
        match waited {
            WaitError::TimedOut(before) => Self::Blocked(before),
            WaitError::Stopping => Self::Refused(SubmitError::Stopping),
        }
    }
}

/// The handle that orders and confirms catalog changes. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct CatalogOrder {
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
    /// Returns the sequencer according to the current view.
    ///
    /// Fails if this region was removed, or if the settings name two sequencers: two tables of one name would
    /// hide each other's items.
    pub(crate) fn sequencer(&self) -> Result<SequencerLocation, SubmitError> {
        if !self.membership_status.is_member() {
            return Err(SubmitError::NotAMember);
        }
        if let Some(ours) = self.membership.founding_sequencer()
            && let Some(link) =
                self.links.all().iter().find(|link| link.disagrees_on_sequencer(ours))
        {
            return Err(SubmitError::SettingsDiffer { region: link.peer });
        }
        Ok(match self.membership.members().sequencer() {
            Some(region) if region != self.links.own() => SequencerLocation::There(region),
            _ => SequencerLocation::Here,
        })
    }

    fn check_is_sequencer(&self) -> Result<(), OrderError> {
        match self.sequencer() {
            Ok(SequencerLocation::Here) => Ok(()),
            Ok(SequencerLocation::There(region)) => Err(OrderError::Elsewhere(region)),
            Err(error) => Err(OrderError::Refused(error)),
        }
    }

    /// Declares a region lost if `command` removes it as lost, so that its settings no longer block calls. A
    /// region that is still connected is not lost, and its settings count.
    pub(crate) async fn declare_loss(&self, command: &MemberCommand) -> Result<(), SubmitError> {
        if let MemberCommand::Remove { region, is_lost: true } = command
            && let Some(link) = self.links.get(region)
            && !link.health().is_connected()
        {
            link.health().sequencer = None;
            self.agreement.send(AgreementInput::DeclareLost(*region)).await?;
        }
        Ok(())
    }

    /// Waits until this region may decide as the sequencer. The guard keeps agreement from beginning. Returns
    /// `None` if it has begun.
    pub(crate) async fn lock_sequencer(
        &self,
        command: Option<&MemberCommand>,
        caller: CallOrigin,
    ) -> Result<Option<MutexGuard<'_, ()>>, OrderError> {
        if self.has_begun() {
            return Ok(None);
        }
        self.wait_until_ready(command, caller).await?;
        // Members of this release may have begun agreement without this directory. Wait for their reports.
        let unheard = || {
            let status = self.agreement.status();
            let is_known = status.has_heard_all || !self.lacking(Gate::WITH_AGREEMENT).is_empty();
            (!is_known && !self.has_begun())
                .then(|| Prerequisite::CatalogConfirmed(status.silent.clone()))
        };
        self.until_none(unheard, self.wait / 2).await?;
        let guard = timeout(self.wait, self.agreement.sequencer_lock.lock()).await;
        let guard = guard.map_err(|_| OrderError::Refused(SubmitError::Overloaded))?;
        Ok(Some(guard).filter(|_| !self.has_begun()))
    }

    /// Waits until all members know of the earlier removal of a region that `command` adds.
    pub(crate) async fn removal_confirmed(
        &self,
        command: &MemberCommand,
    ) -> Result<(), OrderError> {
        let lacking = || {
            let removal = self.membership.members().removal_before(command)?;
            let lacking = self.membership.members().lacking(&removal, |it, dot| self.has(it, dot));
            (!lacking.is_empty()).then_some(Prerequisite::RemovalAgreed(lacking))
        };
        Ok(self.until_none(lacking, self.wait).await?)
    }

    /// Forwards a call to the sequencer. Returns false if it cannot be queued.
    pub(crate) async fn forward(&self, sequencer: RegionId, call: CatalogCall) -> bool {
        let link = self.links.get(&sequencer);
        let Some(replication) = link.as_ref().and_then(|link| link.replication()) else {
            return false;
        };
        replication.send_call(call).await
    }

    /// Waits until a call may be decided here. `command` is set for a membership call.
    ///
    /// An incarnation that has ordered nothing yet must first have every change that past incarnations of any
    /// region ordered, so that it contradicts none. A forwarded call waits half as long, so that the peer
    /// gets the reason before its own timeout.
    pub(crate) async fn wait_until_ready(
        &self,
        command: Option<&MemberCommand>,
        caller: CallOrigin,
    ) -> Result<(), OrderError> {
        self.check_is_sequencer()?;
        let own = self.links.own();
        if let Some(MemberCommand::Remove { region, is_lost: true }) = command
            && let Some(link) = self.links.get(region)
        {
            link.progress().known.declare_lost();
        }
        let before = || {
            let view = self.views.load();
            let current =
                self.links.all().iter().filter_map(|l| l.progress().known.replica()).collect_few();
            let has_no_more = |peer: RegionId| {
                self.links.get(&peer).is_some_and(|link| {
                    let health = link.health();
                    // A peer may have an inbound connection although it cannot be dialled.
                    let is_connected = health.is_connected();
                    let contact = if is_connected { PeerContact::Direct } else { health.contact() };
                    drop(health);
                    link.progress().known.has_no_more(contact, (own, &current), view.vector())
                })
            };
            let has_no_more = (!view.catalog().is_sequenced_by(self.own)).then_some(has_no_more);
            let members = self.membership.members();
            members.prerequisite(own, command, has_no_more, |region, dot| self.has(region, dot))
        };
        let wait = if caller == CallOrigin::Peer { self.wait / 2 } else { self.wait };
        self.until_none(before, wait).await?;
        // The sequencer may have changed during the wait.
        self.check_is_sequencer()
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

#[cfg(test)]
mod tests {
    use tombolo_replication::leader::WriteRefusal;

    use super::*;

    #[test]
    fn peer_codes_carry_only_definite_refusals() {
        let [own, sequencer] = ["b", "a"].map(|name| RegionId::new(name).unwrap());
        let result =
            |error: SubmitError| SubmitError::from_peer_code(sequencer, error.code_for_peer());
        let differ = result(SubmitError::SettingsDiffer { region: own });
        assert!(
            matches!(differ, Some(SubmitError::SettingsDiffer { region }) if region == sequencer)
        );
        let refused = result(SubmitError::Refused(WriteRefusal::NoSuchTable));
        assert!(matches!(refused, Some(SubmitError::Refused(WriteRefusal::NoSuchTable))));
        assert!(result(SubmitError::Stopping).is_none());
    }
}

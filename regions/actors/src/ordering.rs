//! This module orders catalog changes and waits for the members to confirm them.
//!
//! A majority agrees on the order. Until agreement has begun, the first member orders alone as the sequencer.
//! It also proposes the collection horizon, which needs every member anyway.

mod majority;
mod proposing;

use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::sync::MutexGuard;
use tokio::time::timeout;
use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_protocol::calls;
use tombolo_replication::acknowledgements::Contact;
use tombolo_replication::{Before, MemberCommand};
use tombolo_storage::View;

pub use self::majority::NoMajority;
pub(crate) use self::proposing::Agreed;
use crate::agreement::{Agreement, Input};
use crate::error::{SubmitError, Unconfirmed};
use crate::leader::Leader;
use crate::links::{Links, Question};
use crate::roster::Roster;
use crate::standing::Standing;
use crate::watch;

/// The origin of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    /// This region, or one of its clients.
    Here,
    /// A peer that forwarded the call.
    Peer,
}

/// The regions that must confirm a call before it is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Every region.
    Everywhere,
    /// This region. The call also waits for the others, but succeeds if they time out.
    AtLeastHere,
    /// Only this region.
    Here,
}

/// The location of the sequencer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Orderer {
    /// This region.
    Here,
    /// A peer.
    There(RegionId),
}

/// The reason why a call is not decided here.
#[derive(Clone, Debug)]
pub(crate) enum Unready {
    /// This precondition is not met yet.
    Before(Before),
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
            Self::Refused(refusal) => calls::code_of(refusal),
            Self::SettingsDiffer { .. } => calls::SETTINGS_DIFFER,
            _ => calls::UNAVAILABLE,
        }
    }

    /// Decodes the sequencer's error code. Returns `None` if the code leaves the outcome unknown.
    pub(crate) fn told_by(orderer: RegionId, code: &str) -> Option<Self> {
        if code == calls::SETTINGS_DIFFER {
            return Some(Self::SettingsDiffer { region: orderer });
        }
        calls::refusal_of(code).map(Self::Refused)
    }
}

/// The reason why a wait failed.
enum Waited<T> {
    /// The wait timed out with this still missing.
    Still(T),
    Stopping,
}

impl From<Waited<Before>> for Unready {
    fn from(waited: Waited<Before>) -> Self {
        match waited {
            Waited::Still(before) => Self::Before(before),
            Waited::Stopping => Self::Refused(SubmitError::Stopping),
        }
    }
}

/// The handle that orders and confirms catalog changes. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct Ordering {
    pub(crate) agreement: Arc<Agreement>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) standing: Arc<Standing>,
    pub(crate) leader: Addr<Leader>,
    pub(crate) links: Arc<Links>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) wait: Duration,
    pub(crate) own: ReplicaId,
}

impl Ordering {
    /// Returns the sequencer according to the current view.
    ///
    /// Fails if this region was removed, or if the settings name two sequencers: two tables of one name would
    /// hide each other's items.
    pub(crate) fn orderer(&self) -> Result<Orderer, SubmitError> {
        if !self.standing.is_member() {
            return Err(SubmitError::NotAMember);
        }
        if let Some(ours) = self.roster.founding_orderer()
            && let Some(link) = self.links.all().iter().find(|link| link.disagrees(ours))
        {
            return Err(SubmitError::SettingsDiffer { region: link.peer });
        }
        Ok(match self.roster.members().orderer() {
            Some(region) if region != self.links.own() => Orderer::There(region),
            _ => Orderer::Here,
        })
    }

    /// Checks that this region is the sequencer.
    fn is_here(&self) -> Result<(), Unready> {
        match self.orderer() {
            Ok(Orderer::Here) => Ok(()),
            Ok(Orderer::There(region)) => Err(Unready::Elsewhere(region)),
            Err(error) => Err(Unready::Refused(error)),
        }
    }

    /// Declares a region lost if `command` removes it as lost, so that its settings no longer block calls. A
    /// region that is still connected is not lost, and its settings count.
    pub(crate) async fn heeds_loss(&self, command: &MemberCommand) -> Result<(), SubmitError> {
        if let MemberCommand::Remove { region, is_lost: true } = command
            && let Some(link) = self.links.get(region)
            && !link.facts().is_connected()
        {
            link.facts().orderer = None;
            self.agreement.send(Input::DeclareLost(*region)).await?;
        }
        Ok(())
    }

    /// Waits until this region may decide as the sequencer. The guard keeps agreement from beginning. Returns
    /// `None` if it has begun.
    pub(crate) async fn sequence(
        &self,
        command: Option<&MemberCommand>,
        caller: Caller,
    ) -> Result<Option<MutexGuard<'_, ()>>, Unready> {
        if self.has_begun() {
            return Ok(None);
        }
        self.ready(command, caller).await?;
        // Members of this release may have begun agreement without this directory. Wait for their reports.
        let unheard = || {
            let status = self.agreement.status();
            let is_known = status.has_heard_all || !self.earlier_releases().is_empty();
            (!is_known && !self.has_begun()).then(|| Before::Settled(status.silent.clone()))
        };
        self.until_none(unheard, self.wait / 2).await?;
        let guard = timeout(self.wait, self.agreement.sequencing.lock()).await;
        let guard = guard.map_err(|_| Unready::Refused(SubmitError::Overloaded))?;
        Ok(Some(guard).filter(|_| !self.has_begun()))
    }

    /// Waits until all members know of the earlier removal of a region that `command` adds.
    pub(crate) async fn removal_confirmed(&self, command: &MemberCommand) -> Result<(), Unready> {
        let lacking = || {
            let removal = self.roster.members().removal_before(command)?;
            let lacking = self.missing(&removal, Reach::Everywhere);
            (!lacking.is_empty()).then_some(Before::RemovalAgreed(lacking))
        };
        Ok(self.until_none(lacking, self.wait).await?)
    }

    /// Forwards a call to the sequencer. Returns false if it cannot be queued.
    pub(crate) async fn ask(&self, orderer: RegionId, question: Question) -> bool {
        let link = self.links.get(&orderer);
        let Some(way) = link.as_ref().and_then(|link| link.replication()) else { return false };
        way.ask(question).await
    }

    /// Waits until a call may be decided here. `command` is set for a membership call.
    ///
    /// An incarnation that has ordered nothing yet must first have every change that past incarnations of any
    /// region ordered, so that it contradicts none. A forwarded call waits half as long, so that the peer
    /// gets the reason before its own timeout.
    pub(crate) async fn ready(
        &self,
        command: Option<&MemberCommand>,
        caller: Caller,
    ) -> Result<(), Unready> {
        self.is_here()?;
        let own = self.links.own();
        if let Some(MemberCommand::Remove { region, is_lost: true }) = command
            && let Some(link) = self.links.get(region)
        {
            link.facts().known.is_given_up();
        }
        let before = || {
            let view = self.views.load();
            let living =
                self.links.all().iter().filter_map(|l| l.facts().known.replica()).collect();
            let has_no_more = |peer: RegionId| {
                self.links.get(&peer).is_some_and(|link| {
                    let facts = link.facts();
                    // A peer may have an inbound connection although it cannot be dialled.
                    let is_heard = facts.is_connected();
                    let contact = if is_heard { Contact::Direct } else { facts.contact() };
                    facts.known.has_no_more(contact, (own, &living), view.vector())
                })
            };
            let has_no_more = (!view.catalog().is_ordered_by(self.own)).then_some(has_no_more);
            let members = self.roster.members();
            members.before(own, command, has_no_more, |region, dot| self.has(region, dot))
        };
        let wait = if caller == Caller::Peer { self.wait / 2 } else { self.wait };
        self.until_none(before, wait).await?;
        // The sequencer may have changed during the wait.
        self.is_here()
    }

    /// Waits until the required regions hold the change `dot`.
    pub(crate) async fn confirm(&self, dot: Dot, reach: Reach) -> Result<(), Unconfirmed> {
        let missing = || Some(self.missing(&dot, reach)).filter(|missing| !missing.is_empty());
        match self.until_none(missing, self.wait).await {
            Ok(()) => Ok(()),
            // The others receive it later.
            Err(Waited::Still(_)) if reach == Reach::AtLeastHere && self.shows(&dot) => Ok(()),
            Err(Waited::Still(regions)) => Err(Unconfirmed::Pending(regions)),
            Err(Waited::Stopping) => Err(Unconfirmed::Stopping),
        }
    }

    /// Waits up to `wait` until `missing` returns `None`.
    async fn until_none<T>(
        &self,
        missing: impl Fn() -> Option<T>,
        wait: Duration,
    ) -> Result<(), Waited<T>> {
        let mut published = self.published.clone();
        let mut acknowledged = self.links.watch_acknowledged();
        let mut status = self.agreement.status.clone();
        let none = async {
            while missing().is_some() {
                let told = tokio::select! {
                    biased;
                    told = published.changed() => told,
                    told = acknowledged.changed() => told,
                    told = status.changed() => told,
                };
                told.map_err(|_| Waited::Stopping)?;
            }
            Ok(())
        };
        match timeout(wait, none).await {
            Ok(waited) => waited,
            Err(_) => missing().map_or(Ok(()), |still| Err(Waited::Still(still))),
        }
    }

    /// Returns the required regions that are not known to hold the change `dot`.
    pub(crate) fn missing(&self, dot: &Dot, reach: Reach) -> Vec<RegionId> {
        let own = self.links.own();
        let has =
            |region, dot: &Dot| (reach == Reach::Here && region != own) || self.has(region, dot);
        self.roster.members().lacking(dot, has)
    }

    fn has(&self, region: RegionId, dot: &Dot) -> bool {
        if region == self.links.own() {
            return self.shows(dot);
        }
        self.links.get(&region).is_some_and(|link| link.facts().known.contains(dot))
    }

    fn shows(&self, dot: &Dot) -> bool {
        self.views.load().shows(dot)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_replication::leader::Refusal;

    use super::*;

    #[test]
    fn a_peer_is_told_why_nothing_was_ordered_and_not_what_it_cannot_know() {
        let [own, orderer] = ["b", "a"].map(|name| RegionId::new(name).unwrap());
        let told = |error: SubmitError| SubmitError::told_by(orderer, error.code_for_peer());
        let differ = told(SubmitError::SettingsDiffer { region: own });
        assert!(
            matches!(differ, Some(SubmitError::SettingsDiffer { region }) if region == orderer)
        );
        let refused = told(SubmitError::Refused(Refusal::NoSuchTable));
        assert!(matches!(refused, Some(SubmitError::Refused(Refusal::NoSuchTable))));
        assert!(told(SubmitError::Stopping).is_none());
    }
}

//! The order of catalog changes, and their confirmation by all members.
//!
//! A majority agrees on the order. Until agreement has begun, the first member orders alone as the
//! sequencer. It also proposes the collection horizon, which needs every member anyway.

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

/// Who waits for what is decided here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    /// This region, or a client of it.
    Here,
    /// A region that does not order.
    Peer,
}

/// Where a call must be known to have arrived before it is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// In every region.
    Everywhere,
    /// In this region, and in every other that confirms it in time.
    AtLeastHere,
    /// In this region.
    Here,
}

/// The region that orders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Orderer {
    /// This one.
    Here,
    /// That one.
    There(RegionId),
}

/// Why nothing can be decided here, or not yet.
#[derive(Clone, Debug)]
pub(crate) enum Unready {
    /// This is waited for first.
    Before(Before),
    /// That region decides it.
    Elsewhere(RegionId),
    /// It is proposed and may still be agreed. These regions are not heard.
    Undecided(Vec<RegionId>),
    /// Nothing can be ordered, or the region is stopping.
    Refused(SubmitError),
}

impl SubmitError {
    /// By which code a peer is told of it that has passed a call on.
    pub(crate) fn code_for_peer(&self) -> &'static str {
        match self {
            Self::Refused(refusal) => calls::code_of(refusal),
            Self::SettingsDiffer { .. } => calls::SETTINGS_DIFFER,
            _ => calls::UNAVAILABLE,
        }
    }

    /// What `orderer` has refused a call for by this code; nothing where it says only that nothing is known to be
    /// decided.
    pub(crate) fn told_by(orderer: RegionId, code: &str) -> Option<Self> {
        if code == calls::SETTINGS_DIFFER {
            return Some(Self::SettingsDiffer { region: orderer });
        }
        calls::refusal_of(code).map(Self::Refused)
    }
}

/// Why a wait has ended in vain.
enum Waited<T> {
    /// The time is up, and this is still missing.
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

/// See the module. Cloning shares it.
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
    /// Who orders, as far as this region shows it.
    ///
    /// Nobody does for a region that no longer takes part, nor while two regions would by their settings: two
    /// tables of one name would hide each other's items.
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

    /// Whether it is this region that orders.
    fn is_here(&self) -> Result<(), Unready> {
        match self.orderer() {
            Ok(Orderer::Here) => Ok(()),
            Ok(Orderer::There(region)) => Err(Unready::Elsewhere(region)),
            Err(error) => Err(Unready::Refused(error)),
        }
    }

    /// An operator says that `command` removes a region that is lost for good: that its settings may have been
    /// wrong hinders nobody any more. One that is still connected is not lost, and its settings count.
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

    /// Waits until the sequencer may decide here, and keeps agreement from beginning while the guard
    /// lives. Nothing if agreement has begun.
    pub(crate) async fn sequence(
        &self,
        command: Option<&MemberCommand>,
        caller: Caller,
    ) -> Result<Option<MutexGuard<'_, ()>>, Unready> {
        if self.has_begun() {
            return Ok(None);
        }
        self.ready(command, caller).await?;
        // Members of this release may have begun without this directory. Their reports tell.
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

    /// Passes a question on to `orderer`; false where that cannot be.
    pub(crate) async fn ask(&self, orderer: RegionId, question: Question) -> bool {
        let link = self.links.get(&orderer);
        let Some(way) = link.as_ref().and_then(|link| link.replication()) else { return false };
        way.ask(question).await
    }

    /// Waits until a call may be decided here: one on members, where there is a `command`. Who has
    /// ordered nothing in this life must first have all that was ordered in lives that are over, its own
    /// and others', since what it orders now must not be ordered otherwise already.
    ///
    /// A peer that has passed the call on gives up after as long, so it hears sooner what was waited for.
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
                    // It may speak where it cannot be dialled.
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
        // Meanwhile it may have heard that another one does.
        self.is_here()
    }

    /// Waits until the change `dot` has arrived.
    pub(crate) async fn confirm(&self, dot: Dot, reach: Reach) -> Result<(), Unconfirmed> {
        let missing = || Some(self.missing(&dot, reach)).filter(|missing| !missing.is_empty());
        match self.until_none(missing, self.wait).await {
            Ok(()) => Ok(()),
            // The others hear of it in time.
            Err(Waited::Still(_)) if reach == Reach::AtLeastHere && self.shows(&dot) => Ok(()),
            Err(Waited::Still(regions)) => Err(Unconfirmed::Pending(regions)),
            Err(Waited::Stopping) => Err(Unconfirmed::Stopping),
        }
    }

    /// Waits until `missing` is nothing, for as long as `wait`.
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

    /// Of the regions that are waited for, those that are not known to hold the change `dot`.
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

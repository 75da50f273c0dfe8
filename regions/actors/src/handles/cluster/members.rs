//! Operators inspect and change the membership.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_causality::RegionId;
use tombolo_protocol::{Purpose, RefusalCode};
use tombolo_replication::{LossRecords, MemberCommand, Membership, RemovalConvergence};
use tombolo_settings::PeerAddress;

use super::Cluster;
use crate::cluster::catalog_order::ConfirmationScope;
use crate::cluster::members::MemberAnswer;
use crate::error::{ChangeWarning, MemberError};
use crate::peers::connection::ConnectionError;
use crate::peers::handshake::{dial, hello};

/// The time that a region which was just started gets to listen.
const START_WAIT: Duration = Duration::from_secs(1);

/// The members at one moment, as far as this region knows.
#[derive(Clone, Debug)]
pub struct MembershipReport {
    /// The list.
    pub members: Arc<Membership>,
    /// For each member, the regions that have not confirmed its addition.
    pub unconfirmed: Vec<Vec<RegionId>>,
    /// For each removed region, the regions that have not confirmed its removal, and how far its writes have
    /// spread.
    pub left: Vec<(Vec<RegionId>, RemovalConvergence)>,
}

impl Cluster<'_> {
    /// Returns true if this region is a member. A removed region serves reads and refuses writes.
    pub fn is_member(self) -> bool {
        self.0.membership_status.is_member()
    }

    /// Returns the members as this region knows them.
    pub fn members(self) -> Arc<Membership> {
        self.0.membership.members()
    }

    /// Returns the events that may have lost acknowledged writes, with those that this region has yet to record.
    pub fn losses(self) -> LossRecords {
        self.0
            .membership_status
            .losses
            .consult(&self.0.views, |tracker, context| tracker.all(context))
    }

    /// Returns the members with their pending confirmations.
    pub fn membership_report(self) -> MembershipReport {
        let members = self.members();
        let missing =
            |dot| self.0.members.catalog_order.missing(&dot, ConfirmationScope::Everywhere);
        let since = members.listed().iter().map(|member| member.since);
        let unconfirmed = since.map(|since| since.map(missing).unwrap_or_default()).collect();
        let own = self.0.name();
        let vectors = members.listed().iter().filter_map(|member| {
            if member.region == own {
                return Some((own, (**self.0.data().view().vector()).clone()));
            }
            let link = self.0.links.get(&member.region)?;
            let vector = link.progress().known.vector();
            Some((member.region, vector))
        });
        let vectors: Vec<_> = vectors.collect();
        let left = members
            .removed()
            .iter()
            .map(|removed| (missing(removed.by), RemovalConvergence::of(removed.region, &vectors)));
        let left = left.collect();
        MembershipReport { members, unconfirmed, left }
    }

    /// Adds or removes a member, and waits until all regions concerned confirm it.
    pub async fn call_members(self, command: MemberCommand) -> Result<MemberAnswer, MemberError> {
        if let MemberCommand::Add { region, .. } = command
            && let Some(space) = self.0.settings().space
            && !self.listed_space().is_some_and(|listed| listed.admits(region))
        {
            return Err(MemberError::NotListed { region, space: space.name });
        }
        let (answer, _) = self.0.members.call(command, &self.0.replicas).await?;
        Ok(answer)
    }

    /// Removes a member like [`Self::call_members`], and returns the guarantee that it could not keep, if any.
    pub async fn remove_member(
        self,
        region: RegionId,
        is_lost: bool,
    ) -> Result<Option<ChangeWarning>, MemberError> {
        let removal = MemberCommand::Remove { region, is_lost };
        let (_, warning) = self.0.members.call(removal, &self.0.replicas).await?;
        Ok(warning)
    }

    /// Dials `address`. Returns the reason why `region` does not seem to answer there, if there is one.
    pub async fn check_address(self, region: RegionId, address: &PeerAddress) -> Option<String> {
        let members = self.members();
        let text = address.to_string();
        let mut others = members.listed().iter().filter(|member| member.region != region);
        if let Some(other) = others.find(|member| member.address.as_str() == text) {
            return Some(format!("{text} is the address of {}", other.region));
        }
        let settings = self.0.settings();
        let vector = (**self.0.data().view().vector()).clone();
        let hello = hello(settings.cluster.id.as_str(), self.0.replica(), vector, Purpose::History);
        let endpoint = self.0.links.endpoint(address.host(), address.port());
        let retry_until = Instant::now() + START_WAIT;
        loop {
            match dial(&endpoint, hello.clone(), region, settings.replication.dial_timeout).await {
                // A joining region knows only the members in its settings.
                Ok(_) | Err(ConnectionError::Refused { code: RefusalCode::UnknownRegion, .. }) => {
                    return None;
                }
                Err(
                    ConnectionError::Refused { detail, .. }
                    | ConnectionError::Refusing { detail, .. },
                ) => {
                    return Some(format!("{region} does not answer at {text}: {detail}"));
                }
                Err(ConnectionError::TooOld(too_old)) => return Some(too_old.to_string()),
                Err(_) if Instant::now() < retry_until => sleep(START_WAIT / 10).await,
                Err(error) => return Some(format!("no region answers at {text}: {error}")),
            }
        }
    }
}

//! Operators inspect and change the membership.

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::{MemberCommand, Membership, RemovalConvergence};

use super::Region;
use crate::catalog_order::ConfirmationScope;
use crate::error::MemberError;
use crate::members::MemberAnswer;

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

impl Region {
    /// Returns true if this region is a member. A removed region serves reads and refuses writes.
    pub fn is_member(&self) -> bool {
        self.0.membership_status.is_member()
    }

    /// Returns the members as this region knows them.
    pub fn members(&self) -> Arc<Membership> {
        self.0.membership.members()
    }

    /// Returns the members with their pending confirmations.
    pub fn membership_report(&self) -> MembershipReport {
        let members = self.members();
        let missing =
            |dot| self.0.members.catalog_order.missing(&dot, ConfirmationScope::Everywhere);
        let since = members.members().iter().map(|member| member.since);
        let unconfirmed = since.map(|since| since.map(missing).unwrap_or_default()).collect();
        let own = self.name();
        let vectors = members.members().iter().filter_map(|member| {
            if member.region == own {
                return Some((own, (**self.view().vector()).clone()));
            }
            let link = self.0.links.get(&member.region)?;
            let vector = link.facts().known.vector();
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
    pub async fn call_members(&self, command: MemberCommand) -> Result<MemberAnswer, MemberError> {
        self.0.members.call(command).await
    }
}

//! Operators inspect the agreement and promote surviving regions.

use tombolo_agreement::{Role, Status};
use tombolo_causality::RegionId;
use tombolo_topology::Settings;

use super::Region;
use crate::error::{MemberError, SubmitError};
use crate::supervisor::spawn;

/// The agreement at one moment, as far as one region knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgreementReport {
    /// False while the first member still orders alone.
    pub has_begun: bool,
    /// The leader, if one is known.
    pub leader: Option<RegionId>,
    /// The highest term known.
    pub term: u64,
    /// The regions that vote.
    pub voters: Vec<RegionId>,
    /// The regions that follow the log without a vote.
    pub learners: Vec<RegionId>,
    /// The witnesses in this region's settings.
    pub witnesses: Vec<RegionId>,
    /// Members and witnesses that are reachable neither directly nor through another region.
    pub silent: Vec<RegionId>,
    /// Members and witnesses that run an earlier release.
    pub upgrade_needed: Vec<RegionId>,
}

impl AgreementReport {
    pub(crate) fn new(status: &Status, settings: &Settings) -> Self {
        Self {
            has_begun: status.term > 0,
            leader: status.leadership.map(|leadership| leadership.leader),
            term: status.term,
            voters: status.voters(),
            learners: status.regions_with_role(Role::Learner),
            witnesses: settings.cluster.witnesses.iter().map(|witness| witness.name).collect(),
            silent: status.silent.clone(),
            upgrade_needed: Vec::new(),
        }
    }
}

impl Region {
    /// Returns the agreement's status as this region knows it.
    pub fn agreement(&self) -> AgreementReport {
        let catalog_order = &self.0.members.catalog_order;
        AgreementReport {
            has_begun: catalog_order.has_begun(),
            upgrade_needed: catalog_order.outdated(),
            ..AgreementReport::new(&catalog_order.agreement.status(), self.settings())
        }
    }

    /// Lets the reachable regions agree without the others, unless a majority answers. The caller vouches
    /// that the others are down. Returns those others, which stay members.
    pub async fn promote(&self) -> Result<Vec<RegionId>, MemberError> {
        let catalog_order = self.0.members.catalog_order.clone();
        // Long enough for an election.
        let majority_timeout = 3 * self.settings().replication.silence_max;
        // It runs to its end even if the caller goes away, so that no region stays declared lost.
        let promoted = spawn(async move { catalog_order.promote(majority_timeout).await });
        promoted.await.map_err(|_| SubmitError::Stopping)?
    }
}

//! The report describes the agreement to operators.

use tombolo_agreement::Role;
use tombolo_causality::RegionId;

use super::AgreementHandle;

/// The agreement at one moment, as far as one region knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgreementReport {
    /// False until the Raft group is founded.
    pub has_begun: bool,
    /// The leader, if one is known.
    pub leader: Option<RegionId>,
    /// The highest term known.
    pub term: u64,
    /// The regions that vote.
    pub voters: Vec<RegionId>,
    /// The regions that follow the log without a vote.
    pub learners: Vec<RegionId>,
    /// The witnesses in this region's settings, or that of its space.
    pub witnesses: Vec<RegionId>,
    /// Members and witnesses that are reachable neither directly nor through another region.
    pub silent: Vec<RegionId>,
    /// Members and witnesses that run an earlier release.
    pub upgrade_needed: Vec<RegionId>,
}

impl AgreementReport {
    pub(crate) fn new(agreement: &AgreementHandle) -> Self {
        let status = agreement.status();
        Self {
            has_begun: status.term > 0,
            leader: status.leadership.map(|leadership| leadership.leader),
            term: status.term,
            voters: status.voters(),
            learners: status.regions_with_role(Role::Learner),
            witnesses: agreement.transport.witnesses(),
            silent: status.silent.clone(),
            upgrade_needed: Vec::new(),
        }
    }
}

//! A node founds the first group, or replaces a group that can never agree again.
//!
//! The first member founds it once every member is reachable and has the same catalog. A silent member may
//! hold a decision of a former sequencer that no other has. So only an operator can exempt it, by declaring it lost.
//! After a promotion, or a restore of most regions, a new group is founded in the same way.
//!
//! A group is replaced only on evidence, never after a timeout: a slow group could agree on a change while its
//! successor is founded.

use tombolo_causality::{CollectFew as _, RegionId};

use super::RaftParticipant;
use super::reconfiguration::MAJORITY_VOTERS_MIN;
use crate::AgreementError;
use crate::group::RaftGroup;
use crate::state::{GroupId, RaftLog, RaftSnapshot, Role, VoterId};

/// A new group skips this many terms, because departed voters may have used terms that no survivor saw.
const SKIPPED_TERMS: u64 = 100;

impl RaftParticipant {
    pub(super) fn bootstrap(&mut self) -> Result<(), AgreementError> {
        let is_founder = self.members().find(|it| !self.is_lost(*it)) == Some(self.own.region);
        if !(is_founder && self.is_defunct() && self.members_have_converged()) {
            self.defunct_since = None;
            return Ok(());
        }
        // The old group's last packets may still be in flight.
        let since = *self.defunct_since.get_or_insert(self.ticks);
        let has_waited = self.ticks - since > self.options.election_ticks;
        if self.group.is_some() && !has_waited && !self.participants().any(|it| self.is_lost(it)) {
            return Ok(());
        }
        let snapshot = self.first_snapshot();
        let term = snapshot.term;
        let log = RaftLog { id: self.own.id, vote: None, snapshot, entries: Vec::new() };
        let mut group = RaftGroup::open(log, term, &self.options)?;
        group.lead_as_founder();
        self.replace_group(Some(group));
        Ok(())
    }

    /// True if no group exists, it can never elect a leader, or the members cannot get its changes.
    fn is_defunct(&self) -> bool {
        let known = self.participants().filter_map(|region| self.snapshot_of(region));
        let Some(latest) = known.max_by_key(|it| (it.group, it.index)) else { return true };
        // A leader that lacks changes gives no seat to a new id, so this node may never reach the latest index.
        let is_replicated = self.members().any(|region| self.has_reached(region, latest));
        let lacks_changes = is_replicated && !self.facts.applied.descends(&latest.frontier);
        let has_candidate = self.participants().any(|region| self.may_be_elected(region));
        self.has_lost_majority(latest) || !has_candidate || lacks_changes
    }

    /// Returns the applied state of this region or a reachable one.
    fn snapshot_of(&self, region: RegionId) -> Option<&RaftSnapshot> {
        if region == self.own.region {
            return self.snapshot().map(|snapshot| &**snapshot);
        }
        self.report_of(region)?.snapshot.as_ref()
    }

    /// True if Raft can bring `region` nothing more. A peer without a seat has only copied a report.
    fn has_reached(&self, region: RegionId, latest: &RaftSnapshot) -> bool {
        let is_seated = self.id_of(region).is_some_and(|id| latest.seats.contains_key(&id));
        let position = self.snapshot_of(region).map(|it| (it.group, it.index));
        position == Some((latest.group, latest.index)) && (is_seated || region == self.own.region)
    }

    /// A candidate asks the voters that it knows, and one that was put back may know only ids that are gone.
    fn may_be_elected(&self, region: RegionId) -> bool {
        let Some(id) = self.id_of(region) else { return !self.is_lost(region) };
        self.snapshot_of(region).is_some_and(|it| it.is_voter(id) && !self.has_lost_majority(it))
    }

    fn has_lost_majority(&self, snapshot: &RaftSnapshot) -> bool {
        let gone = snapshot.voters().filter(|(id, region)| self.is_gone(*id, *region));
        2 * gone.count() >= snapshot.voters().count()
    }

    /// A removed region counts as gone even while reachable: it may be unable to hand over its vote.
    fn is_gone(&self, id: VoterId, region: RegionId) -> bool {
        let is_replaced = self.id_of(region).is_some_and(|present| present != id);
        is_replaced || self.is_lost(region) || !self.participates(region)
    }

    pub(super) fn unready_members(&self) -> Vec<RegionId> {
        if self.highest_term() > 0 {
            return Vec::new();
        }
        let is_awaited = |region: &RegionId| self.is_reachable(*region) && !self.is_lost(*region);
        self.members().filter(is_awaited).filter(|region| !self.has_converged(*region)).collect()
    }

    fn members_have_converged(&self) -> bool {
        self.members().all(|region| self.is_lost(region) || self.has_converged(region))
    }

    /// True if `region` is ready, and has the catalog of this one.
    ///
    /// Only the first group compares digests, because the vectors count every later change. The changes of a split
    /// group can leave different definitions of one table, and only a new group can agree on one again.
    fn has_converged(&self, region: RegionId) -> bool {
        if region == self.own.region {
            return self.is_up_to_date();
        }
        self.report_of(region).is_some_and(|report| {
            report.is_up_to_date
                && report.catalog == self.facts.catalog
                && (report.digest == self.facts.digest || self.highest_term() > 0)
        })
    }

    fn first_snapshot(&self) -> RaftSnapshot {
        let has_agreed = self.facts.catalog.iter().any(|(replica, _)| replica.is_agreed());
        let term = match self.highest_term() {
            0 if has_agreed => u64::from(self.options.recovery_term).max(1),
            0 => 1,
            term => term + SKIPPED_TERMS,
        };
        let reachable = || self.participants().filter_map(|it| Some((self.id_of(it)?, it)));
        let all_vote = reachable().count() >= MAJORITY_VOTERS_MIN;
        let seats = reachable().map(|(id, region)| {
            let role = if all_vote || id == self.own.id { Role::Voter } else { Role::Learner };
            (id, self.seat_for(region, role))
        });
        RaftSnapshot {
            group: GroupId { term, founder: self.own.id },
            index: 1,
            term,
            seats: seats.collect_few(),
            frontier: self.facts.catalog.clone(),
            changes: 0,
            recent: Vec::new(),
        }
    }
}

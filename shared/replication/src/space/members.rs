//! The list of spaces states which regions are meant to hold a space. These rules bring its members in line.
//!
//! ```text
//!  joining:  the Raft leader adds it ─▶ it catches up ─▶ it reports
//!  leaving:  it moves its homes ─▶ takes no writes ─▶ the heirs have all ─▶ it removes itself ─▶ a member reports
//! ```
//!
//! Only a region itself knows its last write. So another region removes it only if it has never taken one, or if an
//! operator has declared it lost. The rules keep no state, so a restart or another node goes on at any step.

#[cfg(test)]
mod tests;

use tombolo_causality::RegionId;

use super::{CopyState, Space, SpaceCopy};
use crate::Membership;

/// The knowledge of a member that has the space's data.
#[derive(Clone, Copy, Debug)]
pub struct MemberFacts<'a> {
    /// Its region.
    pub own: RegionId,
    /// The members within the space.
    pub members: &'a Membership,
    /// The leader of the space's agreement.
    pub leader: Option<RegionId>,
    /// The voters of that agreement.
    pub voters: &'a [RegionId],
    /// The members that can take over a table now.
    pub fit: &'a [RegionId],
    /// The members that it has never heard, as long as the space has no change at all.
    pub unstarted: &'a [RegionId],
    /// True if it has applied all that the members had when it began to count.
    pub has_caught_up: bool,
    /// True if it is the home of a table, or a new home is still taking one over from it.
    pub is_home: bool,
}

/// One step towards the listed members. It may fail, and be repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberStep {
    /// Add the region, if it runs its copy.
    Add(RegionId),
    /// Remove a region that has never counted.
    CancelJoin(RegionId),
    /// Remove the region as lost, unless it runs its copy.
    RemoveAbsent(RegionId),
    /// Move this region's tables to that heir.
    MoveHomes(RegionId),
    /// Take no more writes, wait until these heirs hold all changes of this region's view, and remove this region.
    Leave(Vec<RegionId>),
    /// Report the end of the copy's state.
    Finish(SpaceCopy),
}

impl MemberStep {
    /// Returns true if a majority must have confirmed the facts. An absent region may be the reason why none answers.
    pub fn needs_majority(&self) -> bool {
        !matches!(self, Self::RemoveAbsent(_))
    }
}

impl Space {
    /// Returns true if the list lets `region` be a member.
    pub fn admits(&self, region: RegionId) -> bool {
        self.copy(region).is_some_and(|copy| copy.state.runs()) && !self.is_left_by(region)
    }

    /// Returns true if the copy of `region` is leaving.
    pub fn is_left_by(&self, region: RegionId) -> bool {
        self.copy(region).is_some_and(|copy| copy.state == CopyState::Leaving)
    }

    /// Returns the steps that are due in one member.
    pub fn member_steps(&self, facts: &MemberFacts<'_>) -> Vec<MemberStep> {
        if self.is_dropped || !facts.members.contains(facts.own) {
            return Vec::new();
        }
        let step = |copy: &SpaceCopy| {
            if copy.region == facts.own {
                self.own_step(*copy, facts)
            } else {
                step_for_peer(*copy, facts)
            }
        };
        self.copies.iter().filter_map(step).collect()
    }

    /// Returns true if the member leaves, and another should lead the agreement. The leader decides claims, which are
    /// writes.
    pub fn yields_lead(&self, facts: &MemberFacts<'_>) -> bool {
        let can_lead = |heir| facts.fit.contains(heir) && facts.voters.contains(heir);
        self.is_left_by(facts.own)
            && facts.leader.is_some()
            && self.heirs(facts.members).iter().any(can_lead)
    }

    /// Returns the members that count and stay. The list may lag, so that includes one which it does not name.
    fn heirs(&self, members: &Membership) -> Vec<RegionId> {
        let counted = members.members().iter().map(|member| member.region);
        counted.filter(|region| !self.is_left_by(*region)).collect()
    }

    fn own_step(&self, copy: SpaceCopy, facts: &MemberFacts<'_>) -> Option<MemberStep> {
        if facts.members.is_joining(facts.own) {
            return None;
        }
        let heirs = self.heirs(facts.members);
        match copy.state {
            CopyState::Joining if facts.has_caught_up => Some(MemberStep::Finish(copy)),
            CopyState::Leaving if facts.is_home => {
                heirs.into_iter().find(|heir| facts.fit.contains(heir)).map(MemberStep::MoveHomes)
            }
            CopyState::Leaving if !heirs.is_empty() => Some(MemberStep::Leave(heirs)),
            _ => None,
        }
    }
}

fn step_for_peer(copy: SpaceCopy, facts: &MemberFacts<'_>) -> Option<MemberStep> {
    let region = copy.region;
    let members = facts.members;
    let leads = facts.leader == Some(facts.own);
    if !members.contains(region) {
        let was_removed = members.removed().iter().any(|removed| removed.region == region);
        return match copy.state {
            CopyState::Joining if leads => Some(MemberStep::Add(region)),
            // The space was restored from a backup that is older than this member.
            CopyState::Member if leads && !was_removed => Some(MemberStep::Add(region)),
            // A removed region must run until it has handed over its vote.
            CopyState::Leaving if !facts.voters.contains(&region) => Some(MemberStep::Finish(copy)),
            _ => None,
        };
    }
    let is_joining = members.is_joining(region);
    match copy.state {
        CopyState::Leaving if is_joining && leads => Some(MemberStep::CancelJoin(region)),
        CopyState::Leaving if facts.unstarted.contains(&region) => {
            Some(MemberStep::RemoveAbsent(region))
        }
        // Its addition was agreed just after the report that it had left.
        CopyState::Erasing | CopyState::Erased if is_joining && leads => {
            Some(MemberStep::RemoveAbsent(region))
        }
        CopyState::Lost => Some(MemberStep::RemoveAbsent(region)),
        _ => None,
    }
}

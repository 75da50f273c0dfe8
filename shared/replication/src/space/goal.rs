//! An operator states the goal of a space, and these rules begin the steps to it.
//!
//! A space in a and b with the goal b and c gets a leaving copy in a, and a joining one in c. The goal c and d is
//! refused, because a and b would erase the data before anyone had copied it.

use tombolo_causality::RegionId;

use super::{CopyState, Outside, Space, SpaceCopy, SpaceRefusal};
use crate::Membership;

/// The wanted state of a space. A part that is not given stays as it is, so that a change of regions cannot turn
/// `refuse` into `relay`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpaceGoal {
    /// The regions. A new space needs them, and only there their order counts.
    pub regions: Option<Vec<RegionId>>,
    /// The witness.
    pub witness: WitnessGoal,
    /// The answer of outsiders.
    pub outside: Option<Outside>,
}

/// The wanted witness of a space.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WitnessGoal {
    /// The present one, if there is one.
    #[default]
    Keep,
    /// The space should have no witness.
    Remove,
    /// The given region should be the witness.
    Set(RegionId),
}

impl Space {
    /// Begins the steps to `goal` in the list's `version`. A space without founders is founded.
    pub(super) fn pursue(
        &mut self,
        goal: &SpaceGoal,
        cluster: &Membership,
        version: u64,
    ) -> Result<(), SpaceRefusal> {
        let present: Vec<_> = self.regions().collect();
        let wanted = goal.regions.as_ref().unwrap_or(&present);
        check_regions(wanted, &present, cluster)?;
        if self.founders.is_empty() {
            self.founders.clone_from(wanted);
            for region in wanted {
                self.set_state(*region, CopyState::Founding, version);
            }
        } else {
            self.change_regions(&present, wanted, version)?;
        }
        self.outside = goal.outside.unwrap_or(self.outside);
        self.change_witness(goal.witness, cluster)
    }

    fn change_regions(
        &mut self,
        present: &[RegionId],
        wanted: &[RegionId],
        version: u64,
    ) -> Result<(), SpaceRefusal> {
        if wanted.len() == present.len() && wanted.iter().all(|region| present.contains(region)) {
            return Ok(());
        }
        let member = self.first_member().ok_or(SpaceRefusal::NotFounded)?;
        for region in wanted.iter().filter(|region| !present.contains(region)) {
            // The space's own agreement may have removed a leaving copy already, so it cannot turn back.
            if self.live_copy(*region).is_some() {
                return Err(SpaceRefusal::StillLeaving(*region));
            }
            self.set_state(*region, CopyState::Joining, version);
        }
        // A founding or joining copy may be further than its last report, so it leaves as a member does.
        for region in present.iter().filter(|region| !wanted.contains(region)) {
            self.set_state(*region, CopyState::Leaving, version);
        }
        if self.first_member().is_none() {
            return Err(SpaceRefusal::NoMemberStays(member));
        }
        Ok(())
    }

    fn change_witness(
        &mut self,
        goal: WitnessGoal,
        cluster: &Membership,
    ) -> Result<(), SpaceRefusal> {
        match goal {
            WitnessGoal::Keep => {}
            WitnessGoal::Remove => self.witness = None,
            WitnessGoal::Set(region) if cluster.contains(region) => self.witness = Some(region),
            WitnessGoal::Set(region) => return Err(SpaceRefusal::NotInCluster(region)),
        }
        match self.witness.and_then(|witness| self.live_copy(witness)) {
            None => Ok(()),
            Some(copy) if copy.state.stays() => Err(SpaceRefusal::WitnessInside(copy.region)),
            Some(copy) => Err(SpaceRefusal::StillLeaving(copy.region)),
        }
    }

    fn first_member(&self) -> Option<RegionId> {
        self.copies.iter().find(|copy| copy.state == CopyState::Member).map(|copy| copy.region)
    }

    /// Returns the copy of `region`, unless it has ended.
    pub fn live_copy(&self, region: RegionId) -> Option<SpaceCopy> {
        self.copy(region).filter(|copy| !copy.state.has_ended())
    }

    /// Sets the state of a copy, and forgets the oldest ended one if there are too many.
    pub(super) fn set_state(&mut self, region: RegionId, state: CopyState, since: u64) {
        let next = SpaceCopy { region, state, since };
        match self.copies.iter_mut().find(|copy| copy.region == region) {
            Some(copy) => *copy = next,
            None => self.copies.push(next),
        }
        let ended = self.copies.iter().copied().filter(|copy| copy.state.has_ended());
        if ended.clone().count() > Self::ENDED_COPIES_MAX {
            let oldest = ended.min_by_key(|copy| copy.since);
            self.copies.retain(|copy| Some(*copy) != oldest);
        }
    }
}

/// A `present` region need not be in the cluster: a restored cluster gets its members back one by one.
fn check_regions(
    wanted: &[RegionId],
    present: &[RegionId],
    cluster: &Membership,
) -> Result<(), SpaceRefusal> {
    if wanted.is_empty() {
        return Err(SpaceRefusal::NoRegions);
    }
    for (index, region) in wanted.iter().enumerate() {
        if !cluster.contains(*region) && !present.contains(region) {
            return Err(SpaceRefusal::NotInCluster(*region));
        }
        if wanted[..index].contains(region) {
            return Err(SpaceRefusal::Repeated(*region));
        }
    }
    Ok(())
}

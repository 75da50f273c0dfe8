//! These commands change the list of spaces. Each is decided on the latest agreed list, and a repetition changes nothing.
//!
//! A live space always keeps a serving copy. A copy ends only by its region's report, or by that region's loss.

use tombolo_causality::RegionId;

use super::{
    CopyState, Outside, Space, SpaceCondition, SpaceCopy, SpaceGoal, SpaceId, SpaceName,
    SpaceRefusal, Spaces,
};
use crate::Membership;

/// A change to the list of spaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpaceCommand {
    /// Creates or changes a space.
    Put {
        /// Its name.
        name: SpaceName,
        /// Its id, if it is new.
        id: SpaceId,
        /// Its wanted state.
        goal: SpaceGoal,
        /// Its expected state.
        condition: SpaceCondition,
        /// The region that was called.
        caller: RegionId,
        /// The copies that the caller's memory bound allows.
        copies_max: usize,
    },
    /// Drops a space.
    Drop {
        /// Its name.
        name: SpaceName,
        /// Its expected state.
        condition: SpaceCondition,
    },
    /// Ends the states of these copies, if they are still listed in this way.
    Finish(Vec<(SpaceId, SpaceCopy)>),
    /// Gives up the copies and votes of a region that is lost.
    Lose(RegionId),
}

impl Spaces {
    /// Returns the version that the next change gets.
    pub(crate) fn next_version(&self) -> u64 {
        self.version.saturating_add(1)
    }

    /// Returns the spaces that `command` changes, as they are after it.
    pub(crate) fn decide(
        &self,
        command: &SpaceCommand,
        cluster: &Membership,
    ) -> Result<Vec<Space>, SpaceRefusal> {
        let mut changed = match command {
            SpaceCommand::Put { name, .. } | SpaceCommand::Drop { name, .. }
                if name.is_default() =>
            {
                return Err(SpaceRefusal::Default);
            }
            SpaceCommand::Put { name, id, goal, condition, caller, copies_max } => {
                condition.check(*name, self.named(*name))?;
                let mut space = match self.named(*name) {
                    Some(space) => space.clone(),
                    None => self.unfounded(*name, *id)?,
                };
                space.pursue(goal, cluster, self.next_version())?;
                self.check_room(&space, *caller, *copies_max)?;
                vec![space]
            }
            SpaceCommand::Drop { name, condition } => vec![self.dropped(*name, condition)?],
            SpaceCommand::Finish(copies) => self.finished(copies),
            SpaceCommand::Lose(region) => self.without(*region)?,
        };
        changed.retain(|space| self.get(space.id) != Some(space));
        for space in &mut changed {
            space.lose_absent(cluster, self.next_version());
        }
        Ok(changed)
    }

    /// Refuses to remove `region` from the cluster while a space needs it.
    pub(crate) fn check_removal(&self, region: RegionId) -> Result<(), SpaceRefusal> {
        self.all.iter().try_for_each(|space| match space.live_copy(region) {
            Some(copy) if copy.state.stays() => Err(SpaceRefusal::HasCopy(region, space.name)),
            Some(_) => Err(SpaceRefusal::NotErased(region, space.name)),
            None if space.witness == Some(region) && !space.is_dropped => {
                Err(SpaceRefusal::IsWitness(region, space.name))
            }
            None => Ok(()),
        })
    }

    fn unfounded(&self, name: SpaceName, id: SpaceId) -> Result<Space, SpaceRefusal> {
        if self.live().count() >= Self::MAX {
            return Err(SpaceRefusal::TooMany);
        }
        let dropping = self.all.iter().filter(|space| space.is_dropped && !space.has_ended());
        if dropping.count() >= Self::DROPPING_MAX {
            return Err(SpaceRefusal::TooManyDropping);
        }
        Ok(Space {
            id,
            name,
            founders: Vec::new(),
            copies: Vec::new(),
            witness: None,
            outside: Outside::default(),
            is_dropped: false,
        })
    }

    fn check_room(
        &self,
        next: &Space,
        region: RegionId,
        copies_max: usize,
    ) -> Result<(), SpaceRefusal> {
        let runs = |space: &Space| space.copy(region).is_some_and(|copy| copy.state.runs());
        let is_added = runs(next) && !self.get(next.id).is_some_and(runs);
        if is_added && self.live().filter(|space| runs(space)).count() >= copies_max {
            return Err(SpaceRefusal::NoRoom(region, copies_max));
        }
        Ok(())
    }

    fn dropped(&self, name: SpaceName, condition: &SpaceCondition) -> Result<Space, SpaceRefusal> {
        let present = self.named(name).ok_or(SpaceRefusal::Unknown(name))?;
        condition.check(name, Some(present))?;
        let mut space = Space { is_dropped: true, ..present.clone() };
        for copy in present.copies.iter().filter(|copy| copy.state.runs()) {
            space.set_state(copy.region, CopyState::Erasing, self.next_version());
        }
        Ok(space)
    }

    fn finished(&self, copies: &[(SpaceId, SpaceCopy)]) -> Vec<Space> {
        let mut spaces: Vec<_> =
            self.all.iter().filter(|space| !space.is_settled()).cloned().collect();
        for (id, copy) in copies {
            if let Some(space) = spaces.iter_mut().find(|space| space.id == *id)
                && space.copies.contains(copy)
                && let Some(next) = copy.state.after_report()
            {
                space.set_state(copy.region, next, self.next_version());
            }
        }
        spaces
    }

    fn without(&self, lost: RegionId) -> Result<Vec<Space>, SpaceRefusal> {
        let mut spaces: Vec<_> =
            self.all.iter().filter(|space| !space.has_ended()).cloned().collect();
        for space in &mut spaces {
            if space.serving().eq([lost]) {
                return Err(SpaceRefusal::LastCopy(lost, space.name));
            }
            if space.live_copy(lost).is_some() {
                space.set_state(lost, CopyState::Lost, self.next_version());
            }
            space.witness.take_if(|witness| *witness == lost);
        }
        Ok(spaces)
    }
}

impl Space {
    /// A restored cluster may lack a region that the list names. That region would never confirm an erasure.
    fn lose_absent(&mut self, cluster: &Membership, version: u64) {
        for copy in self.copies.clone() {
            let is_ending = matches!(copy.state, CopyState::Leaving | CopyState::Erasing);
            if is_ending && !cluster.contains(copy.region) {
                self.set_state(copy.region, CopyState::Lost, version);
            }
        }
    }
}

//! A backup of `default` holds the list of spaces, so a restore can undo a later change of that list.
//!
//! For example, us leaves the space `eu` at noon. Last night's backup still lists us, so a cluster that is restored
//! from it sends the data there again. These rules tell when a region needs a new backup, and when a restore would
//! undo a change.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tombolo_causality::RegionId;

use super::{CopyState, Outside, Space, SpaceCopy, SpaceId, SpaceName, Spaces};

/// The part of the list of spaces that concerns a backup of one space.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Residency {
    /// The space that the backup holds.
    pub space: SpaceName,
    /// The version of the list. It also counts changes that need no backup.
    pub version: u64,
    /// The epoch of that space's own members, or 0 for `default`. A removal within the space changes no list.
    pub epoch: u64,
    /// For `default`, all live spaces. Another space has only itself.
    pub spaces: Vec<SpaceResidency>,
}

/// The regions that may have a space's data. An erasure changes nothing here, so a region that is down delays no backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpaceResidency {
    /// The space's name.
    pub name: SpaceName,
    /// Its id, as in the names of its files.
    pub id: String,
    /// The regions that are meant to hold it.
    pub regions: BTreeSet<RegionId>,
    /// The members of `regions` that are still founding or joining the space.
    pub joining: BTreeSet<RegionId>,
    /// The other regions that still run a copy.
    pub leaving: BTreeSet<RegionId>,
    /// Its witness.
    pub witness: Option<RegionId>,
    /// True if outsiders refuse its requests.
    pub refuses_outside: bool,
}

impl Residency {
    /// Returns the residency of `default`.
    pub fn of_default(list: &Spaces) -> Self {
        let spaces = list.live().map(SpaceResidency::of).collect();
        Self { space: SpaceName::default(), version: list.version, epoch: 0, spaces }
    }

    /// Returns the residency of another space, whose members have `epoch`.
    pub fn of_space(list: &Spaces, space: SpaceName, id: SpaceId, epoch: u64) -> Self {
        let spaces = list.live().filter(|space| space.id == id).map(SpaceResidency::of).collect();
        Self { space, version: list.version, epoch, spaces }
    }

    /// Returns true if `region` needs a newer backup than one that has `backed_up`. A backup of an earlier release
    /// has none. A copy that is about to be erased needs no backup.
    pub fn outdates(&self, backed_up: Option<&Self>, region: RegionId) -> bool {
        let stays = self.space.is_default()
            || self.spaces.iter().any(|space| space.regions.contains(&region));
        let differs = match backed_up {
            Some(old) => old.spaces != self.spaces || old.epoch != self.epoch,
            None => self.version > 0,
        };
        stays && differs
    }

    /// Returns true if a change has begun or advanced since `earlier`, and has not finished.
    pub fn is_changing_since(&self, earlier: &Self) -> bool {
        self.spaces.iter().any(|space| !space.is_finished() && !earlier.spaces.contains(space))
    }

    /// Returns the spaces that have other regions in `newer`. That includes those which only one list has.
    pub fn moved_in(&self, newer: &Self) -> BTreeSet<SpaceName> {
        let differs = |space: &&SpaceResidency| {
            let lists = [self, newer];
            !lists.iter().all(|list| list.spaces.iter().any(|other| other.has_regions_of(space)))
        };
        self.spaces.iter().chain(&newer.spaces).filter(differs).map(|space| space.name).collect()
    }

    /// Returns true if the region of `copy` has certainly begun to join the space after this backup of it.
    ///
    /// A member that was still joining at the time may have finished that same join.
    pub fn precedes_join(&self, copy: SpaceCopy) -> bool {
        let was_joining = self.spaces.iter().any(|space| space.joining.contains(&copy.region));
        let has_joined = match copy.state {
            CopyState::Joining => true,
            CopyState::Member => !was_joining,
            _ => false,
        };
        has_joined && copy.since > self.version && !self.spaces.is_empty()
    }

    /// Returns the space of this name.
    pub fn named(&self, name: SpaceName) -> Option<&SpaceResidency> {
        self.spaces.iter().find(|space| space.name == name)
    }
}

impl SpaceResidency {
    fn of(space: &Space) -> Self {
        let regions_in = |states: &[CopyState]| {
            let copies = space.copies.iter().filter(|copy| states.contains(&copy.state));
            copies.map(|copy| copy.region).collect()
        };
        Self {
            name: space.name,
            id: space.id.to_string(),
            regions: space.regions().collect(),
            joining: regions_in(&[CopyState::Founding, CopyState::Joining]),
            leaving: regions_in(&[CopyState::Leaving]),
            witness: space.witness,
            refuses_outside: space.outside == Outside::Refuse,
        }
    }

    fn is_finished(&self) -> bool {
        self.joining.is_empty() && self.leaving.is_empty()
    }

    /// A leaving region counts, because it would fetch the data again before it leaves.
    fn has_regions_of(&self, other: &Self) -> bool {
        self.id == other.id && self.regions == other.regions && self.leaving == other.leaving
    }
}

#[cfg(test)]
mod tests {
    use super::CopyState::{Erased, Erasing, Joining, Leaving, Lost, Member};
    use super::*;

    fn region(name: &str) -> RegionId {
        RegionId::new(name).unwrap()
    }

    /// Returns a list in which a is a member of `eu`, and the copy of b has `state`.
    fn list(state: CopyState) -> Spaces {
        let copy = |name, state| SpaceCopy { region: region(name), state, since: 1 };
        let space = Space {
            id: SpaceId(1),
            name: "eu".parse().unwrap(),
            founders: vec![region("a")],
            copies: vec![copy("a", Member), copy("b", state)],
            witness: None,
            outside: Outside::Relay,
            is_dropped: false,
        };
        Spaces { version: 1, all: vec![space] }
    }

    fn of_default(state: CopyState) -> Residency {
        Residency::of_default(&list(state))
    }

    fn of_space(state: CopyState, epoch: u64) -> Residency {
        Residency::of_space(&list(state), "eu".parse().unwrap(), SpaceId(1), epoch)
    }

    #[test]
    fn each_step_but_an_erasure_outdates_a_backup() {
        let outdates = |old, new| of_default(new).outdates(Some(&of_default(old)), region("c"));
        for (old, new) in [(Joining, Member), (Member, Leaving), (Leaving, Erasing), (Member, Lost)]
        {
            assert!(outdates(old, new), "{old:?} to {new:?}");
        }
        assert!(!outdates(Erasing, Erased));
        let later = Residency { version: 9, ..of_default(Member) };
        assert!(!later.outdates(Some(&of_default(Member)), region("a")));
    }

    #[test]
    fn a_backup_without_a_list_is_outdated_once_there_are_spaces() {
        assert!(!Residency::default().outdates(None, region("a")));
        assert!(of_default(Member).outdates(None, region("a")));
    }

    #[test]
    fn a_space_needs_a_backup_after_a_removal_but_not_in_the_leaving_region() {
        let old = of_space(Member, 0);
        assert!(of_space(Member, 1).outdates(Some(&old), region("a")));
        assert!(of_space(Leaving, 0).outdates(Some(&old), region("a")));
        assert!(!of_space(Leaving, 0).outdates(Some(&old), region("b")));
    }

    #[test]
    fn a_backup_precedes_a_join_only_if_the_copy_has_begun_again() {
        let precedes = |backed_up, state, since| {
            of_space(backed_up, 0).precedes_join(SpaceCopy { region: region("b"), state, since })
        };
        assert!(precedes(Member, Member, 5) && precedes(Leaving, Joining, 4));
        assert!(precedes(Erased, Member, 3) && precedes(Joining, Joining, 5));
        assert!(!precedes(Member, Member, 1) && !precedes(Joining, Member, 2));
        assert!(!precedes(Member, Leaving, 2));
    }

    #[test]
    fn a_stuck_change_is_awaited_only_once() {
        assert!(of_default(Leaving).is_changing_since(&of_default(Member)));
        assert!(!of_default(Leaving).is_changing_since(&of_default(Leaving)));
        assert!(!of_default(Erasing).is_changing_since(&of_default(Leaving)));
    }

    #[test]
    fn a_space_has_moved_if_other_regions_would_get_its_data() {
        let moves = |old: &Residency, new: &Residency| old.moved_in(new).len();
        let member = of_default(Member);
        assert_eq!(moves(&member, &of_default(Leaving)), 1);
        assert_eq!(moves(&of_default(Leaving), &of_default(Erased)), 1);
        assert_eq!(moves(&of_default(Joining), &member), 0);
        assert_eq!(moves(&member, &Residency::default()), 1);
        assert_eq!(moves(&Residency::default(), &member), 1);
        let mut recreated = list(Member);
        recreated.all[0].id = SpaceId(2);
        assert_eq!(moves(&member, &Residency::of_default(&recreated)), 1);
    }
}

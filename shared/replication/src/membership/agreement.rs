//! These rules say which members the sequencer waits for before and after a decision.
//!
//! An addition is agreed once all earlier members have it, and a removal once all remaining members have it.
//! A region is added again only after its removal is agreed. A member that missed the removal would mistake
//! the new directory for the old one after total data loss.

use tombolo_causality::{Dot, RegionId};

use super::{MemberCommand, MemberPlan, Membership};

/// An unmet prerequisite of a decision, with the members that block it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Prerequisite {
    /// This incarnation has sequenced nothing yet, and these members have or may have earlier catalog changes
    /// that it lacks.
    CatalogConfirmed(Vec<RegionId>),
    /// These members lack the earlier removal of the region to be added.
    RemovalAgreed(Vec<RegionId>),
}

impl Membership {
    /// Returns the prerequisite that the sequencer `own` must wait for. `command` is `None` for a table call.
    ///
    /// `has_no_more` is given if this incarnation has sequenced nothing yet. It tests that a member has no
    /// catalog changes that are missing here. A member about to be removed counts too, because it may hold
    /// the only copy. `has` tests that a member is known to have a change.
    pub fn prerequisite(
        &self,
        own: RegionId,
        command: Option<&MemberCommand>,
        has_no_more: Option<impl Fn(RegionId) -> bool>,
        has: impl Fn(RegionId, &Dot) -> bool,
    ) -> Option<Prerequisite> {
        if let Some(has_no_more) = has_no_more {
            let others = self.members.iter().map(|member| member.region);
            let others = others.filter(|region| *region != own);
            let unconfirmed: Vec<_> = others.filter(|region| !has_no_more(*region)).collect();
            if !unconfirmed.is_empty() {
                return Some(Prerequisite::CatalogConfirmed(unconfirmed));
            }
        }
        let removal = self.removal_before(command?)?;
        let lacking = self.lacking(&removal, has);
        (!lacking.is_empty()).then_some(Prerequisite::RemovalAgreed(lacking))
    }

    /// Returns the earlier removal, if any, of the region that `command` adds.
    pub fn removal_before(&self, command: &MemberCommand) -> Option<Dot> {
        let MemberCommand::Add { region, .. } = command else { return None };
        match self.plan(&MemberCommand::Remove { region: *region, is_lost: false }) {
            Ok(MemberPlan::Unchanged(by)) => by,
            Ok(MemberPlan::Change) | Err(_) => None,
        }
    }

    /// Returns the members not known to have the change `dot`, except one that this change added.
    pub fn lacking(&self, dot: &Dot, has: impl Fn(RegionId, &Dot) -> bool) -> Vec<RegionId> {
        let waited_for = self.members.iter().filter(|member| member.since != Some(*dot));
        waited_for.map(|member| member.region).filter(|region| !has(*region, dot)).collect()
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, ReplicaId};

    use super::*;
    use crate::fixtures::{add, founding, region, remove};

    fn by(seq: u64) -> Dot {
        Dot::new(ReplicaId::new(region("a"), Incarnation(1)), seq)
    }

    const NO_NEED: Option<fn(RegionId) -> bool> = None;

    /// The member to be removed may hold the only copy of a catalog change.
    #[test]
    fn a_new_sequencer_waits_even_for_the_member_it_removes() {
        let list = founding(&["a", "b", "c"]);
        let prerequisite = |command: Option<&MemberCommand>, confirmed: &[&str]| {
            let has_no_more = |peer| confirmed.iter().any(|name| region(name) == peer);
            list.prerequisite(region("a"), command, Some(has_no_more), |_, _| true)
        };
        let unconfirmed = |names: &[&str]| {
            Some(Prerequisite::CatalogConfirmed(names.iter().map(|name| region(name)).collect()))
        };
        for command in [None, Some(&add("d")), Some(&remove("c"))] {
            assert_eq!(prerequisite(command, &[]), unconfirmed(&["b", "c"]));
            assert_eq!(prerequisite(command, &["b"]), unconfirmed(&["c"]));
            assert_eq!(prerequisite(command, &["b", "c"]), None);
        }
        assert_eq!(list.prerequisite(region("a"), None, NO_NEED, |_, _| false), None);
    }

    #[test]
    fn a_region_is_added_again_only_after_its_removal_is_agreed() {
        let list = founding(&["a", "b", "c"]).after(remove("c"), by(4));
        let prerequisite = |command, knows: &str| {
            let has = |peer: RegionId, dot: &Dot| peer == region(knows) && *dot == by(4);
            list.prerequisite(region("a"), Some(&command), NO_NEED, has)
        };
        assert_eq!(
            prerequisite(add("c"), "a"),
            Some(Prerequisite::RemovalAgreed(vec![region("b")]))
        );
        assert_eq!(list.prerequisite(region("a"), Some(&add("c")), NO_NEED, |_, _| true), None);
        assert_eq!(prerequisite(add("d"), "a"), None);
        assert_eq!(prerequisite(remove("b"), "a"), None);
    }

    #[test]
    fn an_addition_does_not_wait_for_the_added_region() {
        let list = founding(&["a", "b", "c"]).after(add("d"), by(4));
        assert_eq!(list.lacking(&by(4), |_, _| false), ["a", "b", "c"].map(region));
        assert_eq!(list.lacking(&by(5), |peer, _| peer < region("d")), [region("d")]);
    }
}

//! These rules say which members a membership call waits for, before and after its change.
//!
//! An addition is agreed once all earlier members have it, and a removal once all remaining members have it.
//! A region is added again only after its removal is agreed. A member that missed the removal would mistake
//! the new directory for the old one after total data loss.

use tombolo_causality::{Dot, RegionId};

use super::{MemberCommand, MemberPlan, Membership};

impl Membership {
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

    #[test]
    fn a_region_is_added_again_only_after_its_removal_is_agreed() {
        let list = founding(&["a", "b", "c"]).after(remove("c"), by(4));
        assert_eq!(list.removal_before(&add("c")), Some(by(4)));
        assert_eq!(list.removal_before(&add("d")), None);
        assert_eq!(list.removal_before(&remove("b")), None);
        assert_eq!(list.lacking(&by(4), |peer, _| peer == region("a")), [region("b")]);
    }

    #[test]
    fn an_addition_does_not_wait_for_the_added_region() {
        let list = founding(&["a", "b", "c"]).after(add("d"), by(4));
        assert_eq!(list.lacking(&by(4), |_, _| false), ["a", "b", "c"].map(region));
        assert_eq!(list.lacking(&by(5), |peer, _| peer < region("d")), [region("d")]);
    }
}

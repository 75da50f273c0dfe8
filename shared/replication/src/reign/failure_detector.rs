//! Followers decide together that a home has failed, so that one cut link moves no home.

use std::collections::BTreeSet;

use tombolo_causality::RegionId;

use crate::{Acks, Membership, Reign, Takeover};

/// Returns the regions that may take over, in their order, when `suspects` reach each other but not `home`.
///
/// They must be at least half of the members, and enough to complete the takeover. A deposed region does not
/// take the table back from a serving home. It is the last candidate if the home is no member, and so never returns.
pub fn successors(
    home: RegionId,
    reign: &Reign,
    members: &Membership,
    suspects: &BTreeSet<RegionId>,
) -> Vec<RegionId> {
    let is_home_gone = !members.contains(home);
    let members = members.members();
    let needed = reign.answers_needed(Takeover::Unplanned, members.len());
    if suspects.len() < needed.max(members.len().div_ceil(2)) {
        return Vec::new();
    }
    let is_eligible =
        |region: &RegionId| reign.takeover.is_some() || !reign.deposed.contains(region);
    let regions = members.iter().map(|member| member.region);
    let (mut candidates, deposed): (Vec<_>, Vec<_>) =
        regions.filter(|region| suspects.contains(region)).partition(is_eligible);
    if is_home_gone {
        candidates.extend(deposed);
    }
    candidates
}

impl Reign {
    /// Returns true if the table stays with a home that a third voter reaches, although `suspects` do not.
    ///
    /// One of two members is half of them, so only the witness tells a cut link from a lost home. A `sync` home cannot go
    /// on without its follower, and a takeover may need that too.
    pub fn outlasts_cut(&self, acks: Acks, suspects: &BTreeSet<RegionId>) -> bool {
        suspects.len() == 1 && self.takeover.is_none() && acks != Acks::Sync
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SemiSync;

    #[test]
    fn only_a_home_that_can_go_on_alone_outlasts_a_single_suspect() {
        let [a, b] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let one = BTreeSet::from([a]);
        let serving = Reign::default();
        let all = [Acks::Async, Acks::SemiSync(SemiSync { followers: 1 }), Acks::Sync];
        assert_eq!(all.map(|acks| serving.outlasts_cut(acks, &one)), [true, true, false]);
        assert!(!serving.outlasts_cut(Acks::Async, &BTreeSet::from([a, b])));
        assert!(!Reign::first().outlasts_cut(Acks::Async, &one));
    }
}

//! Followers decide together that a home has failed, so that one cut link moves no home.

use std::collections::BTreeSet;

use tombolo_causality::RegionId;

use crate::{Membership, Reign, Takeover};

/// Returns the region that takes over when `suspects` reach each other but not the home.
///
/// They must be at least half of the members, and enough to complete the takeover. A deposed region does not
/// take the table back from a serving home.
pub fn successor(
    reign: &Reign,
    members: &Membership,
    suspects: &BTreeSet<RegionId>,
) -> Option<RegionId> {
    let members = members.members();
    let needed = reign.answers_needed(Takeover::Unplanned, members.len());
    if suspects.len() < needed.max(members.len().div_ceil(2)) {
        return None;
    }
    let is_eligible =
        |region: &RegionId| reign.takeover.is_some() || !reign.deposed.contains(region);
    members.iter().map(|member| member.region).filter(is_eligible).find(|it| suspects.contains(it))
}

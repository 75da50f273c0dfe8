//! Worlds with archives restore a causally closed set of changes at any time.

use tombolo_simulation::{FixedChoices, PathKind, Workload, WorldPlan};

use crate::coverage::assert_worlds_hold;

#[test]
fn a_restore_to_a_time_has_the_changes_of_that_time_with_their_causes() {
    const WORKLOADS: FixedChoices = FixedChoices::of(&[Workload::Sessions, Workload::Strategies]);
    let plan = |seed| WorldPlan::draw(seed, FixedChoices { has_archives: true, ..WORKLOADS });
    assert_worlds_hold(0..8, plan, &[PathKind::RestoredToTime]);
}

//! Worlds with archives restore a causally closed set of changes at any time.

use tombolo_simulation::{PathKind, WorldPlan};

use crate::coverage::assert_worlds_hold;

#[test]
fn a_restore_to_a_time_has_the_changes_of_that_time_with_their_causes() {
    assert_worlds_hold(0..8, WorldPlan::archives, &[PathKind::RestoredToTime]);
}

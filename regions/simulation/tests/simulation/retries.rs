//! Worlds whose clients retry in any region count each key once, or report the double.

use tombolo_simulation::{PathKind, WorldPlan};

use crate::coverage::assert_worlds_hold;

#[test]
fn each_total_less_its_reported_doubles_counts_every_key_once() {
    let goals =
        [PathKind::ForwardedKeyRetried, PathKind::RetriedElsewhere, PathKind::DoubleReported];
    assert_worlds_hold(0..8, WorldPlan::retries, &goals);
}

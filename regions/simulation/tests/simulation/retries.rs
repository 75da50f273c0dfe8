//! Worlds whose clients retry in any region count each key once, or report the double.

use tombolo_simulation::{PathKind, Workload};

use crate::coverage::{assert_worlds_hold, plan_of};

#[test]
fn each_total_less_its_reported_doubles_counts_every_key_once() {
    let goals =
        [PathKind::ForwardedKeyRetried, PathKind::RetriedElsewhere, PathKind::DoubleReported];
    assert_worlds_hold(0..8, |seed| plan_of(&[Workload::Retries], seed), &goals);
}

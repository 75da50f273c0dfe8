//! Worlds whose home fails, or that lose a link, fail no client of a healthy region.

use tombolo_simulation::{PathKind, Workload};

use crate::coverage::{assert_worlds_hold, plan_of};

#[test]
fn a_failover_is_only_a_pause_and_a_cut_link_moves_no_home() {
    let goals = [PathKind::RedisHomeReplaced, PathKind::RedisWaitedOut];
    assert_worlds_hold(0..4, |seed| plan_of(&[Workload::Failovers], seed), &goals);
}

//! Worlds whose clients keep replicas of their own lose nothing that was acknowledged.

use tombolo_simulation::{FaultKind, PathKind, Workload, WorldPlan};

use crate::coverage::{assert_worlds_hold, plan_of};

fn small(seed: u64) -> WorldPlan {
    let mut plan = plan_of(&[Workload::Devices], seed);
    (plan.regions, plan.run_ms) = (3, 12_000);
    // Only a world that loses no data has Redis clients at a home.
    if seed == 0 {
        plan.faults = vec![FaultKind::LinkSlow, FaultKind::ConnectionReset];
        plan.run_ms = 40_000;
    }
    plan
}

#[test]
fn regions_keep_every_acknowledged_revision_and_edit() {
    let goals = [
        PathKind::RevisionStored,
        PathKind::BranchesCompared,
        PathKind::TextCompacted,
        PathKind::TextsCompared,
        PathKind::RedisKeyCompared,
        PathKind::PoppedAtHome,
        PathKind::RedisStreamCompared,
        PathKind::DeliveredToGroup,
        PathKind::LockedThroughPeer,
        PathKind::RedisCombined,
        PathKind::RedisBlocksCompared,
        PathKind::RedisRanLong,
        PathKind::RedisRepliesCompared,
    ];
    assert_worlds_hold(0..2, small, &goals);
}

//! Worlds whose clients keep replicas of their own lose nothing that was acknowledged.

use tombolo_simulation::{Coverage, PathKind, WorldPlan, run};

fn small(seed: u64) -> WorldPlan {
    let mut plan = WorldPlan::devices(seed);
    (plan.regions, plan.run_ms) = (3, 12_000);
    plan
}

#[test]
fn regions_keep_every_acknowledged_revision_and_edit() {
    let mut coverage = Coverage::default();
    for seed in 0..2 {
        let outcome = run(&small(seed));
        assert_eq!(outcome.violation, None, "seed {seed}");
        coverage.add(&outcome.coverage);
    }
    for goal in [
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
    ] {
        assert!(coverage.paths().any(|(path, count)| path == goal && count > 0), "{goal:?}");
    }
}

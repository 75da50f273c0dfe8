//! Worlds with bounded counters and a custom resolver keep their promises.

use tombolo_simulation::{Coverage, PathKind, WorldPlan, run};

fn small(seed: u64) -> WorldPlan {
    let mut plan = WorldPlan::stock(seed);
    (plan.regions, plan.run_ms) = (3, 15_000);
    plan
}

#[test]
fn stock_keeps_its_floor_and_regions_resolve_conflicts_alike() {
    let mut coverage = Coverage::default();
    for seed in 0..4 {
        let outcome = run(&small(seed));
        assert_eq!(outcome.violation, None, "seed {seed}");
        coverage.add(&outcome.coverage);
    }
    for goal in [PathKind::CheckedOut, PathKind::BelowFloor, PathKind::SoldOut, PathKind::Resolved]
    {
        assert!(coverage.paths().any(|(path, count)| path == goal && count > 0), "{goal:?}");
    }
}

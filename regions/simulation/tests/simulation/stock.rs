//! Worlds with bounded counters and a custom resolver keep their promises.

use tombolo_simulation::{PathKind, Workload, WorldPlan};

use crate::coverage::{assert_worlds_hold, plan_of};

fn small(seed: u64) -> WorldPlan {
    let mut plan = plan_of(&[Workload::Stock], seed);
    (plan.regions, plan.run_ms) = (3, 15_000);
    plan
}

#[test]
fn stock_keeps_its_floor_and_regions_resolve_conflicts_alike() {
    let goals = [PathKind::CheckedOut, PathKind::BelowFloor, PathKind::SoldOut, PathKind::Resolved];
    assert_worlds_hold(0..4, small, &goals);
}

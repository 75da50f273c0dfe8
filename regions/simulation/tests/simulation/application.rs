//! Worlds with documents, transactions, expiry, indexes and the change feed keep their promises.

use tombolo_simulation::{PathKind, Workload, run};

use crate::coverage::{assert_worlds_hold, plan_of};

#[test]
fn an_application_sees_whole_transactions_exact_indexes_and_every_change() {
    let small = |seed| {
        let mut plan = plan_of(&[Workload::Application], seed);
        plan.regions = 3;
        plan.run_ms = 20_000;
        plan
    };
    let goals = [
        PathKind::Transferred,
        PathKind::IndexCompared,
        PathKind::ChangeConsumed,
        PathKind::UnmatchedWatched,
    ];
    assert_worlds_hold(1..4, small, &goals);
}

#[test]
fn sessions_and_feed_positions_outlive_a_home_that_never_returns() {
    let mut plan = plan_of(&[Workload::LostHome], 1);
    (plan.regions, plan.run_ms) = (3, 12_000);
    let outcome = run(&plan);
    assert_eq!(outcome.violation, None);
    assert!(outcome.coverage.paths().any(|path| path == (PathKind::HomeOutlived, 1)));
}

#[test]
fn conflicts_of_idle_items_end_and_take_no_value_with_them() {
    let small = |seed| {
        let mut plan = plan_of(&[Workload::Pruning], seed);
        plan.regions = 3;
        plan.run_ms = 15_000;
        plan
    };
    let goals = [PathKind::ConflictsPruned, PathKind::ExpiredMerged, PathKind::ConversionsAdded];
    assert_worlds_hold(1..4, small, &goals);
}

#[test]
fn caches_end_within_their_bounds_and_know_their_sizes() {
    let long = |seed| {
        let mut plan = plan_of(&[Workload::Caches], seed);
        plan.regions = 3;
        plan.run_ms = 40_000;
        plan
    };
    assert_worlds_hold(1..7, long, &[PathKind::RedisEvicted, PathKind::SpaceErased]);
}

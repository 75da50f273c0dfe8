//! Worlds with documents, transactions, expiry, indexes and the change feed keep their promises.

use tombolo_simulation::{Coverage, PathKind, WorldPlan, run};

#[test]
fn an_application_sees_whole_transactions_exact_indexes_and_every_change() {
    let mut coverage = Coverage::default();
    for seed in 1..4 {
        let mut plan = WorldPlan::application(seed);
        (plan.regions, plan.run_ms) = (3, 20_000);
        let outcome = run(&plan);
        assert_eq!(outcome.violation, None, "seed {seed}");
        coverage.add(&outcome.coverage);
    }
    for goal in [
        PathKind::Transferred,
        PathKind::IndexCompared,
        PathKind::ChangeConsumed,
        PathKind::UnmatchedWatched,
    ] {
        assert!(coverage.paths().any(|(path, count)| path == goal && count > 0), "{goal:?}");
    }
}

#[test]
fn sessions_and_feed_positions_outlive_a_home_that_never_returns() {
    let mut plan = WorldPlan::with_lost_home(1);
    (plan.regions, plan.run_ms) = (3, 12_000);
    let outcome = run(&plan);
    assert_eq!(outcome.violation, None);
    assert!(outcome.coverage.paths().any(|path| path == (PathKind::HomeOutlived, 1)));
}

#[test]
fn conflicts_of_idle_items_end_and_take_no_value_with_them() {
    let mut coverage = Coverage::default();
    for seed in 1..4 {
        let mut plan = WorldPlan::with_pruning(seed);
        (plan.regions, plan.run_ms) = (3, 15_000);
        let outcome = run(&plan);
        assert_eq!(outcome.violation, None, "seed {seed}");
        coverage.add(&outcome.coverage);
    }
    for goal in [PathKind::ConflictsPruned, PathKind::ExpiredMerged, PathKind::ConversionsAdded] {
        assert!(coverage.paths().any(|(path, count)| path == goal && count > 0), "{goal:?}");
    }
}

#[test]
fn caches_end_within_their_bounds_and_know_their_sizes() {
    let mut plan = WorldPlan::with_caches(1);
    plan.regions = 3;
    plan.run_ms = 40_000;
    let outcome = run(&plan);
    assert_eq!(outcome.violation, None);
    for goal in [PathKind::RedisEvicted, PathKind::SpaceErased] {
        assert!(
            outcome.coverage.paths().any(|(path, count)| path == goal && count > 0),
            "{goal:?}"
        );
    }
}

//! A world that no longer reaches its paths would stay green, so each test names the paths that it is for.

use std::ops::Range;

use tombolo_simulation::{Coverage, FixedChoices, PathKind, Workload, WorldPlan, run};

/// Draws a world of one of the `workloads`.
pub(crate) fn plan_of(workloads: &'static [Workload], seed: u64) -> WorldPlan {
    WorldPlan::draw(seed, FixedChoices::of(workloads))
}

/// Asserts that each world keeps every invariant, and that they together reach the `goals`.
pub(crate) fn assert_worlds_hold(
    seeds: Range<u64>,
    plan: fn(u64) -> WorldPlan,
    goals: &[PathKind],
) {
    let mut coverage = Coverage::default();
    for seed in seeds {
        let outcome = run(&plan(seed));
        assert_eq!(outcome.violation, None, "seed {seed}");
        coverage.add(&outcome.coverage);
    }
    for goal in goals {
        assert!(coverage.paths().any(|(path, count)| path == *goal && count > 0), "{goal:?}");
    }
}

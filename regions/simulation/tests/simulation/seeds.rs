//! Chooses the seeds of the long randomized tests.
//!
//! With `TOMBOLO_FEW_SEEDS`, which `ops/check` sets, a test runs its first quarter. The step `random-cases` runs all.

use std::env;
use std::ops::Range;

use tombolo_simulation::{Coverage, PathKind, WorldPlan, run};

fn runs_all() -> bool {
    env::var_os("TOMBOLO_FEW_SEEDS").is_none()
}

/// Returns those of `all` that this run tries: at least one.
pub(crate) fn seeds(all: Range<u64>) -> Range<u64> {
    if runs_all() { all } else { all.start..all.start + (all.end - all.start).div_ceil(4) }
}

/// Asserts that each world keeps every invariant. If all seeds run, they must together reach the `goals`.
pub(crate) fn assert_worlds_hold(all: Range<u64>, plan: fn(u64) -> WorldPlan, goals: &[PathKind]) {
    let mut coverage = Coverage::default();
    for seed in seeds(all) {
        let outcome = run(&plan(seed));
        assert_eq!(outcome.violation, None, "seed {seed}");
        coverage.add(&outcome.coverage);
    }
    if runs_all() {
        for goal in goals {
            assert!(coverage.paths().any(|(path, count)| path == *goal && count > 0), "{goal:?}");
        }
    }
}

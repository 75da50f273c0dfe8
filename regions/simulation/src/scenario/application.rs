//! These scenarios run the application, whose bank has a home, or Redis clients.

use super::Scenario;
use super::Step::{CutOffHome, Expect, Inject, Mend, Ready, Wait};
use crate::coverage::{FaultKind as F, PathKind as P};
use crate::plan::WorldPlan;

/// Runs the workload for that time.
pub(super) fn workload(plan: &mut WorldPlan, run_ms: u64) {
    (plan.has_strategies, plan.has_application, plan.run_ms) = (true, true, run_ms);
}

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "a void version after a collection",
        regions: 3,
        tune: |plan| workload(plan, 13_000),
        steps: &[
            Ready, Wait(2_000), CutOffHome, Wait(5_000), Mend,
            Expect(&[], &[P::VoidVersionRefused]),
        ],
    },
    Scenario {
        name: "leases that are renewed late",
        regions: 3,
        tune: |plan| workload(plan, 12_000),
        steps: &[Ready, Expect(&[], &[P::LeaseRenewed])],
    },
    Scenario {
        name: "Redis clients whose home is cut off",
        regions: 3,
        tune: |plan| {
            workload(plan, 16_000);
            plan.has_only_redis = true;
        },
        // Slow links let a region lag behind the home, and still reach it.
        steps: &[
            Ready, Inject(F::LinkSlow, 0), Inject(F::LinkSlow, 1), Wait(5_000), CutOffHome, Wait(3_000), Mend,
            Expect(&[], &[
                P::RedisCombined, P::RedisRanLong, P::RedisOvertaken, P::WatchCommitted, P::LaggingWatchAborted,
                P::RedisRepliesCompared,
            ]),
        ],
    },
];

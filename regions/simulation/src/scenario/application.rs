//! These scenarios run the application, whose bank has a home, or Redis clients.

use super::Scenario;
use super::Step::{CutOffHome, Expect, Inject, Mend, PutBackWithoutHome, Ready, Wait};
use crate::coverage::{FaultKind as F, PathKind as P};
use crate::plan::{Workload, WorldPlan};

/// Runs the workload for that time.
pub(super) fn workload(plan: &mut WorldPlan, run_ms: u64) {
    (plan.workload, plan.run_ms) = (Workload::Application, run_ms);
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
        name: "followers put back while their home is down",
        regions: 3,
        // The failover first waits 15 s for the home.
        tune: |plan| {
            workload(plan, 28_000);
            plan.tuning.collection_heartbeats = 100_000;
        },
        steps: &[
            Ready, Inject(F::PutBackDuringOutage, 0), Wait(2_000), PutBackWithoutHome,
            Expect(&[], &[P::FailoverSeen, P::VoidedReplaced]),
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
            plan.workload = Workload::Redis;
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

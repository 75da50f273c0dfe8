//! These scenarios run the workload of failovers, which injects its faults itself.

use super::Scenario;
use super::Step::Expect;
use crate::coverage::{FaultKind as F, PathKind as P};
use crate::plan::{Workload, WorldPlan};

/// Runs the workload for that time. It injects the `faults` itself.
fn workload(plan: &mut WorldPlan, run_ms: u64, faults: &[F]) {
    plan.workload = Workload::Failovers;
    plan.run_ms = run_ms;
    plan.faults = faults.to_vec();
}

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "failovers under load",
        regions: 3,
        tune: |plan| {
            workload(plan, 24_000, &[F::RegionCutOff]);
            plan.clients_per_region = 3;
        },
        steps: &[Expect(&[], &[P::RedisHomeReplaced, P::RedisWaitedOut, P::PositionTakenBack])],
    },
    Scenario {
        name: "a former home that loses its disk",
        regions: 3,
        tune: |plan| workload(plan, 16_000, &[F::DirectoryLost]),
        steps: &[Expect(&[F::DirectoryLost], &[P::PositionTakenBack, P::PositionExpired])],
    },
    Scenario {
        name: "calls around a cut link",
        regions: 3,
        tune: |plan| workload(plan, 18_000, &[F::LinkCut, F::LinkCutOneWay]),
        steps: &[Expect(&[], &[P::ServedAroundCut, P::ClaimedAroundCut])],
    },
];

//! These scenarios run the stock workload, and give regions a chance to spend a share twice. One runs devices.

use super::Scenario;
use super::Step::{Copy, Exchange, Expect, Inject, Mend, Open, PutBack, Ready, Wait};
use crate::coverage::{FaultKind as F, PathKind as P};
use crate::plan::{Workload, WorldPlan};

/// Runs the workload for that time.
fn workload(plan: &mut WorldPlan, run_ms: u64) {
    plan.workload = Workload::Stock;
    (plan.run_ms, plan.clients_per_region) = (run_ms, 2);
}

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "sales on both sides of a cut",
        regions: 3,
        tune: |plan| workload(plan, 12_000),
        steps: &[Ready, Inject(F::RegionCutOff, 2), Expect(&[], &[P::Sold, P::AllowanceExhausted])],
    },
    Scenario {
        name: "a share on an old copy",
        regions: 3,
        tune: |plan| workload(plan, 16_000),
        // The third region's absence holds the horizon back, so that the peers accept the copy's writes.
        steps: &[
            Ready, Inject(F::RegionCutOff, 2), Wait(1_000), Copy(1), Wait(3_000),
            Inject(F::RegionCutOff, 1), PutBack(1), Open(1), Wait(1_000), Mend,
            Expect(&[], &[P::IncarnationBegun]),
        ],
    },
    Scenario {
        name: "a share in two histories",
        regions: 2,
        tune: |plan| {
            workload(plan, 20_000);
            plan.faults = vec![F::HistoryForked];
        },
        // The copy comes back so late that no restocking hides the deficit.
        steps: &[
            Ready, Copy(1), Inject(F::RegionCutOff, 1), Wait(4_000), Exchange(1), Ready, Wait(8_000),
            PutBack(1), Expect(&[F::HistoryForked], &[P::ForkRewritten, P::DeficitReported]),
        ],
    },
    Scenario {
        name: "attachments in two histories",
        regions: 2,
        tune: |plan| {
            workload(plan, 20_000);
            (plan.workload, plan.faults) = (Workload::Devices, vec![F::HistoryForked]);
        },
        // The peer collects attachments that the copy's edits have kept.
        steps: &[
            Ready, Wait(2_000), Copy(1), Inject(F::RegionCutOff, 1), Wait(2_000), Exchange(1), Ready,
            Wait(8_000), PutBack(1), Expect(&[F::HistoryForked], &[P::ForkRewritten, P::BranchesCompared]),
        ],
    },
];

//! These scenarios run the workload of homes, quorums and claims.

use super::Step::{CutOffHome, Expect, FillDisk, Inject, Mend, Ready, Until, Wait};
use super::{Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};
use crate::plan::{Workload, WorldPlan};

/// Runs the workload for that time.
fn workload(plan: &mut WorldPlan, run_ms: u64) {
    (plan.workload, plan.run_ms, plan.clients_per_region) = (Workload::Strategies, run_ms, 2);
}

fn with_witness(plan: &mut WorldPlan) {
    workload(plan, 15_000);
    (plan.has_witness, plan.think_ms) = (true, 1_000);
}

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "each region cut off in turn",
        regions: 3,
        tune: |plan| workload(plan, 20_000),
        steps: &[
            Ready, Inject(F::RegionCutOff, 0), Wait(4_000), Mend, Wait(1_500),
            Inject(F::RegionCutOff, 1), Wait(4_000), Mend, Wait(1_500), Inject(F::RegionCutOff, 2),
            Expect(&[], &[P::WriteUnconfirmed]),
        ],
    },
    Scenario {
        name: "a home that is cut off",
        regions: 3,
        // Some client of the home writes right after the cut, and few writes hide a loss.
        tune: |plan| {
            workload(plan, 14_000);
            (plan.clients_per_region, plan.keys) = (6, 12);
        },
        steps: &[
            Ready, CutOffHome, Wait(6_000), Mend, Expect(&[], &[P::FailoverSeen, P::WriteVoided]),
        ],
    },
    Scenario {
        name: "a handover with a full disk",
        regions: 3,
        tune: |plan| {
            workload(plan, 12_000);
            short_logs(plan);
        },
        steps: &[
            Ready, FillDisk(0), Wait(2_000), Inject(F::GracefulRestart, 0), Until(&[P::CleanStop]),
        ],
    },
    Scenario {
        name: "a clock ahead behind slow links",
        regions: 3,
        tune: |plan| workload(plan, 15_000),
        // With a second wrong clock, no majority outvotes the first.
        steps: &[
            Ready, Inject(F::ClockJumpedAhead, 0), Inject(F::ClockJumpedBack, 1), Inject(F::LinkSlow, 0),
            Inject(F::LinkSlow, 0),
        ],
    },
    Scenario {
        name: "a witness that fails",
        regions: 2,
        tune: with_witness,
        steps: &[
            Ready, Inject(F::WitnessKilled, 0), Wait(1_000), Ready, Inject(F::WitnessCutOff, 0),
            Wait(2_000), Mend, Inject(F::WitnessLost, 0),
        ],
    },
    Scenario {
        name: "a survivor with its witness",
        regions: 2,
        tune: with_witness,
        steps: &[Ready, Inject(F::PeersDown, 1), Until(&[P::PromotionNeedless])],
    },
    Scenario {
        name: "a survivor without its witness",
        regions: 2,
        tune: with_witness,
        steps: &[Ready, Inject(F::OthersDown, 1), Until(&[P::Promoted])],
    },
    Scenario {
        name: "the second of two regions survives",
        regions: 2,
        tune: |plan| workload(plan, 15_000),
        steps: &[Ready, Inject(F::OthersDown, 1), Until(&[P::Promoted])],
    },
];

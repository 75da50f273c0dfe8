//! In these scenarios the writes go on while a region copies, until no journal reaches back to the copy's start.

use super::Step::{Cut, Expect, Fill, Inject, Kill, Mend, Quiet, Ready, Start, Until, Wait};
use super::{SILENCE, Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};
use crate::plan::WorldPlan;

/// Makes a copy take seconds.
fn slow_copies(plan: &mut WorldPlan) {
    short_logs(plan);
    plan.tuning.sync_us = 20_000;
    plan.tuning.held_back_bytes_max = 32_768;
}

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "a transfer that outlasts the journals",
        regions: 3,
        tune: slow_copies,
        // Two regions write, so the spool has streams that depend on each other.
        steps: &[
            Quiet, Ready, Inject(F::RegionCutOff, 2), Wait(SILENCE), Fill(0), Wait(1_000), Mend,
            Until(&[P::SpoolBegun]), Fill(1), Fill(0), Fill(1),
            Until(&[P::JournalOutlasted, P::SpoolReplayed, P::CaughtUp]),
        ],
    },
    Scenario {
        name: "a donor that restarts during a transfer",
        regions: 2,
        tune: slow_copies,
        steps: &[
            Quiet, Ready, Cut(0, 1), Wait(SILENCE), Fill(0), Wait(1_000), Mend, Until(&[P::SpoolBegun]),
            Fill(0), Until(&[P::CatchUpBegun]), Wait(200), Kill(0), Start(0), Fill(0),
            Until(&[P::CaughtUp]), Expect(&[], &[P::SpoolReplayed]),
        ],
    },
    Scenario {
        name: "a transfer that outgrows its spool",
        regions: 2,
        tune: |plan| {
            slow_copies(plan);
            plan.tuning.spool_bytes_max = 512;
        },
        steps: &[
            Quiet, Ready, Cut(0, 1), Wait(SILENCE), Fill(0), Wait(1_000), Mend, Until(&[P::SpoolBegun]),
            Fill(0), Fill(0), Until(&[P::SpoolClosed, P::CaughtUp]),
        ],
    },
];

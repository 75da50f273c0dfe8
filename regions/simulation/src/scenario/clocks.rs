//! These scenarios have one clock that is days ahead, and is then corrected.

use super::Scenario;
use super::Step::{Expect, Inject, Mend, Ready, Wait};
use crate::coverage::{FaultKind as F, PathKind as P};

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "a clock that is corrected",
        regions: 2,
        tune: |_| {},
        steps: &[
            Ready, Inject(F::ClockFarAhead, 0), Wait(1_000), Mend, Wait(4_000),
            Expect(&[], &[P::OwnTimeWritten]),
        ],
    },
    Scenario {
        name: "retries under a clock that is outvoted",
        regions: 3,
        tune: |plan| plan.run_retries(12_000),
        steps: &[
            Ready, Wait(1_000), Inject(F::ClockFarAhead, 1), Inject(F::LinkSlow, 0), Inject(F::LinkSlow, 1),
            Expect(&[], &[P::ClockOutvoted, P::DoubleReported]),
        ],
    },
    Scenario {
        name: "an archive whose clock is corrected",
        regions: 1,
        tune: |plan| plan.archive_every_ms = Some(700),
        steps: &[
            Ready, Wait(1_000), Inject(F::ClockFarAhead, 0), Wait(2_000), Mend, Wait(4_000),
            Expect(&[], &[P::MisdatedPieceRestored]),
        ],
    },
];

//! These scenarios run clients that retry keyed increments.

use super::Step::{Expect, Inject, Kill, Mend, Ready, Start, Wait};
use super::{Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "retries behind slow links",
        regions: 3,
        tune: |plan| plan.run_retries(12_000),
        // A region behind a slow link lags behind the sessions, and still reaches the peer that has them.
        steps: &[
            Ready, Inject(F::LinkSlow, 0), Inject(F::LinkSlow, 1),
            Expect(&[], &[P::ForwardedKeyRetried, P::RetriedElsewhere, P::DoubleReported]),
        ],
    },
    Scenario {
        name: "a restart between two attempts",
        regions: 2,
        tune: |plan| {
            plan.run_retries(12_000);
            plan.clients_per_region = 6;
        },
        // The second region still forwards attempts, but gets neither their answers nor their changes.
        steps: &[
            Ready, Inject(F::LinkCutOneWay, 0), Wait(1_000), Kill(1), Wait(200), Start(1), Wait(4_000), Mend,
            Expect(&[], &[P::ForwardedKeyRetried, P::RetriedAfterRestart]),
        ],
    },
    Scenario {
        name: "doubles in a state transfer",
        regions: 3,
        tune: |plan| {
            plan.run_retries(13_000);
            short_logs(plan);
        },
        steps: &[Ready, Inject(F::RegionCutOff, 2), Expect(&[], &[P::CaughtUp, P::DoubleExcepted])],
    },
];

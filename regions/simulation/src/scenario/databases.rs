//! These scenarios freeze the holder of a lease, and fail and restore its database.

use super::Step::{Cut, Inject, Kill, Mend, Ready, Start, Until, Wait};
use super::{Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "a frozen holder",
        regions: 2,
        // A group is then nearly always on its way to the database.
        tune: |plan| {
            (plan.has_databases, plan.tuning.sync_us) = (true, 100_000);
            (plan.think_ms, plan.clients_per_region) = (200, 2);
        },
        steps: &[Ready, Wait(500), Inject(F::HolderFrozen, 0), Until(&[P::HolderDeposed]), Ready, Wait(500)],
    },
    Scenario {
        name: "a takeover during a partition",
        regions: 2,
        tune: |plan| plan.has_databases = true,
        steps: &[
            Ready, Wait(1_000), Cut(0, 1), Kill(0), Start(0), Until(&[P::IncarnationInherited]), Wait(500), Mend, Ready,
        ],
    },
    Scenario {
        name: "a failing database",
        regions: 2,
        tune: |plan| {
            short_logs(plan);
            plan.has_databases = true;
        },
        steps: &[
            Ready, Inject(F::DatabaseAnswersLost, 0), Wait(3_000), Inject(F::DatabaseRestarted, 0),
            Until(&[P::LeaseEnded]), Ready, Inject(F::DatabaseRolledBack, 0), Until(&[P::RollbackNoticed]), Ready,
        ],
    },
];

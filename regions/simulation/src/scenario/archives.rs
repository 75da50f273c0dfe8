//! These scenarios archive the regions' changes, and restore them to drawn times.

use super::Step::{Equal, Expect, Fill, Inject, Kill, Mend, Quiet, Ready, Start, Until, Wait};
use super::{Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "archives with a clock behind",
        regions: 2,
        tune: |plan| plan.archive_every_ms = Some(4_000),
        steps: &[
            Ready, Inject(F::ClockJumpedBack, 1), Wait(8_000), Expect(&[], &[P::LeftOutWithItsCause]),
        ],
    },
    Scenario {
        name: "archivers that crash behind a cut",
        regions: 3,
        tune: |plan| {
            plan.archive_every_ms = Some(700);
            plan.faults = vec![F::ArchiverCrashed];
        },
        // A restart beside an absent peer begins a new incarnation. The archive must go on.
        steps: &[
            Ready, Inject(F::RegionCutOff, 2), Wait(2_000), Kill(0), Start(0), Wait(12_000), Mend,
            Expect(&[F::ArchiverCrashed], &[P::LaterArchiveRestored]),
        ],
    },
    Scenario {
        name: "an archive with a gap",
        regions: 2,
        tune: |plan| {
            plan.archive_every_ms = Some(700);
            short_logs(plan);
        },
        steps: &[
            Quiet, Ready, Equal, Wait(1_000), Inject(F::RegionCutOff, 1), Fill(0), Fill(0), Wait(3_000),
            Mend, Until(&[P::CaughtUp, P::ArchiveEnded]), Expect(&[], &[P::RestoredToTime]),
        ],
    },
];

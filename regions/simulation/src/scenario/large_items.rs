//! In these scenarios ordinary items count as large in the first two regions. The third stores whole rows.

use super::ItemCall::Put;
use super::Step::{
    Ask, Copy, CutOffHome, Equal, Exchange, Expect, Fill, Inject, Kill, Mend, PutBack, Quiet,
    Ready, Start, Until, Wait,
};
use super::{SILENCE, Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};
use crate::plan::Workload;

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "large items through a crash, a transfer and a repair",
        regions: 3,
        tune: |plan| {
            short_logs(plan);
            plan.has_tiny_thresholds = true;
            plan.faults = vec![F::RowSetBack];
        },
        steps: &[
            Ready, Wait(1_500), Inject(F::PowerCut, 1), Ready, Inject(F::RegionCutOff, 0), Wait(SILENCE), Fill(2),
            Wait(1_000), Mend, Until(&[P::CaughtUp]),
            Expect(&[], &[P::PagedInFile, P::LargeItemLoaded, P::LargeItemEvicted, P::JoinedBeside]),
            Expect(&[], &[P::TurnTaken, P::PreparedBeside, P::RunInLargeFile]),
        ],
    },
    Scenario {
        name: "large items on both sides of a fork",
        regions: 2,
        tune: |plan| {
            plan.has_tiny_thresholds = true;
            plan.tuning.seal_bytes = 2_048;
            plan.faults = vec![F::HistoryForked];
        },
        steps: &[
            Ready, Wait(2_000), Quiet, Equal, Copy(1), Inject(F::RegionCutOff, 1), Wait(SILENCE), Ask(1, 1, Put),
            Exchange(1), Ready, Ask(0, 1, Put), Equal, PutBack(1), Until(&[P::ForkRecovered, P::PagedInFile]),
        ],
    },
    Scenario {
        name: "large items in a database through a takeover",
        regions: 2,
        tune: |plan| {
            plan.has_databases = true;
            plan.has_tiny_thresholds = true;
            plan.tuning.seal_bytes = 2_048;
        },
        steps: &[Ready, Until(&[P::PagedInDatabase]), Kill(0), Start(0), Ready, Wait(500)],
    },
    Scenario {
        name: "large Redis keys on both engines through a failover",
        regions: 3,
        tune: |plan| {
            super::application::workload(plan, 9_000);
            plan.workload = Workload::Redis;
            plan.has_databases = true;
            plan.has_tiny_thresholds = true;
        },
        steps: &[
            Ready, Wait(2_500), CutOffHome, Until(&[P::FailoverSeen]), Mend, Kill(0), Start(0),
            Expect(&[], &[P::PagedInDatabase, P::PagedInFile, P::RedisCleared]),
        ],
    },
];

//! These scenarios cut and damage links, and let regions write apart.

use tombolo_datatypes::SettleAction::{Dismiss, Undo};

use super::ItemCall::{Create, Delete, Pair, Put, Read, Settle};
use super::Step::{
    Ask, Cut, Equal, Expect, Fill, Inject, LoseAnswers, Mend, Quiet, Ready, Truncate, Until, Wait,
};
use super::{SILENCE, Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};

const FRAME_FAULTS: &[F] = &[
    F::FrameDuplicated,
    F::FrameReordered,
    F::FrameTruncated,
    F::FrameFlipped,
    F::FrameUnknown,
    F::FrameReplayed,
];

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "damaged frames",
        regions: 2,
        tune: |plan| {
            for fault in FRAME_FAULTS {
                plan.network.one_in(*fault).into_iter().for_each(|one_in| *one_in = 30);
            }
            plan.network.replay_one_in = 5;
        },
        steps: &[
            Quiet, Wait(10_000), Inject(F::ConnectionReset, 0), Expect(FRAME_FAULTS, &[P::FrameRefused]),
        ],
    },
    Scenario {
        name: "a damaged last batch",
        regions: 2,
        tune: |_| {},
        steps: &[Quiet, Ready, Wait(4_000), Truncate(true), Ask(1, 1, Put), Wait(20), Truncate(false)],
    },
    Scenario {
        name: "bad links and clocks",
        regions: 2,
        tune: |_| {},
        steps: &[
            Ready, Inject(F::ClockSkewed, 0), Inject(F::ClockJumpedAhead, 1), Inject(F::LinkSlow, 0),
            Wait(500), Inject(F::LinkCutOneWay, 0), Until(&[P::SilenceNoticed]), Mend,
            Inject(F::ClockDrifted, 0), Inject(F::ClockJumpedBack, 1), Inject(F::LinkPaused, 0),
            Wait(500), Mend, Inject(F::LinkFlapped, 0), Wait(500), Mend, Inject(F::LinkCut, 0),
            Inject(F::ProcessPaused, 1),
        ],
    },
    Scenario {
        name: "narrow links",
        regions: 2,
        tune: |_| {},
        steps: &[
            Ready, Inject(F::LinkThin, 0), Wait(10_000), Mend, Inject(F::LargePacketsLost, 0),
            Inject(F::GracefulRestart, 0), Until(&[P::PaddingLost]),
        ],
    },
    Scenario {
        name: "an answer before its question",
        regions: 3,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Cut(0, 2), Ask(0, 0, Put), Ask(0, 1, Put), Wait(100), Ask(2, 2, Put),
            Until(&[P::HeldBack]),
        ],
    },
    Scenario {
        name: "a conflict",
        regions: 2,
        // Both writes get the same stamp.
        tune: |plan| plan.clock_tick_ms = 1_000,
        steps: &[
            Quiet, Ready, Inject(F::RegionCutOff, 1), Wait(2_000), Ask(0, 0, Put), Ask(1, 1, Put),
            Ask(0, 1, Read), Mend, Equal, Ask(0, 0, Create), Ask(0, 0, Settle(Dismiss)),
            Ask(0, 0, Settle(Undo)), Ask(0, 0, Pair),
            Expect(&[], &[
                P::RefusedStale, P::ConditionUnmet, P::ConflictSettled, P::SettlementUndone, P::ConflictKept,
                P::SeveralWritten,
            ]),
        ],
    },
    Scenario {
        name: "a write beside a deletion",
        regions: 3,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Ask(0, 0, Put), Equal, Inject(F::RegionCutOff, 2), Ask(2, 2, Put),
            Ask(0, 0, Delete), Wait(5_000),
        ],
    },
    Scenario {
        name: "lost answers",
        regions: 1,
        tune: |plan| (plan.answer_lost_one_in, plan.clients_per_region) = (2, 16),
        steps: &[Ready, LoseAnswers, Wait(10_000), Expect(&[F::AnswerLost], &[P::Repeated])],
    },
    Scenario {
        name: "keys that are only on disk",
        regions: 2,
        tune: |plan| {
            plan.answer_lost_one_in = 2;
            plan.tuning.seal_bytes = 1;
        },
        steps: &[Ready, LoseAnswers, Wait(10_000), Expect(&[F::AnswerLost], &[P::RepeatedFromState])],
    },
    Scenario {
        name: "a region behind the logs",
        regions: 2,
        tune: short_logs,
        steps: &[
            Quiet, Ready, Inject(F::RegionCutOff, 1), Wait(SILENCE), Fill(0), Wait(500), Mend,
            Until(&[P::PastTheLog, P::CatchUpBegun]),
        ],
    },
];

//! These scenarios change the members, upgrade them, and start processes that are none of them.

use super::ItemCall::Put;
use super::Scenario;
use super::Step::{
    Ask, Equal, Expect, Fill, Inject, Kill, Mend, Quiet, Ready, Return, Start, Until, Wait,
};
use crate::coverage::{FaultKind as F, PathKind as P};

/// The time after which a cluster counts as calm, in ms.
const CALM: u64 = 2_500;

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "an added region",
        regions: 2,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Inject(F::RegionAdded, 0), Until(&[P::MemberAdded]), Ready, Ask(0, 2, Put),
            Until(&[P::NewcomerWrote]),
        ],
    },
    Scenario {
        name: "a removed sequencer",
        regions: 3,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Inject(F::OrdererRemoved, 0), Until(&[P::MemberRemoved, P::RemovalLearned]),
            Ready, Ask(0, 0, Put), Until(&[P::WriteOfRemovedRefused, P::RemovedRefused]),
        ],
    },
    Scenario {
        name: "a region that is removed while it is down",
        regions: 3,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Kill(2), Inject(F::RegionRemoved, 2), Until(&[P::MemberRemoved]), Ready,
            Start(2), Until(&[P::RemovalTold]), Return(2), Until(&[P::NewcomerOutdated]),
            Expect(&[F::RegionReturned], &[]),
        ],
    },
    Scenario {
        name: "a rolling upgrade",
        regions: 2,
        tune: |plan| plan.faults = vec![F::ProcessUpgraded],
        steps: &[
            Quiet, Ready, Inject(F::ProcessUpgraded, 0), Until(&[P::CleanStop]), Ready,
            Inject(F::LinkCut, 0), Wait(CALM), Fill(0), Fill(0), Fill(0), Mend,
            Until(&[P::NewerKindRefused]), Inject(F::ProcessUpgraded, 0), Until(&[P::ProtocolRefused]),
            Expect(&[F::NewerKindWritten], &[]),
        ],
    },
    Scenario {
        name: "a forged change",
        regions: 2,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Ask(0, 0, Put), Equal, Kill(1), Inject(F::ChangeForged, 0),
            Until(&[P::Quarantined]),
        ],
    },
    Scenario {
        name: "a second process",
        regions: 2,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Wait(CALM), Inject(F::StartedTwice, 1), Until(&[P::SecondRefused]),
            Inject(F::RegionCutOff, 1), Inject(F::StartedTwice, 1), Until(&[P::SecondLetIn]),
        ],
    },
    Scenario {
        name: "a second process whose peer fails",
        regions: 2,
        tune: |_| {},
        // The peer has refused it once by then.
        steps: &[
            Quiet, Ready, Inject(F::StartedTwice, 1), Wait(1_000), Kill(0), Until(&[P::SecondRefused]),
        ],
    },
];

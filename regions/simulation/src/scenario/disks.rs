//! These scenarios crash processes, and fill, damage, lose and roll back their disks.

use super::ItemCall::{Delete, Disable, Enable, Put, Read};
use super::Step::{
    Ask, BackUp, Compare, Copy, Corrupt, Equal, Exchange, Expect, Fill, FillDisk, Inject, Kill,
    Mend, Open, PutBack, Quiet, Ready, Restore, Start, StartAndCrash, Until, Wait,
};
use super::{SILENCE, Scenario, short_logs};
use crate::coverage::{FaultKind as F, PathKind as P};

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario {
        name: "crashes under load",
        regions: 2,
        // A group is then nearly always on its way to the disk.
        tune: |plan| (plan.tuning.sync_us, plan.think_ms, plan.clients_per_region) = (100_000, 200, 2),
        steps: &[
            Ready, Wait(500), Inject(F::PowerCut, 0), Ready, Wait(500), Inject(F::ProcessKilled, 1),
            Ready, Wait(500), Inject(F::PowerCut, 0), Ready,
            Expect(&[], &[P::LinkUp, P::Reopened, P::LookedThrough, P::IncarnationConfirmed]),
        ],
    },
    Scenario {
        name: "failing disks",
        regions: 2,
        tune: |_| {},
        steps: &[
            Ready, Inject(F::SyncFailed, 0), Until(&[P::Renewed]), Ready,
            Inject(F::DiskLied, 1), Wait(500), Inject(F::PowerCut, 1), Ready,
            Inject(F::CrashAtCall, 0), Wait(1_000),
        ],
    },
    Scenario {
        name: "a damaged directory",
        regions: 2,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Kill(1), Compare(0), Until(&[P::DialFailed, P::NotCompared]),
            StartAndCrash(1), Ready, Kill(1), Corrupt(1), Start(1), Until(&[P::DamageRefused]),
            Until(&[P::TakenBackFirst]), Open(1), Ask(1, 1, Read),
            Until(&[P::RefusedSilent, P::CaughtUp, P::Compared]),
            Expect(&[F::CrashInRecovery], &[]),
        ],
    },
    Scenario {
        name: "a full disk",
        regions: 2,
        tune: short_logs,
        steps: &[
            Quiet, Ready, FillDisk(1), Fill(1), Until(&[P::StorageFull]),
            Ask(0, 0, Put), Ask(0, 1, Read), Until(&[P::WaitedForSession, P::Forwarded]),
            Mend, Until(&[P::RoomAgain]), Expect(&[F::DiskFull], &[]),
        ],
    },
    Scenario {
        name: "a slow disk",
        regions: 1,
        tune: |plan| {
            short_logs(plan);
            plan.tuning.materialize_us = 200_000;
        },
        steps: &[Quiet, Ready, Inject(F::DiskSlow, 0), Fill(0), Until(&[P::OverlayFull])],
    },
    Scenario {
        name: "a deleted item",
        regions: 2,
        tune: short_logs,
        steps: &[
            Quiet, Ready, Ask(0, 0, Put), Equal, Ask(0, 0, Delete), Fill(0), Wait(4_000), Fill(0),
            Wait(500), Expect(&[], &[P::CutAgreed, P::Materialized, P::ItemForgotten]),
        ],
    },
    Scenario {
        name: "lost rows",
        regions: 2,
        tune: |plan| plan.faults = vec![F::RowSetBack],
        // Equal values, which cancel each other in a weak digest.
        steps: &[
            Quiet, Ready, Ask(0, 0, Enable("enabled", "a")), Ask(0, 0, Enable("enabled", "b")),
            Ask(0, 0, Enable("disabled", "a")), Ask(0, 0, Enable("disabled", "b")),
            Expect(&[F::RowSetBack], &[P::ComparedSame, P::Repaired, P::FrameSplit]),
        ],
    },
    Scenario {
        name: "a lost write of a session",
        regions: 2,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Inject(F::RegionCutOff, 1), Wait(SILENCE), Ask(1, 1, Put),
            Inject(F::DirectoryLost, 1), Mend, Ready, Wait(SILENCE), Ask(1, 0, Read),
            Until(&[P::SessionLetGo]),
        ],
    },
    Scenario {
        name: "a donor that loses its directory",
        regions: 2,
        tune: |_| {},
        // The recipient has merged a part whose changes then exist nowhere.
        steps: &[
            Ready, Wait(2_000), Inject(F::DirectoryLost, 1), Until(&[P::TakenBackFirst, P::SpoolBegun]),
            Quiet, Inject(F::DirectoryLost, 0),
            Until(&[P::CatchUpWaited, P::CatchUpBrokenOff, P::GivenUp]),
        ],
    },
    Scenario {
        name: "an old copy",
        regions: 2,
        tune: |_| {},
        steps: &[
            Quiet, Ready, Inject(F::ImageRestored, 1), Ask(1, 1, Put), Equal, Wait(4_000),
            Inject(F::RegionCutOff, 1), PutBack(1), Open(1), Ask(0, 1, Read), Ask(0, 1, Put), Mend,
            Until(&[P::IncarnationBegun, P::BeforeTheCut]),
        ],
    },
    Scenario {
        name: "recovered writes of an old copy",
        regions: 2,
        tune: |plan| plan.faults = vec![F::HistoryForked],
        steps: &[
            Quiet, Ready, Copy(1), Ask(1, 1, Put), Equal, Wait(4_000),
            Inject(F::RegionCutOff, 1), PutBack(1), Open(1), Ask(0, 1, Put), Mend,
            Until(&[P::BeforeTheCut, P::ForkRewritten, P::ForkRecovered]),
        ],
    },
    Scenario {
        name: "a clone and a backup",
        regions: 2,
        tune: |_| {},
        steps: &[
            Ready, Inject(F::DirectoryCloned, 1), Until(&[P::CleanStop]), Ready, PutBack(1), Ready,
            BackUp(0), Wait(500), Restore(0), Ready, Inject(F::GracefulRestart, 1),
            Expect(&[F::BackupRestored], &[]),
        ],
    },
    Scenario {
        name: "a fork",
        regions: 2,
        tune: |plan| plan.faults = vec![F::HistoryForked],
        steps: &[
            Quiet, Ready, Copy(1), Inject(F::RegionCutOff, 1), Wait(SILENCE), Ask(1, 1, Put),
            Exchange(1), Ready, Ask(0, 1, Put), Equal, PutBack(1),
            Until(&[P::ForkFound, P::ForkRewritten, P::ForkRecovered]),
            Expect(&[F::HistoryForked], &[]),
        ],
    },
    Scenario {
        name: "a flag on both sides of a fork",
        regions: 2,
        tune: |plan| plan.faults = vec![F::HistoryForked],
        // The horizon passes the cleared flag before the recovered write arrives.
        steps: &[
            Quiet, Ready, Copy(1), Inject(F::RegionCutOff, 1), Wait(SILENCE),
            Ask(1, 1, Enable("disabled", "a")), Exchange(1), Ready, Ask(0, 1, Disable("disabled", "a")),
            Equal, Wait(4_000), PutBack(1), Until(&[P::ForkRecovered]),
            Expect(&[], &[P::CutAgreed, P::ConflictKept]),
        ],
    },
    Scenario {
        name: "two forks at once",
        regions: 3,
        tune: |plan| plan.faults = vec![F::HistoryForked],
        steps: &[
            Quiet, Ready, Copy(1), Inject(F::RegionCutOff, 1), Wait(SILENCE), Ask(1, 1, Put),
            Exchange(1), Ready, Ask(0, 1, Put), Equal,
            Copy(2), Inject(F::RegionCutOff, 2), Wait(SILENCE), Ask(2, 2, Put),
            Exchange(2), Ready, Ask(0, 2, Put), Equal,
            PutBack(1), PutBack(2), Until(&[P::ForkRewritten, P::ForkRecovered]),
        ],
    },
    Scenario {
        name: "a fork whose peer rolls back",
        regions: 2,
        tune: |plan| plan.faults = vec![F::HistoryForked],
        // The rewritten change waits for a lost one, and the links must go idle all the same.
        steps: &[
            Quiet, Ready, Copy(1), Inject(F::RegionCutOff, 1), Wait(SILENCE), Ask(1, 1, Put),
            Exchange(1), Ready, Ask(0, 1, Put), Equal, Copy(0), Ask(0, 0, Put), PutBack(1),
            Until(&[P::ForkRewritten]), Kill(1), PutBack(0), Open(0), Start(1),
        ],
    },
    Scenario {
        name: "a fork beyond the logs",
        regions: 2,
        tune: |plan| {
            short_logs(plan);
            plan.faults = vec![F::HistoryForked];
        },
        steps: &[
            Quiet, Ready, Copy(1), Inject(F::RegionCutOff, 1), Wait(SILENCE), Fill(1), Wait(500),
            Exchange(1), Ready, Ask(0, 1, Put), Equal, PutBack(1), Until(&[P::ForkGivenUp]),
        ],
    },
];

//! This module plans worlds with homes, quorums and global claims.

use super::{Outage, WorldPlan};
use crate::Random;
use crate::coverage::FaultKind;
use crate::network::NetworkConditions;

/// The faults under which the strategies keep their promises. A world loses one directory at most.
const FAULTS: [FaultKind; 20] = [
    FaultKind::ProcessKilled,
    FaultKind::PowerCut,
    FaultKind::CrashAtCall,
    FaultKind::ProcessPaused,
    FaultKind::GracefulRestart,
    FaultKind::DiskFull,
    FaultKind::DiskSlow,
    FaultKind::DirectoryLost,
    FaultKind::LinkCut,
    FaultKind::LinkCutOneWay,
    FaultKind::LinkFlapped,
    FaultKind::RegionCutOff,
    FaultKind::LinkSlow,
    FaultKind::LinkPaused,
    FaultKind::ConnectionReset,
    FaultKind::ClockJumpedAhead,
    FaultKind::ClockJumpedBack,
    FaultKind::DiskHung,
    FaultKind::DialsOutBarred,
    FaultKind::DialsInBarred,
];

const WITNESS_FAULTS: [FaultKind; 4] = [
    FaultKind::WitnessKilled,
    FaultKind::WitnessCutOff,
    FaultKind::WitnessLost,
    FaultKind::PeersDown,
];

impl WorldPlan {
    /// Plans the outage that takes the place of [`Self::strategies`] for one seed in 16.
    pub fn occasional_outage(seed: u64) -> Option<Self> {
        let fault = Self::OUTAGES[(seed / 32 % 4) as usize];
        (seed % 32 >= 30).then(|| Self::outage(seed, fault))
    }

    /// The faults under which a home is heard, but cannot get writes confirmed.
    pub const OUTAGES: [FaultKind; 4] = [
        FaultKind::DiskHung,
        FaultKind::DiskFull,
        FaultKind::DialsOutBarred,
        FaultKind::DialsInBarred,
    ];

    /// Plans a world in which one of [`Self::OUTAGES`] strikes the home of several tables, and lasts. The
    /// other regions must serve the tables meanwhile. With an even seed the home also leads the agreement.
    pub fn outage(seed: u64, fault: FaultKind) -> Self {
        let outage = Some(Outage { fault, region: usize::from(!seed.is_multiple_of(2)) });
        Self { outage, run_ms: 45_000, faults: vec![fault], ..Self::three_or_five(seed) }
    }

    /// Plans two, three or five regions whose tables have homes, quorums and global claims.
    pub fn strategies(seed: u64) -> Self {
        let mut plan = Self::three_or_five(seed);
        plan.draw_voters();
        if plan.regions > 2 && !plan.allows(FaultKind::OthersDown) {
            plan.absent_region = (seed % 4 == 3).then_some("absent");
            plan.faults.extend(seed.is_multiple_of(4).then_some(FaultKind::RegionAdded));
        }
        plan
    }

    /// Plans three or five regions with documents, transactions, expiry, indexes and a consumer of the feed.
    pub fn application(seed: u64) -> Self {
        let mut plan = Self { has_application: true, run_ms: 30_000, ..Self::three_or_five(seed) };
        plan.tuning.seal_bytes = Random::new(seed).pick([8_192, 65_536]);
        plan
    }

    /// Plans the loss of a home that takes the place of [`Self::application`] for one seed in five.
    pub fn occasional_loss(seed: u64) -> Option<Self> {
        seed.is_multiple_of(5).then(|| Self::with_lost_home(seed))
    }

    /// Plans a world of the application in which the home of the bank is cut off, and never returns.
    pub fn with_lost_home(seed: u64) -> Self {
        Self { loses_home: true, run_ms: 20_000, faults: Vec::new(), ..Self::application(seed) }
    }

    /// Plans the pruning of conflicts that takes the place of [`Self::application`] for one seed in ten.
    pub fn occasional_pruning(seed: u64) -> Option<Self> {
        (seed % 10 == 7).then(|| Self::with_pruning(seed))
    }

    /// Plans a world whose clients leave conflicts in idle items. No clock jumps, because that can delay their end.
    pub fn with_pruning(seed: u64) -> Self {
        let mut plan = Self { prunes_conflicts: true, ..Self::application(seed) };
        let jumps =
            [FaultKind::ClockSkewed, FaultKind::ClockJumpedAhead, FaultKind::ClockJumpedBack];
        plan.faults.retain(|fault| !jumps.contains(fault));
        plan
    }

    /// Plans the caches that take the place of [`Self::application`] for one seed in ten.
    pub fn occasional_caches(seed: u64) -> Option<Self> {
        (seed % 10 == 4).then(|| Self::with_caches(seed))
    }

    /// Plans a world whose Redis clients overfill caches, while operators change the spaces.
    pub fn with_caches(seed: u64) -> Self {
        Self { has_caches: true, ..Self::application(seed) }
    }

    /// Plans a world whose operator adds a region that never starts. The tables must serve as before.
    pub fn with_absent_region(seed: u64) -> Self {
        Self { absent_region: Some("absent"), ..Self::three_or_five(seed) }
    }

    pub(super) fn three_or_five(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x40e5_0f7a);
        let mut plan = Self::single(seed, 1);
        plan.draw_thresholds();
        plan.has_strategies = true;
        plan.regions = random.pick([3, 3, 3, 5]);
        plan.run_ms = random.pick([30_000, 60_000]);
        plan.faults = FAULTS.into_iter().filter(|_| random.one_in(3)).collect();
        plan.draw_bottlenecks();
        plan.fault_every_ms = random.pick([2_000, 4_000, 8_000]);
        plan.clients_per_region = random.pick([2, 3]);
        plan.think_ms = random.pick([200, 1_000]);
        plan.keys = random.pick([1, 2, 4]);
        if !random.one_in(4) {
            plan.network =
                NetworkConditions { jitter_us_max: 2_000, ..NetworkConditions::default() };
        }
        let tuning = &mut plan.tuning;
        (tuning.heartbeat_ms, tuning.silence_ms_max) = (250, 1_250);
        tuning.sync_us = random.pick([200, 2_000]);
        tuning.segment_bytes = random.pick([4_096, 65_536]);
        tuning.journal_bytes_max = tuning.segment_bytes * random.pick([2, 10_000]);
        plan
    }

    /// Gives some worlds two regions, most of them with a witness, and some a promotion.
    fn draw_voters(&mut self) {
        let mut random = Random::new(self.seed ^ 0x717e_550f);
        if random.one_in(3) {
            (self.regions, self.has_witness) = (2, !random.one_in(3));
        }
        if self.has_witness {
            self.faults.extend(WITNESS_FAULTS.into_iter().filter(|_| random.one_in(2)));
        }
        if random.one_in(4) {
            self.faults.push(FaultKind::OthersDown);
        }
        // A region that serves alone holds the only copy of its writes.
        if self.regions == 2 || self.allows(FaultKind::OthersDown) {
            self.faults.retain(|fault| *fault != FaultKind::DirectoryLost);
        }
    }
}

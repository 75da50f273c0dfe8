//! This module plans worlds whose regions archive their changes, and are restored to drawn times.

use super::WorldPlan;
use super::databases::FILE_FAULTS;
use crate::Random;
use crate::coverage::FaultKind as F;

/// The faults that the multi-leader worlds draw from. None forks a stream or changes the members.
const FAULTS: [F; 16] = [
    F::ProcessKilled,
    F::PowerCut,
    F::CrashAtCall,
    F::ProcessPaused,
    F::GracefulRestart,
    F::DiskFull,
    F::DirectoryLost,
    F::LinkCut,
    F::LinkCutOneWay,
    F::RegionCutOff,
    F::LinkSlow,
    F::ClockSkewed,
    F::ClockJumpedAhead,
    F::ClockJumpedBack,
    F::AnswerLost,
    F::RowSetBack,
];

impl WorldPlan {
    /// Plans a world whose regions archive their changes. An even seed has the multi-leader clients, and an odd one the
    /// workload of strategies.
    pub fn archives(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0xa2c1_0f7a);
        let mut plan = if seed.is_multiple_of(2) {
            let mut plan = Self::swarm(seed);
            plan.regions = plan.regions.min(4);
            plan.clients_per_region = 2;
            plan.think_ms = 500;
            plan.fault_every_ms = 3_000;
            plan.clock_tick_ms = 1;
            plan.faults = FAULTS.into_iter().filter(|_| random.one_in(3)).collect();
            plan
        } else {
            Self { regions: 3, ..Self::three_or_five(seed) }
        };
        plan.run_ms = 30_000;
        plan.faults.extend([F::RegionCutOff, F::ArchiverCrashed]);
        plan.archive_every_ms = Some(random.pick([700, 2_000, 5_000]));
        if random.one_in(4) {
            plan.has_databases = true;
            plan.faults.retain(|fault| !FILE_FAULTS.contains(fault));
        }
        plan
    }
}

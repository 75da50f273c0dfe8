//! This module plans worlds in which a home fails or a link is cut, one fault at a time.

use super::WorldPlan;
use crate::Random;
use crate::coverage::FaultKind;
use crate::network::NetworkConditions;

/// The faults that the clients of healthy regions must not notice, except as a pause.
const FAULTS: [FaultKind; 7] = [
    FaultKind::ProcessKilled,
    FaultKind::PowerCut,
    FaultKind::ProcessPaused,
    FaultKind::RegionCutOff,
    FaultKind::DirectoryLost,
    FaultKind::LinkCut,
    FaultKind::LinkCutOneWay,
];

impl WorldPlan {
    /// Plans three or five regions whose Redis home fails again and again, or that lose a link. Their journals keep
    /// every change.
    pub fn failovers(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0xfa11_0f7a);
        let mut plan = Self::single(seed, 1);
        plan.regions = random.pick([3, 3, 3, 5]);
        plan.run_failovers(30_000, &FAULTS);
        plan.clients_per_region = 1;
        plan.down_ms_max = 500;
        plan.network = NetworkConditions { jitter_us_max: 2_000, ..NetworkConditions::default() };
        let tuning = &mut plan.tuning;
        tuning.heartbeat_ms = 250;
        tuning.silence_ms_max = 1_250;
        tuning.backoff_ms_max = 500;
        tuning.sync_us = random.pick([200, 2_000, 20_000]);
        tuning.seal_bytes = random.pick([8_192, 65_536]);
        plan
    }

    /// Lets the workload of failovers take the application's place for that time. It injects the `faults` itself.
    pub(crate) fn run_failovers(&mut self, run_ms: u64, faults: &[FaultKind]) {
        self.has_strategies = true;
        self.has_application = true;
        self.has_failovers = true;
        self.run_ms = run_ms;
        self.faults = faults.to_vec();
    }
}

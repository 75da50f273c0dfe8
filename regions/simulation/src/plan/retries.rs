//! This module plans worlds whose clients retry keyed increments.

use super::WorldPlan;
use crate::Random;
use crate::coverage::FaultKind;
use crate::network::NetworkConditions;

/// The faults that separate the attempts of a request. None loses data, so every acknowledged increment must count.
const FAULTS: [FaultKind; 10] = [
    FaultKind::ProcessKilled,
    FaultKind::PowerCut,
    FaultKind::GracefulRestart,
    FaultKind::LinkCut,
    FaultKind::LinkCutOneWay,
    FaultKind::LinkFlapped,
    FaultKind::RegionCutOff,
    FaultKind::LinkSlow,
    FaultKind::LinkPaused,
    FaultKind::ConnectionReset,
];

impl WorldPlan {
    /// Plans two or three regions whose clients retry keyed increments in any region. A quarter of the worlds have
    /// databases, and a quarter have logs so short that a cut ends in a state transfer.
    pub fn retries(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x4e74_0f7a);
        let mut plan = Self::single(seed, 1);
        plan.run_retries(9_000);
        plan.regions = random.pick([2, 3, 3, 3]);
        plan.has_databases = random.one_in(4);
        plan.faults = FAULTS.into_iter().filter(|_| random.one_in(2)).collect();
        plan.fault_every_ms = random.pick([1_000, 2_000]);
        plan.down_ms_max = 1_000;
        plan.network = NetworkConditions { jitter_us_max: 2_000, ..NetworkConditions::default() };
        let tuning = &mut plan.tuning;
        tuning.heartbeat_ms = 250;
        tuning.silence_ms_max = 1_250;
        tuning.backoff_ms_max = 500;
        tuning.sync_us = random.pick([200, 2_000, 20_000]);
        if random.one_in(4) {
            tuning.segment_bytes = 4_096;
            tuning.journal_bytes_max = 8_192;
            tuning.seal_bytes = 4_096;
            tuning.replay_bytes = 16_384;
            plan.faults.push(FaultKind::RegionCutOff);
        }
        plan
    }

    /// Lets the retrying clients take the application's place for that time.
    pub(crate) fn run_retries(&mut self, run_ms: u64) {
        self.has_strategies = true;
        self.has_application = true;
        self.has_retries = true;
        self.run_ms = run_ms;
        self.clients_per_region = 2;
        self.think_ms = 1_000;
        self.moves_one_in = 2;
    }
}

//! This module plans worlds whose regions are put back to images.

use super::WorldPlan;
use crate::Random;
use crate::coverage::FaultKind;
use crate::network::NetworkConditions;

impl WorldPlan {
    /// Plans one to three regions that are put back to images, while their clients keep all tokens. In a third of the
    /// worlds, the first and the third region are in databases.
    pub fn snapshots(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x54a9_0f7a);
        let mut plan = Self::single(seed, 1);
        plan.has_snapshots = true;
        plan.regions = random.pick([1, 2, 2, 3, 3]);
        plan.has_databases = random.one_in(3);
        plan.run_ms = 25_000;
        plan.faults = vec![
            FaultKind::ImageRestored,
            FaultKind::DirectoryCloned,
            FaultKind::ProcessKilled,
            FaultKind::PowerCut,
            FaultKind::GracefulRestart,
            FaultKind::LinkCut,
            FaultKind::RegionCutOff,
        ];
        // A lone region would lose its tables too.
        plan.faults.extend((plan.regions > 1).then_some(FaultKind::DirectoryLost));
        plan.network = NetworkConditions { jitter_us_max: 2_000, ..NetworkConditions::default() };
        let tuning = &mut plan.tuning;
        tuning.heartbeat_ms = 250;
        tuning.silence_ms_max = 1_250;
        tuning.backoff_ms_max = 500;
        tuning.call_ms_max = 1_000;
        tuning.seal_bytes = random.pick([4_096, 65_536]);
        plan
    }
}

//! This module plans worlds with bounded counters and a custom resolver, and those with devices.

use super::WorldPlan;
use crate::Random;
use crate::coverage::FaultKind;

/// The faults that lose no data, besides those of [`WorldPlan::strategies`].
const HARMLESS: [FaultKind; 5] = [
    FaultKind::CrashInRecovery,
    FaultKind::SyncFailed,
    FaultKind::ClockSkewed,
    FaultKind::ClockDrifted,
    FaultKind::RegionAdded,
];

/// The faults that lose a region's unreplicated writes.
const LOSSES: [FaultKind; 7] = [
    FaultKind::DirectoryLost,
    FaultKind::BackupRestored,
    FaultKind::ImageRestored,
    FaultKind::DirectoryCloned,
    FaultKind::DiskLied,
    FaultKind::RegionRemoved,
    FaultKind::OrdererRemoved,
];

impl WorldPlan {
    /// Plans three or five regions that sell stock and merge carts. Of four consecutive seeds, two lose no
    /// data, one loses data with `w=2`, and one loses data and forks with `w=1`.
    pub fn stock(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x570c_0f7a);
        let mut plan = Self::application(seed);
        plan.faults.retain(|fault| !LOSSES.contains(fault));
        plan.faults.extend(HARMLESS.into_iter().filter(|_| random.one_in(3)));
        (plan.fault_every_ms, plan.think_ms) =
            (random.pick([1_000, 3_000]), random.pick([200, 600]));
        plan.stock_w = Some(if seed % 4 == 2 { 2 } else { 1 });
        // This makes the regions compare their rows. It damages none, because the oracle models none.
        plan.faults.push(FaultKind::RowSetBack);
        if seed % 4 >= 2 {
            let losses = [random.pick(LOSSES), random.pick(LOSSES)];
            plan.faults.extend(losses);
            plan.faults.extend(random.one_in(2).then_some(FaultKind::RegionReturned));
        }
        if seed % 4 == 3 {
            plan.faults.extend([FaultKind::HistoryForked; 2]);
        }
        plan
    }

    /// True if a fault may lose a region's unreplicated writes.
    pub(crate) fn loses_data(&self) -> bool {
        self.faults.iter().any(|fault| LOSSES.contains(fault) || *fault == FaultKind::HistoryForked)
    }

    /// Plans the faults of [`Self::stock`] for clients that keep replicas of their own.
    pub fn devices(seed: u64) -> Self {
        let plan = Self::stock(seed);
        Self { stock_w: None, devices_w: plan.stock_w, ..plan }
    }
}

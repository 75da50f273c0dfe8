//! This module plans worlds in which two regions of three keep their storage in databases.

use super::WorldPlan;
use crate::Random;
use crate::coverage::FaultKind as F;
use crate::network::RegionIndex;

/// The faults that work on a region's files.
pub(super) const FILE_FAULTS: [F; 14] = [
    F::CrashAtCall,
    F::CrashInRecovery,
    F::SyncFailed,
    F::DiskLied,
    F::DiskFull,
    F::ImageRestored,
    F::DirectoryCloned,
    F::BackupRestored,
    F::RowSetBack,
    F::StartedTwice,
    F::HistoryForked,
    F::RegionRemoved,
    F::OrdererRemoved,
    F::RegionReturned,
];

impl WorldPlan {
    /// Plans a world of any workload, with databases and their faults.
    pub fn databases(seed: u64) -> Self {
        let mut plan = match seed % 16 {
            0 | 5 => Self::strategies(seed),
            3 => Self::application(seed),
            9 => Self::stock(seed),
            14 => Self::devices(seed),
            _ => Self::swarm(seed),
        };
        plan.has_databases = true;
        plan.faults.retain(|fault| !FILE_FAULTS.contains(fault));
        let mut faults = vec![F::DatabaseAnswersLost, F::DatabaseRestarted, F::HolderFrozen];
        // The other workloads allow for the loss of one region's data at most.
        faults.extend((!plan.has_strategies).then_some(F::DatabaseRolledBack));
        // About every other fault is one of these.
        let mut random = Random::new(seed ^ 0xda7a_0f7a);
        let drawn = (0..=plan.faults.len()).map(|_| random.pick::<F>(&faults));
        plan.faults.extend(drawn);
        plan
    }

    pub(crate) fn has_database(&self, region: RegionIndex) -> bool {
        self.has_databases && region % 3 != 1
    }
}

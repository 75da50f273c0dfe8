//! This scenario moves a lone region between two copies, so that both give the same sequences to other writes.

use super::Scenario;
use crate::coverage::FaultKind;
use crate::plan::Workload;

pub(super) const ALL: &[Scenario] = &[Scenario {
    name: "a move to a copy and back",
    regions: 1,
    // Each round of such a world injects one of the plan's faults.
    tune: |plan| {
        plan.workload = Workload::Snapshots;
        plan.faults = vec![FaultKind::DirectoryCloned];
    },
    steps: &[],
}];

//! A scenario directs a world to rare states, which random faults reach only by luck.
//!
//! Its steps replace the random faults, and each waits for the state that it needs. The seed still decides
//! all timing, so a scenario may miss its goal under one seed. It then runs under the next. Together the
//! scenarios meet every fault and path of a swarm, and each planted bug has one that shows it.

mod application;
mod archives;
mod clocks;
mod cluster;
mod databases;
mod disks;
mod failovers;
mod large_items;
mod links;
mod retries;
mod snapshots;
mod step;
mod stock;
mod strategies;
mod transfers;

pub(crate) use self::step::{ItemCall, Step};
use crate::coverage::{Coverage, FaultKind, PathKind};
use crate::network::NetworkConditions;
use crate::plan::WorldPlan;

/// The time after a cut by which its regions have stopped sending into it, in ms.
const SILENCE: u64 = 5_500;

/// A directed world.
#[derive(Debug)]
pub struct Scenario {
    /// Its name in reports and in `FINDINGS.md`.
    pub name: &'static str,
    regions: usize,
    /// Changes the plan that all scenarios start from.
    tune: fn(&mut WorldPlan),
    pub(crate) steps: &'static [Step],
}

/// The time within which a scenario takes its steps, and that in which its world then converges, in ms.
const RUN_MS_MAX: u64 = 60_000;

impl Scenario {
    /// Returns all scenarios.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        let workloads =
            [strategies::ALL, application::ALL, stock::ALL, databases::ALL, large_items::ALL];
        [disks::ALL, links::ALL, transfers::ALL, cluster::ALL, snapshots::ALL]
            .into_iter()
            .chain(workloads)
            .chain([retries::ALL, failovers::ALL, archives::ALL, clocks::ALL])
            .flatten()
    }

    /// Returns the scenario of that name.
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::all().find(|scenario| scenario.name == name)
    }

    /// Plans its world. Regions come back soon, and the network damages no frame.
    pub fn plan(&'static self, seed: u64) -> WorldPlan {
        let mut plan = WorldPlan::single(seed, 1);
        (plan.scenario, plan.regions, plan.faults) = (Some(self), self.regions, Vec::new());
        (plan.run_ms, plan.settle_ms_max, plan.down_ms_max) = (RUN_MS_MAX, RUN_MS_MAX, 500);
        plan.network = NetworkConditions { jitter_us_max: 2_000, ..NetworkConditions::default() };
        (plan.clients_per_region, plan.think_ms, plan.keys) = (1, 300, 1);
        let tuning = &mut plan.tuning;
        (tuning.heartbeat_ms, tuning.silence_ms_max, tuning.backoff_ms_max) = (250, 1_250, 500);
        (self.tune)(&mut plan);
        plan
    }

    /// Returns true if it runs the workload of homes, quorums and claims.
    pub fn has_strategies(&'static self) -> bool {
        self.plan(0).workload.is_task()
    }

    /// Returns the faults that its world must meet.
    fn faults(&self) -> impl Iterator<Item = FaultKind> {
        self.steps.iter().flat_map(Step::faults).copied()
    }

    /// Returns the paths that its world must take.
    fn paths(&self) -> impl Iterator<Item = PathKind> {
        self.steps.iter().flat_map(Step::paths).copied()
    }

    /// Names the first fault or path of its steps that `coverage` lacks.
    pub(crate) fn missing_from(&self, coverage: &Coverage) -> Option<&'static str> {
        let fault = self.faults().find(|fault| !coverage.has_fault(*fault)).map(FaultKind::name);
        fault.or_else(|| self.paths().find(|path| !coverage.has_path(*path)).map(PathKind::name))
    }
}

/// Makes logs so short that [`Step::Fill`] pushes all earlier changes out of them.
fn short_logs(plan: &mut WorldPlan) {
    let tuning = &mut plan.tuning;
    (tuning.segment_bytes, tuning.journal_bytes_max) = (4_096, 8_192);
    (tuning.seal_bytes, tuning.replay_bytes) = (2_048, 8_192);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_and_path_of_a_swarm_is_the_goal_of_a_scenario() {
        // A swarm runs only these.
        let scenarios = || Scenario::all().filter(|it| !it.has_strategies());
        let is_met = |fault: &&FaultKind| scenarios().any(|it| it.faults().any(|f| f == **fault));
        let faults = FaultKind::ALL.iter().filter(|fault| !fault.is_strategies_only());
        assert_eq!(
            faults.filter(|fault| !is_met(fault)).collect::<Vec<_>>(),
            [&FaultKind::PowerCut; 0]
        );
        let is_taken = |path: &&PathKind| scenarios().any(|it| it.paths().any(|p| p == **path));
        let paths = PathKind::ALL
            .iter()
            .filter(|path| !path.is_strategies_only() && !path.is_application_only());
        assert_eq!(
            paths.filter(|path| !is_taken(path)).collect::<Vec<_>>(),
            [&PathKind::LinkUp; 0]
        );
    }
}

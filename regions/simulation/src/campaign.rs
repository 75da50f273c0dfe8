//! A campaign runs many worlds in parallel and sums their results. Shrinking minimizes a failing world.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::bug::Bug;
use crate::coverage::{Coverage, FaultKind};
use crate::invariant::{Invariant, Violation};
use crate::plan::WorldPlan;
use crate::scenario::Scenario;
use crate::world::{WorldOutcome, run};

/// A world that violated an invariant.
#[derive(Clone, Debug)]
pub struct FailedWorld {
    /// Its seed.
    pub seed: u64,
    /// The violation.
    pub violation: Violation,
}

/// The summed results of many worlds.
#[derive(Clone, Debug, Default)]
pub struct CampaignSummary {
    /// The number of finished worlds.
    pub worlds: u64,
    /// The failed worlds, ordered by seed.
    pub failed: Vec<FailedWorld>,
    /// The combined coverage.
    pub coverage: Coverage,
    /// The total simulated time, in ms.
    pub simulated_ms: u64,
    /// The number of events.
    pub events: u64,
    /// The number of changes.
    pub changes: u64,
}

impl CampaignSummary {
    fn add(&mut self, seed: u64, outcome: WorldOutcome) {
        self.worlds += 1;
        self.coverage.add(&outcome.coverage);
        self.simulated_ms += outcome.simulated_ms;
        self.events += outcome.events;
        self.changes += outcome.changes;
        if let Some(violation) = outcome.violation {
            let at = self.failed.partition_point(|failed| failed.seed < seed);
            self.failed.insert(at, FailedWorld { seed, violation });
        }
    }

    /// Adds the results of other worlds.
    pub fn merge(&mut self, other: Self) {
        self.worlds += other.worlds;
        self.failed.extend(other.failed);
        self.coverage.add(&other.coverage);
        self.simulated_ms += other.simulated_ms;
        self.events += other.events;
        self.changes += other.changes;
    }

    /// Returns the total simulated time.
    pub fn simulated(&self) -> Duration {
        Duration::from_millis(self.simulated_ms)
    }
}

/// Runs the worlds of `seeds` on `threads` threads and calls `progress` after each. No new world starts once
/// `stop` is set.
pub fn campaign(
    seeds: impl Iterator<Item = u64> + Send,
    threads: usize,
    plan: &(dyn Fn(u64) -> WorldPlan + Sync),
    stop: &AtomicBool,
    progress: &(dyn Fn(&CampaignSummary) + Sync),
) -> CampaignSummary {
    let seeds = Mutex::new(seeds);
    let next = || seeds.lock().next();
    let summary = Mutex::new(CampaignSummary::default());
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    let Some(seed) = next() else { break };
                    let outcome = run(&plan(seed));
                    let mut summary = summary.lock();
                    summary.add(seed, outcome);
                    progress(&summary);
                }
            });
        }
    });
    summary.into_inner()
}

/// The most worlds in which a scenario may miss its goal.
const SCENARIO_WORLDS_MAX: u64 = 30;

/// Runs the worlds of `scenario` from the seed `first` on, until one reaches its goal or breaks an invariant.
/// Also returns what the last world missed.
pub fn direct(scenario: &'static Scenario, first: u64) -> (CampaignSummary, Option<String>) {
    let mut summary = CampaignSummary::default();
    let mut missed = None;
    for seed in (0..SCENARIO_WORLDS_MAX).map(|nth| first.wrapping_add(nth)) {
        let outcome = run(&scenario.plan(seed));
        missed.clone_from(&outcome.missed);
        summary.add(seed, outcome);
        if missed.is_none() || !summary.failed.is_empty() {
            break;
        }
    }
    (summary, missed)
}

/// The result of a hunt for a planted bug.
#[derive(Clone, Debug)]
pub struct HuntResult {
    /// The world that found the bug, if any.
    pub by: Option<FailedWorld>,
    /// The number of worlds run.
    pub worlds: u64,
}

/// Plants `bug` in the worlds of its scenario, until one violates an invariant (other than `Alive`) and passes
/// without the bug. A bug inside the region needs the feature `planted-bugs`, or it is never found.
pub fn hunt(bug: Bug, seeds: impl Iterator<Item = u64>) -> HuntResult {
    let mut worlds = 0;
    let Some(scenario) = bug.scenario().and_then(Scenario::named) else {
        return HuntResult { by: None, worlds };
    };
    for seed in seeds {
        worlds += 1;
        let plan = scenario.plan(seed);
        let violation = {
            #[cfg(feature = "planted-bugs")]
            let _planted = bug.plant();
            run(&WorldPlan { bug: Some(bug), ..plan.clone() }).violation
        };
        if let Some(violation) = violation.filter(|found| found.invariant != Invariant::Alive)
            && run(&plan).violation.is_none()
        {
            return HuntResult { by: Some(FailedWorld { seed, violation }), worlds };
        }
    }
    HuntResult { by: None, worlds }
}

/// The most candidate plans tried while shrinking.
const ATTEMPTS_MAX: usize = 60;

/// Returns the smallest plan found that violates the same invariant as `plan`, and its outcome.
pub fn shrink(plan: &WorldPlan, violation: &Violation) -> (WorldPlan, WorldOutcome) {
    let mut smallest = plan.clone();
    let mut attempts = 0;
    let mut fails = |candidate: &WorldPlan| {
        attempts += 1;
        let found = (attempts <= ATTEMPTS_MAX).then(|| run(candidate).violation).flatten();
        found.is_some_and(|found| found.invariant == violation.invariant)
    };
    for fault in FaultKind::ALL {
        if smallest.has(*fault) {
            let without = smallest.clone().without(*fault);
            if fails(&without) {
                smallest = without;
            }
        }
    }
    while smallest.scenario.is_none() && smallest.run_ms > 2_000 {
        let shorter = WorldPlan { run_ms: smallest.run_ms / 2, ..smallest.clone() };
        if !fails(&shorter) {
            break;
        }
        smallest = shorter;
    }
    let outcome = run(&WorldPlan { logs_events: true, ..smallest.clone() });
    (smallest, outcome)
}

/// Returns the swarm seeds that once violated an invariant, in ascending order.
pub fn known_seeds() -> Vec<u64> {
    let lines = include_str!("../seeds.txt").lines();
    lines.filter_map(|line| line.trim().parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_seeds_parse_and_ascend() {
        let lines = include_str!("../seeds.txt").lines().filter(|line| !line.starts_with('#'));
        let seeds = known_seeds();
        assert_eq!(seeds.len(), lines.count());
        assert!(seeds.is_sorted());
    }
}

//! All parts of a world share one environment: time, random numbers, the oracle and coverage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::Membership;

use crate::Random;
use crate::coverage::{Coverage, PathKind};
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::oracle::Oracle;
use crate::plan::WorldPlan;
use crate::queue::TimedQueue;
use crate::scheduled_event::ScheduledEvent;
use crate::trace::Trace;

#[derive(Debug)]
pub(crate) struct WorldEnv {
    pub(crate) now_us: u64,
    pub(crate) plan: WorldPlan,
    pub(crate) names: Vec<RegionId>,
    pub(crate) witness: Option<RegionId>,
    pub(crate) founding: Arc<Membership>,
    /// The members in each region's settings, if they differ from the founding ones.
    pub(crate) settings: BTreeMap<RegionId, Arc<Membership>>,
    /// The regions that joined or rejoined later.
    pub(crate) joined_regions: BTreeSet<RegionId>,
    pub(crate) queue: TimedQueue<ScheduledEvent>,
    pub(crate) random: Random,
    pub(crate) coverage: Coverage,
    pub(crate) trace: Trace,
    pub(crate) oracle: Oracle,
    pub(crate) violations: Vec<Violation>,
    /// The event log, if the plan enables it.
    pub(crate) event_log: Vec<String>,
}

impl WorldEnv {
    pub(crate) fn now_ms(&self) -> u64 {
        self.now_us / 1_000
    }

    pub(crate) fn index_of(&self, name: RegionId) -> Option<RegionIndex> {
        self.names.iter().position(|other| *other == name)
    }

    /// Picks a random region, member or not.
    pub(crate) fn any_region(&mut self) -> RegionIndex {
        self.random.index(self.names.len())
    }

    /// Returns the members listed in the settings of `region`.
    pub(crate) fn founding_of(&self, region: RegionId) -> &Arc<Membership> {
        self.settings.get(&region).unwrap_or(&self.founding)
    }

    /// Appends a line to the event log, if that is enabled.
    pub(crate) fn log(&mut self, line: impl FnOnce() -> String) {
        if self.plan.logs_events {
            let s = self.now_us / 1_000_000;
            let ms = self.now_us / 1_000 % 1_000;
            self.event_log.push(format!("{s:>6}.{ms:03} {}", line()));
        }
    }

    pub(crate) fn record_path(&mut self, path: PathKind) {
        self.coverage.path(path);
    }

    /// Records the violation, if there is one.
    pub(crate) fn check(&mut self, result: Result<(), Violation>) {
        self.violations.extend(result.err());
    }
}

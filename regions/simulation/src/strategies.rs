//! This workload exercises homes, quorums and global claims.
//!
//! ```text
//! define ─▶ clients and an operator, through faults ─▶ every table serves everywhere ─▶ check timelines
//! ```
//!
//! It runs in an ordinary world, with its faults and its checks of every change.

mod client;
mod operator;
mod outage;
mod quorum_changes;
mod table;

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::collections::BTreeMap;
use std::rc::Rc;

use futures_util::future::{join, join_all, join3};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tombolo_causality::{RegionId, Session};
use tombolo_replication::Consistency;

use self::client::TimelineClient;
use self::operator::Operator;
use self::quorum_changes::QuorumChanges;
use self::table::WorkloadTable;
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::events::{Events, ObservedEvent};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::plan::WorldPlan;
use crate::request::{ClientOperation, Request, SimulatedReply};
use crate::survey::WorldSurvey;
use crate::timeline::{KeyTimeline, TimedCall};
use crate::wire::Wire;

/// The client id of all requests in this workload.
pub(crate) const CLIENT: usize = usize::MAX - 1;
/// A client waits longer than any timeout of a region.
const REPLY_TIMEOUT: Duration = Duration::from_secs(12);
/// The pause before a request is sent again.
const RETRY: Duration = Duration::from_millis(500);
/// The time after healing by which every table must serve. Stopped processes take up to 20 s of it.
const RECOVERY_MS_MAX: u64 = 90_000;
/// The time after which the refusal of an orphaned change ends by itself, as the manual says.
const ORPHAN_REFUSAL_MS: u64 = 120_000;
/// The time without a change after which regions count as quiet. It outlasts every call.
const QUIET: Duration = Duration::from_secs(6);

/// The state that the workload's clients and operator share.
pub(crate) struct StrategiesWorkload {
    pub(crate) plan: WorldPlan,
    pub(crate) names: Vec<RegionId>,
    wire: Rc<Wire>,
    pub(crate) events: Events,
    /// The region that is down for good, if any.
    pub(crate) lost_region: Cell<Option<RegionIndex>>,
    /// The source of request numbers and of values.
    numbers: Cell<u64>,
    timelines: RefCell<BTreeMap<(WorkloadTable, u64), KeyTimeline>>,
    /// Bounded reads of counters, each as a read that began earlier by its bound.
    bounded_reads: RefCell<Vec<((WorkloadTable, u64), TimedCall)>>,
}

impl StrategiesWorkload {
    pub(crate) fn new(
        plan: WorldPlan,
        names: Vec<RegionId>,
        wire: Rc<Wire>,
        events: Events,
    ) -> Self {
        Self {
            plan,
            names,
            wire,
            events,
            lost_region: Cell::new(None),
            numbers: Cell::new(0),
            timelines: RefCell::default(),
            bounded_reads: RefCell::default(),
        }
    }

    /// Runs to the end and reports the verdict to the world.
    pub(crate) async fn run(self) {
        let verdict = if self.plan.workload.is_application() {
            Application(&self).run_and_check().await
        } else {
            self.run_and_check().await
        };
        self.events.push(ObservedEvent::WorkloadEnded(verdict));
    }

    async fn run_and_check(&self) -> Result<(), Violation> {
        let mut random = Random::new(self.plan.seed ^ 0x57a7_e61e);
        let tables = WorkloadTable::choose(&self.plan, &mut random);
        let mut operator = Operator::new(self, random.next_u64());
        for table in &tables {
            operator.define(*table).await?;
        }
        operator.set_absent_region(true).await?;
        let count = self.plan.regions * self.plan.clients_per_region;
        let client = |nth| TimelineClient::new(self, nth % self.plan.regions, random.next_u64());
        let mut clients: Vec<_> = (0..count).map(client).collect();
        let work = join_all(clients.iter_mut().map(|client| client.work(&tables)));
        let mut changes = QuorumChanges::new(self);
        match self.plan.outage {
            Some(outage) => join(work, self.check_outage(outage, &tables)).await.1?,
            None => drop(join3(work, operator.work(&tables), changes.work(&tables)).await),
        }
        let last = clients.iter_mut().zip(0..self.plan.regions);
        let served = join_all(last.map(|(client, region)| client.finish(region, &tables))).await;
        let incidents = self.survey().await.incidents;
        for (item, timeline) in self.timelines.borrow().iter() {
            if let Err(violation) = self.check_key(*item, timeline, &changes) {
                self.excuse(violation, item.0.is_excused(incidents))?;
            }
        }
        served.into_iter().collect::<Result<(), _>>()?;
        operator.set_absent_region(false).await
    }

    fn check_key(
        &self,
        (table, key): (WorkloadTable, u64),
        timeline: &KeyTimeline,
        changes: &QuorumChanges<'_>,
    ) -> Result<(), Violation> {
        table.check(key, &changes.promised(table, timeline))?;
        let reads = self.bounded_reads.borrow();
        for (_, read) in reads.iter().filter(|(item, _)| *item == (table, key)) {
            let stale =
                |anomaly| Invariant::I7.violated(format!("{}/{key}: {anomaly}", table.name()));
            timeline.check_not_behind(read).map_err(stale)?;
        }
        Ok(())
    }

    /// Notes `violation` if an incident excuses it, and returns it otherwise.
    pub(crate) fn excuse(&self, violation: Violation, is_excused: bool) -> Result<(), Violation> {
        if !is_excused {
            return Err(violation);
        }
        self.log(format!("an incident excuses this: {violation}"));
        self.record_path(PathKind::PromiseExcused);
        Ok(())
    }

    pub(crate) fn is_healed(&self) -> bool {
        self.wire.now_us() >= self.plan.run_ms * 1_000
    }

    /// Returns the time since the world began, as in its event log.
    pub(crate) fn now_ms(&self) -> u64 {
        self.wire.now_us() / 1_000
    }

    pub(crate) fn next_number(&self) -> u64 {
        self.numbers.replace(self.numbers.get() + 1)
    }

    pub(crate) fn record_path(&self, path: PathKind) {
        self.events.push(ObservedEvent::PathTaken(0, path));
    }

    pub(crate) fn log(&self, line: String) {
        self.events.push(ObservedEvent::Noted(line));
    }

    pub(crate) async fn survey(&self) -> WorldSurvey {
        let (sender, survey) = oneshot::channel();
        self.events.push(ObservedEvent::SurveyDue(sender));
        survey.await.unwrap_or_default()
    }

    /// Waits until the healed members are equal and make no more changes.
    pub(crate) async fn wait_until_quiet(&self) -> Result<WorldSurvey, Violation> {
        let mut before = None;
        loop {
            let survey = self.survey().await;
            if survey.vector.is_some() && survey.vector == before {
                return Ok(survey);
            }
            if self.wire.now_us() > (self.plan.run_ms + self.plan.settle_ms_max) * 1_000 {
                return Err(Invariant::I11.violated(format!("changes go on: {}", survey.status)));
            }
            sleep(if survey.vector.is_some() { QUIET } else { RETRY }).await;
            before = survey.vector;
        }
    }

    pub(crate) async fn send(
        &self,
        region: RegionIndex,
        session: Session,
        consistency: Consistency,
        kind: ClientOperation,
    ) -> SimulatedReply {
        let number = self.next_number();
        let request =
            Request { client: CLIENT, number, session, consistency, wait_ms: 1_000, kind };
        let (sender, reply) = oneshot::channel();
        self.events.push(ObservedEvent::WorkloadRequest(region, Box::new(request), sender));
        timeout(REPLY_TIMEOUT, reply)
            .await
            .ok()
            .and_then(Result::ok)
            .unwrap_or(SimulatedReply::Unknown)
    }

    /// Pauses before another attempt, unless `table` should have served long ago.
    pub(crate) async fn wait_to_retry(
        &self,
        table: &str,
        region: RegionIndex,
    ) -> Result<(), Violation> {
        let late_ms =
            (self.wire.now_us() / 1_000).saturating_sub(self.plan.run_ms + RECOVERY_MS_MAX);
        if late_ms > ORPHAN_REFUSAL_MS
            || late_ms > 0 && !self.survey().await.incidents.has_refused_orphan
        {
            let name = self.names.get(region).map_or("an added region", RegionId::as_str);
            let detail = format!("table {table} is unavailable in {name}");
            return Err(Invariant::Available.violated(detail));
        }
        sleep(RETRY).await;
        Ok(())
    }
}

/// The workload asks for less than its checks demand. The checks must notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weakening {
    /// `eventual` reads take the place of `strong` ones.
    EventualReads,
    /// An `async` table fails over as if it were `semi_sync`.
    AsyncFailover,
    /// W + R = N.
    SmallQuorums,
    /// A quorum write does not read its item first.
    UnorderedWrites,
    /// Claims lack `scope=global`.
    LocalClaims,
}

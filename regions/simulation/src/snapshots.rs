//! These worlds put images of regions back, while clients keep their versions, sessions and positions.
//!
//! For example, a client writes change 7 of a region that is cut off. The region is put back to change 5, and writes
//! another change 7. The client's version must now be refused, and a version from change 4 must not.
//!
//! ```text
//! round:  calls ─▶ images ─▶ cuts ─▶ calls ─▶ put back, move, lose or restart ─▶ calls
//! end:    heal ─▶ converge ─▶ every token gets a definite answer
//! ```
//!
//! One call or fault runs at a time, so the oracle knows which changes the disks hold around each answer. It tells
//! changes apart by their running hashes, and reads no start id.
//!
//! The worlds deliberately need no `recover-fork`. They put back no image that would fork a stream, and only a lone
//! region collects tombstones, so no write lies behind a peer's horizon.

mod api;
mod clients;
mod holdings;
mod operator;
mod sites;
mod verdicts;

use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use tokio::task::LocalSet;
use tokio::time::sleep;
use tombolo_causality::RegionId;
use tombolo_datatypes::DataType;
use tombolo_region::ConfirmationScope;
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::{
    Acks, Consistency, LeaderFollower, Preset, Quorum, StartRecord, Strategy, TableName, TableShape,
};
use tombolo_resolvers::ResolverKind;

use self::clients::HeldTokens;
use self::holdings::Predecessors;
use self::sites::Site;
use crate::coverage::{Coverage, PathKind};
use crate::events::{Events, ObservedEvent};
use crate::invariant::{Invariant, Violation};
use crate::machine::Hardware;
use crate::network::{Network, RegionIndex};
use crate::region::WorldHandles;
use crate::wire::Wire;
use crate::world::{WorldOutcome, choose_places};
use crate::{Random, Trace, WorldPlan};

/// The most rounds of a world. The plan's time may end it earlier.
const ROUNDS_MAX: usize = 5;
/// The region that decides the writes of [`Table::Homed`].
const HOME: RegionIndex = 0;
/// The pause before a healed world is asked again.
const RETRY: Duration = Duration::from_millis(200);
/// The most attempts of anything that a healed world must do.
const ATTEMPTS_MAX: usize = 200;

/// The tables of registers. Each decides a condition in another way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Table {
    Plain,
    Siblings,
    Quorum,
    Homed,
}

/// One cluster with its images and its clients' tokens.
struct SnapshotWorld {
    plan: WorldPlan,
    handles: WorldHandles,
    random: Random,
    sites: Vec<Site>,
    predecessors: Predecessors,
    tokens: HeldTokens,
    /// True from any fault until the regions have converged again.
    is_disturbed: bool,
    coverage: Coverage,
    trace: Trace,
    event_log: Vec<String>,
    events: u64,
    answered: u64,
}

/// Runs the world of `plan` to its end.
pub(crate) async fn run(plan: WorldPlan, tasks: &Rc<LocalSet>, events: Events) -> WorldOutcome {
    let mut world = SnapshotWorld::new(plan, tasks, events);
    let verdict = world.live().await;
    world.end(verdict)
}

impl Table {
    const ALL: [Self; 4] = [Self::Plain, Self::Siblings, Self::Quorum, Self::Homed];

    fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Siblings => "siblings",
            Self::Quorum => "quorum",
            Self::Homed => "homed",
        }
    }

    fn shape(self, home: RegionId, regions: usize) -> TableShape {
        let plain = TableShape {
            data_type: DataType::Register,
            resolver: ResolverKind::LastWriteWins,
            strategy: Strategy::MultiLeader,
            consistency: Consistency::Eventual,
            schema: Arc::default(),
        };
        match self {
            Self::Plain => plain,
            Self::Siblings => TableShape { resolver: ResolverKind::Siblings, ..plain },
            Self::Quorum => {
                let strategy = Strategy::Quorum(Quorum::preset(Preset::Balanced, regions));
                TableShape { strategy, consistency: Consistency::Quorum, ..plain }
            }
            Self::Homed => {
                let led = LeaderFollower {
                    home,
                    acks: Acks::Async,
                    failover_after_ms: None,
                    group: None,
                };
                TableShape { strategy: Strategy::LeaderFollower(led), ..plain }
            }
        }
    }
}

impl SnapshotWorld {
    fn new(plan: WorldPlan, tasks: &Rc<LocalSet>, events: Events) -> Self {
        let mut random = Random::new(plan.seed);
        let places = choose_places(plan.regions);
        let names: Vec<_> = places.iter().filter_map(|it| RegionId::new(it.name).ok()).collect();
        // Short distances keep a world short.
        let mut delays_us = || names.iter().map(|_| 1_000 + random.below(30_000)).collect();
        let network = Network::new(names.iter().map(|_| delays_us()).collect(), plan.network);
        let wire = Rc::new(Wire::new(network, names.clone(), random.next_u64(), None));
        tasks.spawn_local(Rc::clone(&wire).run());
        let site = |(at, name)| {
            Site::new(name, Hardware::new(&plan), plan.has_database(at), random.next_u64())
        };
        let sites = names.into_iter().enumerate().map(site).collect();
        Self {
            plan,
            handles: WorldHandles { wire, tasks: Rc::clone(tasks), events },
            random,
            sites,
            predecessors: Predecessors::default(),
            tokens: HeldTokens::default(),
            is_disturbed: true,
            coverage: Coverage::default(),
            trace: Trace::default(),
            event_log: Vec::new(),
            events: 0,
            answered: 0,
        }
    }

    async fn live(&mut self) -> Result<(), Violation> {
        self.start_all().await?;
        for table in Table::ALL {
            self.define(table).await?;
        }
        self.settle().await?;
        self.make_calls(4).await?;
        (0..self.sites.len()).for_each(|at| self.take_image(at));
        for _ in 0..ROUNDS_MAX {
            if self.now_ms() >= self.plan.run_ms {
                break;
            }
            self.make_calls(3).await?;
            self.take_images().await?;
            self.change_cuts();
            self.set_a_clock();
            self.make_calls(6).await?;
            self.inject_fault().await?;
            self.make_calls(6).await?;
            self.check_forks()?;
            self.correct_clocks();
        }
        self.settle().await?;
        self.try_all_tokens().await
    }

    /// Defines `table`, and waits until all regions have it and write start records.
    async fn define(&mut self, table: Table) -> Result<(), Violation> {
        let unavailable = |cause: &str| {
            Invariant::Available.violated(format!("cannot define {}: {cause}", table.name()))
        };
        let name = TableName::new(table.name()).map_err(|error| unavailable(&error.to_string()))?;
        let shape = table.shape(self.sites[HOME].name, self.sites.len());
        let mut answer = String::new();
        for _ in 0..ATTEMPTS_MAX {
            let operation = TableOperation::Define(shape.clone());
            let command =
                TableCommand { name: name.clone(), operation, condition: None, request: None };
            let call = async move |region: tombolo_region::Region| {
                let scope = ConfirmationScope::Everywhere;
                format!("{:?}", region.cluster().call_table(command, scope).await)
            };
            answer = self.run_in(HOME, call).await?;
            let is_ready = self.sites.iter().filter_map(Site::view).all(|view| {
                view.catalog().by_name(table.name()).is_some()
                    && view.catalog().gate().allows(StartRecord::PROTOCOL_MIN)
            });
            if is_ready {
                return Ok(());
            }
            self.pause(RETRY).await?;
        }
        Err(unavailable(&answer))
    }

    async fn pause(&mut self, time: Duration) -> Result<(), Violation> {
        sleep(time).await;
        self.drain_events()
    }

    /// Learns what the regions have done. The oracle is current only after this.
    fn drain_events(&mut self) -> Result<(), Violation> {
        while let Some(event) = self.handles.events.next() {
            match event {
                ObservedEvent::Committed(at, payload) => {
                    self.events += 1;
                    self.trace.bytes(&payload);
                    self.sites[at].holdings.learn(&payload, &mut self.predecessors)?;
                }
                ObservedEvent::PathTaken(_, path) => self.coverage.path(path),
                ObservedEvent::Logged(at, line) => {
                    let name = self.sites[at].name;
                    self.log(|| format!("{name} says: {line}"));
                    self.sites[at].last_line = line;
                }
                ObservedEvent::Failed(process)
                    if self.sites[process.region].generation == process.generation =>
                {
                    let Site { name, last_line, .. } = &self.sites[process.region];
                    return Err(Invariant::Alive.violated(format!("{name} exited: {last_line}")));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that each dot names one change on all disks. Voters that were put back may fork an agreed stream.
    fn check_forks(&mut self) -> Result<(), Violation> {
        for (at, one) in self.sites.iter().enumerate() {
            for other in &self.sites[at + 1..] {
                for replica in one.holdings.forks_with(&other.holdings) {
                    if !replica.is_agreed() {
                        let detail = format!(
                            "{} and {} hold two histories of {replica}",
                            one.name, other.name
                        );
                        return Err(Invariant::I5.violated(detail));
                    }
                    self.coverage.path(PathKind::AgreementForked);
                }
            }
        }
        Ok(())
    }

    /// Checks that the regions which have the first one's changes have its data too.
    fn check_digests(&self) -> Result<(), Violation> {
        let serving = self.sites.iter().filter(|site| site.trouble().is_none());
        let views: Vec<_> = serving.filter_map(Site::view).collect();
        let level = views.iter().filter(|view| view.vector() == views[0].vector());
        let digests: Result<Vec<_>, _> = level.map(|view| view.digest(None)).collect();
        let digests = digests.map_err(|error| Invariant::Alive.violated(error.to_string()))?;
        if digests.windows(2).any(|pair| pair[0] != pair[1]) {
            let detail = format!("equal version vectors have different digests: {digests:?}");
            return Err(Invariant::I2.violated(detail));
        }
        Ok(())
    }

    fn now_ms(&self) -> u64 {
        self.handles.wire.now_us() / 1_000
    }

    fn log(&mut self, line: impl FnOnce() -> String) {
        if self.plan.logs_events {
            let now_ms = self.now_ms();
            self.event_log.push(format!("{:>6}.{:03} {}", now_ms / 1_000, now_ms % 1_000, line()));
        }
    }

    fn end(mut self, verdict: Result<(), Violation>) -> WorldOutcome {
        let drained = self.drain_events();
        // A fork explains other violations, so it comes first.
        let verdict = self.check_forks().and(verdict).and(drained);
        let is_split = self.coverage.has_path(PathKind::AgreementForked);
        let differing = self.check_digests().err().filter(|_| !is_split);
        (0..self.sites.len()).for_each(|at| self.end_process(at, operator::Ending::Kill));
        // The oracle cannot name the changes of a stream that is forked, or that was given up in a state transfer.
        let is_blind = is_split || self.coverage.has_path(PathKind::GivenUp);
        let violation = verdict.err().filter(|it| !is_blind || it.invariant == Invariant::Alive);
        self.trace.word(self.handles.wire.with(|state| state.trace.value()));
        WorldOutcome {
            violation: violation.or(differing),
            missed: None,
            simulated_ms: self.now_ms(),
            trace: self.trace,
            coverage: self.coverage,
            events: self.events,
            changes: self.predecessors.count(),
            answered: self.answered,
            history: self.event_log,
        }
    }
}

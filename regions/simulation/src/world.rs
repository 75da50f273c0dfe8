//! A world runs regions, network, clients and faults on one thread in seeded virtual time.

mod accidents;
mod asking;
mod backing_up;
mod checking;
mod copying;
mod doubles;
mod forking;
mod impostor;
mod joining;
mod looking;
mod operating;
mod processes;
mod recording;
mod settling;
mod verifying;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use tokio::runtime::Builder;
use tokio::task::LocalSet;
use tokio::time::sleep_until;
use tombolo_causality::RegionId;
use tombolo_replication::{MemberAddress, MemberCommand, Membership};
use tombolo_topology::places::PLACES;
use tombolo_topology::{LatencyMatrix, Place};

use crate::Random;
use crate::answering::PassedOn;
use crate::around::Around;
use crate::clients::{Client, TABLES};
use crate::coverage::Coverage;
use crate::events::{Events, Process};
use crate::invariant::{Invariant, Violation};
use crate::log_lines::LogLines;
use crate::machine::Hardware;
use crate::network::{Network, RegionIndex};
use crate::plan::Plan;
use crate::queue::Queue;
use crate::region::{Region, Surroundings};
use crate::trace::Trace;
use crate::truth::{Ends, Truth};
use crate::wire::Wire;

use self::accidents::Mend;
use self::copying::Copied;
use self::processes::AfterStop;
use self::recording::Recording;
use self::verifying::{Row, Verifying};

/// An event that the world has scheduled.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    /// A client's think time ends.
    Client { client: usize },
    /// A client's request times out.
    Timeout { client: usize, number: u64 },
    /// A fault is injected.
    Accident,
    /// A fault ends or takes its next step.
    Mend(Mend),
    /// All faults end.
    Heal,
    /// An operator sends a pending membership command.
    Wish { number: u64 },
    /// A process starts, unless another has started since.
    Restart(Process),
    /// A process that has not stopped cleanly by now is killed.
    Kill(Process),
    /// An operator ends a duplicate process.
    EndSecond { number: u64 },
}

/// The result of running a world.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The first violation, if any.
    pub violation: Option<Violation>,
    /// A hash of everything that happened.
    pub trace: Trace,
    /// The counts of faults and paths.
    pub coverage: Coverage,
    /// The simulated time, in ms.
    pub simulated_ms: u64,
    /// The number of events.
    pub events: u64,
    /// The number of changes.
    pub changes: u64,
    /// The number of answered requests.
    pub answered: u64,
    /// The event log, if the plan enabled it.
    pub history: Vec<String>,
}

/// One simulated cluster with its clients and faults.
pub(crate) struct World {
    around: Around,
    with: Surroundings,
    regions: Vec<Region>,
    clients: Vec<Client>,
    /// The strategies workload, while it runs.
    workload: Option<workload::Waiting>,
    images: Vec<Option<Copied>>,
    /// The last backup of each region that is to be restored.
    backups: BTreeMap<RegionIndex, Copied>,
    seconds: doubles::Seconds,
    /// The regions whose history may have forked, with the fork points.
    forks: BTreeMap<RegionIndex, Ends>,
    /// Work on the directories of regions that are about to stop.
    after_stop: BTreeMap<RegionIndex, AfterStop>,
    /// The regions that may still join, in reverse order.
    to_come: Vec<RegionId>,
    /// The requests that were definitely refused.
    refused: BTreeSet<(usize, u64)>,
    tables_left: Vec<usize>,
    /// The operators' pending membership commands.
    wishes: BTreeMap<u64, MemberCommand>,
    wishes_made: u64,
    healed: bool,
    /// The time by which all frames in flight at healing have arrived.
    arrived_us: u64,
    quiet: Option<settling::Quiet>,
    verifying: Option<Verifying>,
    /// The deadline of the final verification.
    verify_by_ms: u64,
    /// Earlier rows of some region, kept for a rollback.
    remembered: Vec<Row>,
    next_look_us: u64,
    /// The time since which all regions have been equal, if they are.
    equal_since_us: Option<u64>,
    events: u64,
    answered: u64,
    recording: Recording,
}

/// The polling interval of a healed world, in µs.
const LOOK_EVERY_US: u64 = 100_000;

/// Runs a plan's world to its end. Any panic counts as an unexpected region failure.
pub fn run(plan: &Plan) -> Outcome {
    let world = AssertUnwindSafe(|| run_to_the_end(plan));
    let detail = match catch_unwind(world) {
        Ok(Ok(outcome)) => return outcome,
        Ok(Err(error)) => format!("no runtime: {error}"),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            format!("it panicked: {}", text.unwrap_or_default())
        }
    };
    Outcome {
        violation: Some(Invariant::Alive.broken(detail)),
        trace: Trace::default(),
        coverage: Coverage::default(),
        simulated_ms: 0,
        events: 0,
        changes: 0,
        answered: 0,
        history: Vec::new(),
    }
}

fn run_to_the_end(plan: &Plan) -> std::io::Result<Outcome> {
    // Time pauses while any task can run, then jumps to the next timer.
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build()?;
    let tasks = Rc::new(LocalSet::new());
    let events = Events::default();
    let lines = LogLines { events: events.clone(), tells: plan.tells };
    let world = async { World::new(plan.clone(), &tasks, events).run().await };
    Ok(tracing::subscriber::with_default(lines, || tasks.block_on(&runtime, world)))
}

/// Returns a world's places, starting with the three of the demo.
fn chosen(count: usize) -> Vec<&'static Place> {
    const FIRST: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
    let first = FIRST.iter().filter_map(|name| PLACES.iter().find(|place| place.name == *name));
    let rest = PLACES.iter().filter(|place| !FIRST.contains(&place.name));
    first.chain(rest).take(count).collect()
}

/// Returns the address at which peers dial a region.
fn address_of(region: RegionId) -> Option<MemberAddress> {
    MemberAddress::new(&format!("{region}:1")).ok()
}

impl World {
    fn new(plan: Plan, tasks: &Rc<LocalSet>, events: Events) -> Self {
        let mut random = Random::new(plan.seed);
        let matrix = LatencyMatrix::measured();
        let mut places = chosen(plan.regions + joining::NEWCOMERS_MAX);
        let delay = |from: &&Place, to: &&Place| {
            u64::try_from(matrix.one_way(from, to).as_micros()).unwrap_or(0).max(100)
        };
        let delays: Vec<Vec<u64>> =
            places.iter().map(|from| places.iter().map(|to| delay(from, to)).collect()).collect();
        let to_come = places.split_off(plan.regions);
        let names: Vec<_> =
            places.iter().filter_map(|place| RegionId::new(place.name).ok()).collect();
        let regions = names.iter().enumerate().map(|(index, name)| {
            Region::new(index, *name, Hardware::new(&plan), random.next_u64())
        });
        let regions = regions.collect();
        let founding = names.iter().filter_map(|name| Some((*name, address_of(*name)?)));
        let founding = Arc::new(Membership::founding(founding));
        let count = plan.regions * plan.clients_per_region;
        let clients = (0..count).map(|index| Client::new(index, index % plan.regions)).collect();
        let network = Network::new(delays, plan.weather);
        let wire = Rc::new(Wire::new(network, names.clone(), random.next_u64(), plan.mutant));
        tasks.spawn_local(Rc::clone(&wire).carry());
        let (tasks, passed_on) = (Rc::clone(tasks), PassedOn::default());
        let around = Around {
            now_us: 0,
            truth: Truth::new(names.clone(), Arc::clone(&founding)),
            founding,
            settings: BTreeMap::new(),
            newcomers: BTreeSet::new(),
            plan,
            names,
            queue: Queue::new(),
            random,
            coverage: Coverage::default(),
            trace: Trace::default(),
            violations: Vec::new(),
            history: Vec::new(),
        };
        let mut world = Self {
            images: vec![None; around.plan.regions],
            backups: BTreeMap::new(),
            seconds: doubles::Seconds::default(),
            forks: BTreeMap::new(),
            after_stop: BTreeMap::new(),
            to_come: to_come.iter().rev().filter_map(|p| RegionId::new(p.name).ok()).collect(),
            around,
            with: Surroundings { wire, tasks, events, passed_on },
            regions,
            clients,
            workload: None,
            refused: BTreeSet::new(),
            tables_left: (0..TABLES.len()).rev().collect(),
            wishes: BTreeMap::new(),
            wishes_made: 0,
            healed: false,
            arrived_us: 0,
            quiet: None,
            verifying: None,
            verify_by_ms: 0,
            remembered: Vec::new(),
            next_look_us: 0,
            equal_since_us: None,
            events: 0,
            answered: 0,
            recording: Recording::new(),
        };
        world.begin();
        world
    }

    fn begin(&mut self) {
        for region in &self.regions {
            self.around.queue.plan(0, Event::Restart(region.process()));
        }
        if self.around.plan.has_strategies {
            self.begin_workload();
        }
        for client in 0..self.clients.len() {
            let at_us = 1_000 + self.around.random.below(self.around.plan.think_ms * 1_000);
            self.around.queue.plan(at_us, Event::Client { client });
        }
        let calm_us = if self.workload.is_some() { workload::DEFINED_US } else { 0 };
        let first_us = calm_us + self.until_next_accident();
        self.around.queue.plan(first_us, Event::Accident);
        self.around.queue.plan(self.around.plan.run_ms * 1_000, Event::Heal);
    }

    async fn run(mut self) -> Outcome {
        loop {
            self.around.now_us = self.with.wire.now_us();
            self.look();
            if !self.around.violations.is_empty() {
                break;
            }
            if let Some((_, event)) = self.around.queue.due(self.around.now_us) {
                self.events += 1;
                self.around.trace.word(self.around.now_us);
                self.happens(event);
            } else if self.healed && self.workload.is_none() && self.is_over() {
                break;
            } else {
                self.rest().await;
            }
        }
        self.end()
    }

    /// Lets the regions run until the next event.
    async fn rest(&mut self) {
        let look_us = self.healed.then(|| self.around.now_us + LOOK_EVERY_US);
        let next_us = self.around.queue.next_at().into_iter().chain(look_us).min();
        let next = self.with.wire.at(next_us.unwrap_or(u64::MAX >> 20));
        tokio::select! {
            biased;
            () = self.with.events.arrived() => {}
            () = sleep_until(next) => {}
        }
    }

    fn happens(&mut self, event: Event) {
        match event {
            Event::Client { client } => self.client(client),
            Event::Timeout { client, number } => self.timeout(client, number),
            Event::Accident => self.accident(),
            Event::Mend(mend) => self.mend(mend),
            Event::Heal => self.heal(),
            Event::Wish { number } => self.ask_for(number),
            Event::Restart(process) => {
                if self.is_current(process) {
                    self.restart(process.region);
                }
            }
            Event::EndSecond { number } => self.end_second(number),
            Event::Kill(process) => {
                if self.is_current(process) {
                    self.end_process(process.region, false);
                    self.restart_later(process.region);
                }
            }
        }
    }

    /// Returns true if `process` is its region's current one.
    fn is_current(&self, process: Process) -> bool {
        self.regions[process.region].life == process.life
    }

    fn end(mut self) -> Outcome {
        self.end_seconds(None);
        for region in 0..self.regions.len() {
            self.regions[region].disk.process_end();
            self.end_process(region, false);
        }
        let Around { now_us, violations, mut trace, mut coverage, truth, history, .. } =
            self.around;
        self.with.wire.with(|state| {
            coverage.add(&state.coverage);
            trace.word(state.trace.value());
        });
        for region in &self.regions {
            trace.word(region.disk.calls().total());
        }
        Outcome {
            violation: violations.into_iter().next(),
            trace,
            coverage,
            simulated_ms: now_us / 1_000,
            events: self.events,
            changes: truth.changes(),
            answered: self.answered,
            history,
        }
    }
}

//! A world runs regions, network, clients and faults on one thread in seeded virtual time.

mod archives;
mod backups;
mod checks;
mod clocks;
mod convergence;
mod copies;
mod databases;
mod director;
mod duplicates;
mod failovers;
mod faults;
mod forks;
mod impostor;
mod incidents;
mod joins;
mod large_items;
mod losses;
mod observations;
mod operators;
mod outages;
mod panics;
mod processes;
mod promotion;
mod recorder;
mod requests;
mod stock;
mod verification;
mod voided;
mod witness;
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
use tombolo_settings::places::PLACES;
use tombolo_settings::{LatencyMatrix, Place};

use crate::Random;
use crate::clients::{SessionClient, TABLES};
use crate::coverage::Coverage;
use crate::env::WorldEnv;
use crate::events::{Events, ProcessId};
use crate::invariant::{Invariant, Violation};
use crate::log_lines::LogLines;
use crate::machine::Hardware;
use crate::network::{Network, RegionIndex};
use crate::oracle::{ForkPoints, Oracle};
use crate::plan::{Workload, WorldPlan};
use crate::queue::TimedQueue;
use crate::region::{SimulatedRegion, WorldHandles};
use crate::scheduled_event::ScheduledEvent;
use crate::survey::Incidents;
use crate::trace::Trace;
use crate::wire::Wire;

use self::copies::DiskCopy;
use self::processes::AfterStop;
use self::recorder::HistoryRecorder;
use self::verification::{SavedRow, VerificationPhase};

/// The result of running a world.
#[derive(Clone, Debug)]
pub struct WorldOutcome {
    /// The first violation, if any.
    pub violation: Option<Violation>,
    /// The step or the goal that the world of a scenario has missed, if any.
    pub missed: Option<String>,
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
    env: WorldEnv,
    handles: WorldHandles,
    regions: Vec<SimulatedRegion>,
    witness: Option<witness::SimulatedWitness>,
    /// The sites whose process must not start.
    kept_down: BTreeSet<RegionIndex>,
    /// The region that stays cut off and down after healing.
    lost_region: Option<RegionIndex>,
    /// The regions that have started on a disk that may have lost data.
    regions_with_lost_data: BTreeSet<RegionIndex>,
    incidents: Incidents,
    clocks: clocks::ClockHistory,
    promotion: Option<promotion::Promotion>,
    director: director::Director,
    clients: Vec<SessionClient>,
    /// The strategies workload, while it runs.
    workload: Option<workload::WorkloadReplies>,
    images: Vec<Option<DiskCopy>>,
    /// The last backup of each region that is to be restored.
    backups: BTreeMap<RegionIndex, DiskCopy>,
    archives: Option<archives::Archives>,
    duplicates: duplicates::DuplicateProcesses,
    /// The regions whose history may have forked, with the fork points.
    forks: BTreeMap<RegionIndex, ForkPoints>,
    /// The regions whose other history still existed when their process began. A start ships changes before it
    /// ends, so the streams no longer tell that afterwards.
    forked_starts: BTreeSet<RegionIndex>,
    /// Work on the directories of regions that are about to stop.
    after_stop: BTreeMap<RegionIndex, AfterStop>,
    /// The regions that may still join, in reverse order.
    spare_regions: Vec<RegionId>,
    /// The requests that were definitely refused.
    refused: BTreeSet<(usize, u64)>,
    tables_left: Vec<usize>,
    /// The operators' pending membership commands.
    member_commands: BTreeMap<u64, MemberCommand>,
    member_command_count: u64,
    healed: bool,
    /// The time of the last event that may end a connection, apart from damaged frames.
    disturbed_us: u64,
    /// The time by which all frames in flight at healing have arrived.
    arrived_us: u64,
    idle_baseline: Option<convergence::IdleBaseline>,
    /// True if a link was too busy in an earlier idle check.
    was_busy: bool,
    verification: Option<VerificationPhase>,
    /// The deadline of the final verification.
    verify_by_ms: u64,
    /// Earlier rows of some region, kept for a rollback.
    saved_rows: Vec<SavedRow>,
    next_poll_us: u64,
    /// The time since which all regions have been equal, if they are.
    equal_since_us: Option<u64>,
    events: u64,
    answered: u64,
    recorder: HistoryRecorder,
}

/// The polling interval of a healed world, in µs.
const POLL_EVERY_US: u64 = 100_000;

/// Runs a plan's world to its end. A panic of a region is its violation, because any other may follow from that.
pub fn run(plan: &WorldPlan) -> WorldOutcome {
    let (outcome, panic) = panics::watch(|| run_or_fail(plan));
    WorldOutcome { violation: panic.or(outcome.violation), ..outcome }
}

fn run_or_fail(plan: &WorldPlan) -> WorldOutcome {
    let world = AssertUnwindSafe(|| run_to_the_end(plan));
    let detail = match catch_unwind(world) {
        Ok(Ok(outcome)) => return outcome,
        Ok(Err(error)) => format!("cannot start the runtime: {error}"),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            format!("the simulation panicked: {}", text.unwrap_or_default())
        }
    };
    WorldOutcome {
        violation: Some(Invariant::Alive.violated(detail)),
        missed: None,
        trace: Trace::default(),
        coverage: Coverage::default(),
        simulated_ms: 0,
        events: 0,
        changes: 0,
        answered: 0,
        history: Vec::new(),
    }
}

fn run_to_the_end(plan: &WorldPlan) -> std::io::Result<WorldOutcome> {
    // Time pauses while any task can run, then jumps to the next timer.
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build()?;
    let tasks = Rc::new(LocalSet::new());
    let events = Events::default();
    let lines = LogLines { events: events.clone(), logs_events: plan.logs_events };
    let world = async {
        if plan.workload == Workload::Snapshots {
            Box::pin(crate::snapshots::run(plan.clone(), &tasks, events)).await
        } else {
            World::new(plan.clone(), &tasks, events).run().await
        }
    };
    Ok(tracing::subscriber::with_default(lines, || tasks.block_on(&runtime, world)))
}

/// Returns a world's places, starting with the three of the demo.
pub(crate) fn choose_places(count: usize) -> Vec<&'static Place> {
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
    fn new(plan: WorldPlan, tasks: &Rc<LocalSet>, events: Events) -> Self {
        let mut random = Random::new(plan.seed);
        let matrix = LatencyMatrix::measured();
        let mut places = choose_places(plan.regions + joins::NEW_REGIONS_MAX);
        let delay = |from: &&Place, to: &&Place| {
            u64::try_from(matrix.one_way(from, to).as_micros()).unwrap_or(0).max(100)
        };
        let delays: Vec<Vec<u64>> =
            places.iter().map(|from| places.iter().map(|to| delay(from, to)).collect()).collect();
        let spare_regions = places.split_off(plan.regions);
        let names: Vec<_> =
            places.iter().filter_map(|place| RegionId::new(place.name).ok()).collect();
        let regions = names.iter().enumerate().map(|(index, name)| {
            SimulatedRegion::new(index, *name, Hardware::new(&plan), random.next_u64())
        });
        let regions = regions.collect();
        let founding = names.iter().filter_map(|name| Some((*name, address_of(*name)?)));
        let founding = Arc::new(Membership::founding(founding));
        let count = plan.regions * plan.clients_per_region;
        let clients =
            (0..count).map(|index| SessionClient::new(index, index % plan.regions)).collect();
        let network = Network::new(delays, plan.network);
        let witness = spare_regions.first().filter(|_| plan.has_witness);
        let witness = witness.and_then(|place| RegionId::new(place.name).ok());
        let sites = names.iter().copied().chain(witness).collect();
        let wire = Rc::new(Wire::new(network, sites, random.next_u64(), plan.bug));
        tasks.spawn_local(Rc::clone(&wire).run());
        let tasks = Rc::clone(tasks);
        let env = WorldEnv {
            now_us: 0,
            oracle: Oracle::new(names.clone(), Arc::clone(&founding)),
            founding,
            witness,
            settings: BTreeMap::new(),
            joined_regions: BTreeSet::new(),
            plan,
            names,
            queue: TimedQueue::new(),
            random,
            coverage: Coverage::default(),
            trace: Trace::default(),
            violations: Vec::new(),
            event_log: Vec::new(),
        };
        let mut world = Self {
            images: vec![None; env.plan.regions],
            witness: witness.map(|name| witness::SimulatedWitness::new(name, &env.plan)),
            kept_down: BTreeSet::new(),
            lost_region: None,
            regions_with_lost_data: BTreeSet::new(),
            incidents: Incidents::default(),
            clocks: clocks::ClockHistory::default(),
            promotion: None,
            director: director::Director::default(),
            backups: BTreeMap::new(),
            archives: env.plan.archive_every_ms.map(|_| archives::Archives::default()),
            duplicates: duplicates::DuplicateProcesses::default(),
            forks: BTreeMap::new(),
            forked_starts: BTreeSet::new(),
            after_stop: BTreeMap::new(),
            spare_regions: spare_regions
                .iter()
                .rev()
                .filter_map(|p| RegionId::new(p.name).ok())
                .collect(),
            env,
            handles: WorldHandles { wire, tasks, events },
            regions,
            clients,
            workload: None,
            refused: BTreeSet::new(),
            tables_left: (0..TABLES.len()).rev().collect(),
            member_commands: BTreeMap::new(),
            member_command_count: 0,
            healed: false,
            disturbed_us: 0,
            arrived_us: 0,
            idle_baseline: None,
            was_busy: false,
            verification: None,
            verify_by_ms: 0,
            saved_rows: Vec::new(),
            next_poll_us: 0,
            equal_since_us: None,
            events: 0,
            answered: 0,
            recorder: HistoryRecorder::new(),
        };
        world.begin();
        world
    }

    fn begin(&mut self) {
        let described = self.env.plan.to_string();
        self.env.log(|| described);
        let begins_with_earlier_releases = self.env.plan.begins_with_earlier_releases();
        let first_protocols = self.env.plan.first_protocols;
        for region in &mut self.regions {
            if begins_with_earlier_releases {
                region.protocols.max = first_protocols[region.index % first_protocols.len()];
            }
            self.env.queue.schedule(0, ScheduledEvent::Restart(region.process()));
        }
        self.start_witness();
        (0..self.regions.len()).for_each(|region| self.schedule_archiver(region));
        if self.env.plan.workload.is_task() {
            self.begin_workload();
            self.env.queue.schedule(0, ScheduledEvent::Inspection);
        }
        for client in 0..self.clients.len() {
            let at_us = 1_000 + self.env.random.below(self.env.plan.think_ms * 1_000);
            self.env.queue.schedule(at_us, ScheduledEvent::Client { client });
        }
        let calm_us = if self.workload.is_some() { workload::SETUP_US } else { 0 };
        let is_directed = self.env.plan.scenario.is_some();
        let first_us = if is_directed { 0 } else { calm_us + self.next_fault_in_us() };
        self.env.queue.schedule(first_us, ScheduledEvent::Fault);
        self.env.queue.schedule(self.env.plan.run_ms * 1_000, ScheduledEvent::Heal);
    }

    async fn run(mut self) -> WorldOutcome {
        loop {
            self.env.now_us = self.handles.wire.now_us();
            self.drain_events();
            if !self.env.violations.is_empty() {
                break;
            }
            if let Some((_, event)) = self.env.queue.pop_due(self.env.now_us) {
                self.events += 1;
                self.env.trace.word(self.env.now_us);
                self.handle_scheduled(event);
                self.note_clocks();
            } else if self.healed && self.workload.is_none() && self.is_over() {
                break;
            } else {
                self.wait_for_event().await;
            }
        }
        if !self.excuse_violation() {
            self.check_archives();
        }
        self.end()
    }

    /// Lets the regions run until the next event.
    async fn wait_for_event(&mut self) {
        let poll_us = self.healed.then(|| self.env.now_us + POLL_EVERY_US);
        let next_us = self.env.queue.next_at().into_iter().chain(poll_us).min();
        let next = self.handles.wire.at(next_us.unwrap_or(u64::MAX >> 20));
        tokio::select! {
            biased;
            () = self.handles.events.arrived() => {}
            () = sleep_until(next) => {}
        }
    }

    fn handle_scheduled(&mut self, event: ScheduledEvent) {
        match event {
            ScheduledEvent::Client { client } => self.client(client),
            ScheduledEvent::Timeout { client, number } => self.timeout(client, number),
            ScheduledEvent::Fault if self.env.plan.scenario.is_some() => self.direct(),
            ScheduledEvent::Fault => self.inject_random_fault(),
            ScheduledEvent::FollowUp(follow_up) => self.follow_up(follow_up),
            ScheduledEvent::Heal if self.healed => {}
            ScheduledEvent::Heal => self.heal(),
            ScheduledEvent::StartWitness => self.start_witness(),
            ScheduledEvent::Inspection => self.replace_voided_regions(),
            ScheduledEvent::Promotion => self.advance_promotion(),
            ScheduledEvent::Archive { region } => {
                self.run_archiver(region);
                self.schedule_archiver(region);
            }
            ScheduledEvent::MemberCommand { number } => self.send_member_command(number),
            ScheduledEvent::Restart(process) => {
                if self.is_current(process) {
                    self.restart(process.region);
                }
            }
            ScheduledEvent::EndDuplicate { number } => self.end_duplicate(number),
            ScheduledEvent::Kill(process) => {
                if self.is_current(process) {
                    self.end_process(process.region, false);
                    self.restart_later(process.region);
                }
            }
        }
    }

    fn disturb(&mut self) {
        self.disturbed_us = self.env.now_us;
    }

    fn is_current(&self, process: ProcessId) -> bool {
        self.regions[process.region].generation == process.generation
    }

    fn end(mut self) -> WorldOutcome {
        self.end_duplicates(None);
        for region in 0..self.regions.len() {
            self.regions[region].disk.process_end();
            if let Some(nodes) = &mut self.regions[region].nodes {
                nodes.end_frozen();
                nodes.standby = None;
            }
            self.end_process(region, false);
        }
        self.end_witness(false);
        let scenario = self.env.plan.scenario;
        let step = self.next_step();
        let WorldEnv { now_us, violations, mut trace, mut coverage, oracle, event_log, .. } =
            self.env;
        self.handles.wire.with(|state| {
            coverage.add(&state.coverage);
            trace.word(state.trace.value());
        });
        for region in &self.regions {
            trace.word(region.disk.calls().total());
        }
        let goal = || Some(scenario?.missing_from(&coverage)?.to_owned());
        WorldOutcome {
            violation: violations.into_iter().next(),
            missed: step.map(|step| format!("{step:?}")).or_else(goal),
            trace,
            coverage,
            simulated_ms: now_us / 1_000,
            events: self.events,
            changes: oracle.changes(),
            answered: self.answered,
            history: event_log,
        }
    }
}

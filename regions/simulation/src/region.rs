//! A simulated region has a disk, a clock and a current process, which runs the production
//! `tombolo_region::Region`.

mod nodes;
mod settings;

use core::fmt::Debug;
use std::rc::Rc;
use std::sync::Arc;

use tokio::task::LocalSet;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_protocol::{Protocols, decode_position};
use tombolo_region::host::{Task, enter};
use tombolo_region::{LinkState, LinkStatus, Observer, StartError};
use tombolo_replication::{LossRecord, Membership};
use tombolo_storage::disk::Disk;
use tombolo_storage::{StorageError, View, with_causes};

use crate::api::SimulatedApi;
use crate::bug::Bug;
use crate::disk::{DiskFault, Lie, SimulatedDisk};
use crate::engine::SimulatedEngine;
use crate::env::WorldEnv;
use crate::events::{Events, ObservedEvent, ProcessId};
use crate::machine::{Hardware, Machine};
use crate::network::RegionIndex;
use crate::plan::{Workload, WorldPlan};
use crate::wire::Wire;

use self::nodes::SimulatedNodes;
pub(crate) use self::settings::{CLUSTER, settings, store_options};

/// The reason why a process ended.
#[derive(Debug)]
pub(crate) struct ProcessFailure {
    pub(crate) reason: String,
    /// True if stored data was corrupt.
    pub(crate) is_damage: bool,
}

impl From<&StorageError> for ProcessFailure {
    fn from(error: &StorageError) -> Self {
        let is_damage = !matches!(
            error,
            StorageError::Disk(_)
                | StorageError::Identity(_)
                | StorageError::JournalAppend(_)
                | StorageError::Encode(_)
        );
        Self { reason: with_causes(error), is_damage }
    }
}

impl From<&StartError> for ProcessFailure {
    fn from(error: &StartError) -> Self {
        match error {
            StartError::Storage(error) => error.into(),
            error => Self { reason: error.to_string(), is_damage: false },
        }
    }
}

pub(crate) enum ProcessState {
    Down,
    /// The process is verifying its identity.
    Starting(Rc<Machine>),
    Open(Rc<Machine>, OpenedRegion),
    /// The process is shutting down cleanly.
    Stopping(Rc<Machine>, OpenedRegion),
}

/// Handles that all processes of a world share.
#[derive(Clone)]
pub(crate) struct WorldHandles {
    pub(crate) wire: Rc<Wire>,
    pub(crate) tasks: Rc<LocalSet>,
    pub(crate) events: Events,
}

#[expect(clippy::struct_excessive_bools, reason = "what befell a disk is several things at once")]
pub(crate) struct SimulatedRegion {
    pub(crate) index: RegionIndex,
    pub(crate) name: RegionId,
    pub(crate) disk: SimulatedDisk,
    /// The nodes, if the storage is a database.
    pub(crate) nodes: Option<SimulatedNodes>,
    pub(crate) hardware: Rc<Hardware>,
    /// The number of the current process. Events scheduled for earlier ones are ignored.
    pub(crate) generation: u64,
    pub(crate) state: ProcessState,
    /// True if an injected disk fault may end the process.
    pub(crate) disk_is_bad: bool,
    /// True if syncs have lied, so a power cut may lose synced data.
    pub(crate) disk_has_lied: bool,
    /// True if the disk may have lost durable data.
    pub(crate) disk_is_excused: bool,
    /// True after a lying disk lost power. The damage may surface later than the next start.
    pub(crate) disk_may_be_damaged: bool,
    /// The protocol versions that its processes support.
    pub(crate) protocols: Protocols,
    pub(crate) last_error: String,
    /// True if a member has reported the region's removal. The directory persists this.
    pub(crate) knows_removal: bool,
}

#[derive(Debug)]
struct CommitObserver {
    region: RegionIndex,
    events: Events,
}

impl Observer for CommitObserver {
    fn applied(&self, _: tombolo_region::Applied) {}

    fn committed(&self, payload: &[u8]) {
        self.events.push(ObservedEvent::Committed(self.region, payload.to_vec()));
    }
}

impl SimulatedRegion {
    pub(crate) fn new(index: RegionIndex, name: RegionId, hardware: Hardware, seed: u64) -> Self {
        Self {
            index,
            name,
            disk: SimulatedDisk::new(seed),
            hardware: Rc::new(hardware),
            nodes: None,
            generation: 0,
            state: ProcessState::Down,
            disk_is_bad: false,
            disk_has_lied: false,
            disk_is_excused: false,
            disk_may_be_damaged: false,
            protocols: Protocols::SUPPORTED,
            last_error: String::new(),
            knows_removal: false,
        }
    }

    pub(crate) fn disk(&self) -> Arc<dyn Disk> {
        Arc::new(self.disk.for_this_process())
    }

    pub(crate) fn process(&self) -> ProcessId {
        ProcessId { region: self.index, generation: self.generation }
    }

    /// Starts a process on the directory.
    pub(crate) fn start(&mut self, env: &mut WorldEnv, handles: &WorldHandles) {
        let bug = env.plan.bug;
        if bug == Some(Bug::DroppedSync) {
            self.disk.inject(DiskFault::Lie(Lie::SyncData));
        }
        handles.wire.on_process_start(self.index, self.protocols);
        let process = self.process();
        let seed = env.random.next_u64();
        let on = (&self.hardware, &handles.wire);
        let machine = Machine::new(process, on, &handles.tasks, &env.plan, seed);
        let disk = self.disk();
        let settings = settings(env, self.name);
        let events = handles.events.clone();
        let engine = Arc::new(SimulatedEngine);
        let has_texts = env.plan.workload == Workload::Devices;
        let start: Task<_> = if env.plan.has_database(self.index) {
            let spare = (!seed.is_multiple_of(4) || env.plan.scenario.is_some()).then(|| {
                let on = (&Rc::new(Hardware::new(&env.plan)), &handles.wire);
                Machine::new(process, on, &handles.tasks, &env.plan, !seed)
            });
            Box::pin(
                self.nodes
                    .get_or_insert_with(|| SimulatedNodes::new(seed, bug))
                    .start(settings, spare),
            )
        } else {
            Box::pin(tombolo_region::Region::start_with(disk, settings, engine))
        };
        machine.run(async move {
            let region = match start.await {
                Ok(region) if has_texts => region.with_text(Arc::new(tombolo_text::Yrs)),
                Ok(region) => region,
                Err(error) => return events.push(ObservedEvent::Started(process, Err(error))),
            };
            // Register before the region's threads run, so that no commit is missed.
            let commit_observer =
                Arc::new(CommitObserver { region: process.region, events: events.clone() });
            let observer: Arc<dyn Observer> = Arc::<CommitObserver>::clone(&commit_observer);
            region.data().set_observer(&observer);
            let api = SimulatedApi::new((region.clone(), process.region), events.clone(), bug);
            let opened = OpenedRegion { region: region.clone(), api, _observer: commit_observer };
            events.push(ObservedEvent::Started(process, Ok(opened)));
            region.health().failed().await;
            events.push(ObservedEvent::Failed(process));
        });
        self.state = ProcessState::Starting(machine);
    }

    /// Begins a clean shutdown. Returns false if the region is not open.
    pub(crate) fn stop(&mut self, events: &Events, plan: &WorldPlan) -> bool {
        let running = core::mem::replace(&mut self.state, ProcessState::Down);
        let ProcessState::Open(machine, opened) = running else {
            self.state = running;
            return false;
        };
        let process = self.process();
        let events = events.clone();
        let region = opened.region.clone();
        let stopping = Rc::clone(&machine);
        // Only these worlds have homes to hand over.
        let hands_over = plan.workload.is_task();
        machine.run(async move {
            if hands_over {
                region.cluster().hand_over().await;
            }
            stopping.begin_shutdown();
            region.stop().await;
            events.push(ObservedEvent::Stopped(process));
        });
        self.state = ProcessState::Stopping(machine, opened);
        true
    }

    /// Returns the region if it is open or stopping.
    pub(crate) fn handle(&self) -> Option<&tombolo_region::Region> {
        match &self.state {
            ProcessState::Open(_, opened) | ProcessState::Stopping(_, opened) => {
                Some(&opened.region)
            }
            _ => None,
        }
    }

    pub(crate) fn open(&self) -> Option<&tombolo_region::Region> {
        match &self.state {
            ProcessState::Open(_, opened) => Some(&opened.region),
            _ => None,
        }
    }

    pub(crate) fn view(&self) -> Option<Arc<View>> {
        self.open().map(|region| region.data().view())
    }

    /// Returns the membership that an open region knows.
    pub(crate) fn members(&self) -> Option<Arc<Membership>> {
        self.open().map(|region| region.cluster().members())
    }

    /// Returns the changes that the open region has applied, and that its journal no longer has.
    pub(crate) fn changes_before_log(&self) -> VersionVector {
        let segments = self.open().map(|open| open.maintenance().journal().segments());
        let head = segments.and_then(|segments| decode_position(&segments.first()?.head).ok());
        head.map(|head| head.streams.vector()).unwrap_or_default()
    }

    /// Returns true if the region is open, and neither catching up nor voided.
    pub(crate) fn is_serving(&self) -> bool {
        let health = self.open().map(tombolo_region::Region::health);
        health.is_some_and(|health| !health.is_catching_up() && !health.is_voided())
    }

    /// Returns true while the region compares itself with its peers.
    pub(crate) fn is_verifying(&self) -> bool {
        self.open().is_some_and(|region| region.cluster().is_verifying())
    }

    /// Returns the status of the links by this machine's clock. Empty unless the region is open.
    fn links(&self) -> Vec<LinkStatus> {
        let ProcessState::Open(machine, opened) = &self.state else { return Vec::new() };
        let _entered = enter(Rc::<Machine>::clone(machine));
        opened.region.cluster().links()
    }

    /// Returns the losses that the region lists, by this machine's clock. Empty unless the region is open.
    pub(crate) fn losses(&self) -> Vec<LossRecord> {
        let ProcessState::Open(machine, opened) = &self.state else { return Vec::new() };
        let _entered = enter(Rc::<Machine>::clone(machine));
        opened.region.cluster().losses().as_slice().to_vec()
    }

    /// Counts the peers whose clocks the region has sampled.
    pub(crate) fn known_clocks(&self) -> usize {
        self.links().iter().filter(|link| link.clock_skew_ms.is_some()).count()
    }

    /// Returns true if the region is connected with all other `members` both ways.
    pub(crate) fn links_are_up(&self, members: &Membership) -> bool {
        let links = self.links();
        let others = members.listed().iter().filter(|member| member.region != self.name);
        // An idle link may be reported as lagging between two heartbeats.
        let is_up = |link: &LinkStatus| {
            members.contains(link.peer) && matches!(link.state, LinkState::Up | LinkState::Lagging)
        };
        others.count() == links.len() && links.iter().all(is_up)
    }

    /// Returns true if the link with `peer` is up or lagging.
    pub(crate) fn is_linked_to(&self, peer: RegionId) -> bool {
        let is_up = |link: &LinkStatus| {
            link.peer == peer && matches!(link.state, LinkState::Up | LinkState::Lagging)
        };
        self.links().iter().any(is_up)
    }

    /// Returns the largest inbound lag, in ms.
    pub(crate) fn lag_ms(&self) -> u64 {
        self.links().iter().map(|link| link.inbound_lag_ms).max().unwrap_or_default()
    }

    /// Describes the region's status for a failure report.
    pub(crate) fn describe(&self) -> String {
        let Some(open) = self.open() else { return format!("{} is not running", self.name) };
        let links = self.links();
        let links = links.iter().map(|link| {
            let reason = link.reason.as_deref().unwrap_or_default();
            format!("{} {} {reason} lag {} ms", link.peer, link.state, link.inbound_lag_ms)
        });
        let links = links.collect::<Vec<_>>().join(", ");
        let silent = match open.health() {
            health if health.is_catching_up() => ", catching up",
            health if health.is_voided() => ", voided",
            _ => "",
        };
        format!(
            "{}{silent}: {:?}; {links}; {:?}",
            open.replica(),
            open.data().view().vector(),
            open.cluster().agreement()
        )
    }
}

/// An open region, with its API and the observer of its commits.
#[derive(Debug)]
pub(crate) struct OpenedRegion {
    pub(crate) region: tombolo_region::Region,
    pub(crate) api: Arc<SimulatedApi>,
    /// Keeps the observer alive. The region reports every group to it.
    pub(crate) _observer: Arc<dyn Debug + Send + Sync>,
}

//! A region of the world: its disk, its clock, and the process that runs there now. The process is the
//! region that ships (`tombolo_actors::Region`).

mod settings;

use std::rc::Rc;
use std::sync::Arc;

use tokio::task::LocalSet;
use tombolo_actors::host::enter;
use tombolo_actors::{LinkState, LinkStatus, Observer, StartError};
use tombolo_causality::RegionId;
use tombolo_protocol::Protocols;
use tombolo_replication::Membership;
use tombolo_storage::disk::Disk;
use tombolo_storage::{StorageError, View, with_causes};

use crate::answering::{Api, PassedOn};
use crate::around::Around;
use crate::disk::{Fault, Lie, SimulatedDisk};
use crate::events::{Events, Happened, Process};
use crate::machine::{Hardware, Machine};
use crate::mutant::Mutant;
use crate::network::RegionIndex;
use crate::wire::Wire;

pub(crate) use self::settings::{CLUSTER, settings, store_options};

/// Why a process ends.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) reason: String,
    /// What was to be read is not what was written.
    pub(crate) is_damage: bool,
}

impl From<&StorageError> for Failure {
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

impl From<&StartError> for Failure {
    fn from(error: &StartError) -> Self {
        match error {
            StartError::Storage(error) => error.into(),
            error => Self { reason: error.to_string(), is_damage: false },
        }
    }
}

/// An open region, with its API and the observer of its commits.
#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) region: tombolo_actors::Region,
    pub(crate) api: Arc<Api>,
    /// Held for the region, which tells it of every group.
    _witness: Arc<Witness>,
}

/// The process on a region's machine.
pub(crate) enum Running {
    Nothing,
    /// A process that makes sure who it is.
    Starting(Rc<Machine>),
    Open(Rc<Machine>, Opened),
    /// A process that ends in good order.
    Stopping(Rc<Machine>, Opened),
}

/// Handles that all processes of a world share.
#[derive(Clone)]
pub(crate) struct Surroundings {
    pub(crate) wire: Rc<Wire>,
    pub(crate) tasks: Rc<LocalSet>,
    pub(crate) events: Events,
    pub(crate) passed_on: PassedOn,
}

/// See the module.
#[expect(clippy::struct_excessive_bools, reason = "what befell a disk is several things at once")]
pub(crate) struct Region {
    pub(crate) index: RegionIndex,
    pub(crate) name: RegionId,
    pub(crate) disk: SimulatedDisk,
    pub(crate) hardware: Rc<Hardware>,
    /// Counts the processes: what was planned for an earlier one has no say any more.
    pub(crate) life: u64,
    pub(crate) running: Running,
    /// Something was done to the disk for which a process may end.
    pub(crate) disk_is_bad: bool,
    /// The disk has lied: what it has said to be durable may go with the power.
    pub(crate) disk_has_lied: bool,
    /// The disk may have lost what was durable.
    pub(crate) disk_is_excused: bool,
    /// It has lied, and its power was cut: the damage may be met later than at the next start.
    pub(crate) disk_may_be_damaged: bool,
    /// What its processes speak.
    pub(crate) protocols: Protocols,
    /// Its latest error message.
    pub(crate) last_error: String,
    /// Whether a member has said that the region was removed, which its directory remembers.
    pub(crate) is_told_of_its_removal: bool,
}

#[derive(Debug)]
struct Witness {
    region: RegionIndex,
    events: Events,
}

impl Observer for Witness {
    fn applied(&self, _: tombolo_actors::Applied) {}

    fn committed(&self, payload: &[u8]) {
        self.events.push(Happened::Committed(self.region, payload.to_vec()));
    }
}

impl Region {
    pub(crate) fn new(index: RegionIndex, name: RegionId, hardware: Hardware, seed: u64) -> Self {
        Self {
            index,
            name,
            disk: SimulatedDisk::new(seed),
            hardware: Rc::new(hardware),
            life: 0,
            running: Running::Nothing,
            disk_is_bad: false,
            disk_has_lied: false,
            disk_is_excused: false,
            disk_may_be_damaged: false,
            protocols: Protocols::SPOKEN,
            last_error: String::new(),
            is_told_of_its_removal: false,
        }
    }

    pub(crate) fn disk(&self) -> Arc<dyn Disk> {
        Arc::new(self.disk.for_this_process())
    }

    pub(crate) fn process(&self) -> Process {
        Process { region: self.index, life: self.life }
    }

    /// A process begins on the directory.
    pub(crate) fn start(&mut self, around: &mut Around, with: &Surroundings) {
        let mutant = around.plan.mutant;
        if mutant == Some(Mutant::DroppedSync) {
            self.disk.inject(Fault::Lie(Lie::SyncData));
        }
        with.wire.begins(self.index, self.protocols);
        let (process, seed) = (self.process(), around.random.next_u64());
        let on = (&self.hardware, &with.wire);
        let machine = Machine::new(process, on, &with.tasks, &around.plan, seed);
        let (disk, settings) = (self.disk(), settings(around, self.name));
        let (events, passed_on) = (with.events.clone(), with.passed_on.clone());
        machine.run(async move {
            let region = match tombolo_actors::Region::start_on(disk, settings).await {
                Ok(region) => region,
                Err(error) => return events.push(Happened::Started(process, Err(error))),
            };
            // Before its threads have done anything: nothing is missed.
            let witness = Arc::new(Witness { region: process.region, events: events.clone() });
            let observer: Arc<dyn Observer> = Arc::<Witness>::clone(&witness);
            region.observed_by(&observer);
            let api = Api::new((region.clone(), process.region), events.clone(), passed_on, mutant);
            let opened = Opened { region: region.clone(), api, _witness: witness };
            events.push(Happened::Started(process, Ok(opened)));
            region.failed().await;
            events.push(Happened::Failed(process));
        });
        self.running = Running::Starting(machine);
    }

    /// Has the process end in good order; answers whether there is one that can.
    pub(crate) fn stop(&mut self, events: &Events) -> bool {
        let running = core::mem::replace(&mut self.running, Running::Nothing);
        let Running::Open(machine, opened) = running else {
            self.running = running;
            return false;
        };
        let (process, events, region) = (self.process(), events.clone(), opened.region.clone());
        machine.stops();
        machine.run(async move {
            region.stop().await;
            events.push(Happened::Stopped(process));
        });
        self.running = Running::Stopping(machine, opened);
        true
    }

    /// The region, where it is open or stops.
    pub(crate) fn handle(&self) -> Option<&tombolo_actors::Region> {
        match &self.running {
            Running::Open(_, opened) | Running::Stopping(_, opened) => Some(&opened.region),
            _ => None,
        }
    }

    /// The region, where it is open.
    pub(crate) fn open(&self) -> Option<&tombolo_actors::Region> {
        match &self.running {
            Running::Open(_, opened) => Some(&opened.region),
            _ => None,
        }
    }

    /// The view of an open region.
    pub(crate) fn view(&self) -> Option<Arc<View>> {
        self.open().map(tombolo_actors::Region::view)
    }

    /// The members as an open region knows them.
    pub(crate) fn members(&self) -> Option<Arc<Membership>> {
        self.open().map(tombolo_actors::Region::members)
    }

    /// Whether it is open, and shows others what it has: it does not catch up by state.
    pub(crate) fn answers(&self) -> bool {
        self.open().is_some_and(|region| !region.is_catching_up())
    }

    /// Whether it compares itself with its peers.
    pub(crate) fn is_verifying(&self) -> bool {
        self.open().is_some_and(tombolo_actors::Region::is_verifying)
    }

    /// Its links, as they are at this moment of its machine; none where it is not open.
    fn links(&self) -> Vec<LinkStatus> {
        let Running::Open(machine, opened) = &self.running else { return Vec::new() };
        let _entered = enter(Rc::<Machine>::clone(machine));
        opened.region.links()
    }

    /// Whether it is connected with all other `members`, both ways.
    pub(crate) fn links_are_up(&self, members: &Membership) -> bool {
        let links = self.links();
        let others = members.members().iter().filter(|member| member.region != self.name);
        // Between two heartbeats of a quiet peer a lag is told that may call the link lagging.
        let is_up = |link: &LinkStatus| {
            members.contains(link.peer) && matches!(link.state, LinkState::Up | LinkState::Lagging)
        };
        others.count() == links.len() && links.iter().all(is_up)
    }

    /// Whether it has heard `peer` a moment ago.
    pub(crate) fn hears(&self, peer: RegionId) -> bool {
        let is_up = |link: &LinkStatus| {
            link.peer == peer && matches!(link.state, LinkState::Up | LinkState::Lagging)
        };
        self.links().iter().any(is_up)
    }

    /// The largest lag that it shows, in ms.
    pub(crate) fn lag_ms(&self) -> u64 {
        self.links().iter().map(|link| link.inbound_lag_ms).max().unwrap_or_default()
    }

    /// Where it stands, for people.
    pub(crate) fn tell(&self) -> String {
        let Some(open) = self.open() else { return format!("{} does not run", self.name) };
        let links = self.links();
        let links = links.iter().map(|link| {
            let reason = link.reason.as_deref().unwrap_or_default();
            format!("{} {} {reason} lag {} ms", link.peer, link.state, link.inbound_lag_ms)
        });
        let links = links.collect::<Vec<_>>().join(", ");
        let silent = if open.is_catching_up() { ", catches up" } else { "" };
        format!(
            "{}{silent}: {:?}; {links}; {:?}",
            open.replica(),
            open.view().vector(),
            open.agreement()
        )
    }
}

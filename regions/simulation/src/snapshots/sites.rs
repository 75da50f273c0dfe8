//! A site runs one region's processes on a volume, which is a simulated disk or a database. An image is a copy of it.

use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::timeout;
use tombolo_causality::RegionId;
use tombolo_protocol::Protocols;
use tombolo_region::host::enter;
use tombolo_region::{LinkState, Node, Process, Region, StartError};
use tombolo_settings::{MemberSettings, Settings};
use tombolo_storage::database::MemoryDatabase;
use tombolo_storage::{View, with_causes};
use tombolo_tls::Tls;

use super::SnapshotWorld;
use super::api::SiteApi;
use super::holdings::Holdings;
use super::operator::Ending;
use crate::disk::SimulatedDisk;
use crate::engine::SimulatedEngine;
use crate::events::{ObservedEvent, ProcessId};
use crate::invariant::{Invariant, Violation};
use crate::machine::{Hardware, Machine};
use crate::network::RegionIndex;

/// The longest time that a start, a stop or a call may take.
const ANSWER_TIMEOUT: Duration = Duration::from_mins(1);
/// The most attempts to start a region. A peer may still hear the last frames of its earlier process.
const STARTS_MAX: usize = 5;

enum Volume {
    Disk(SimulatedDisk),
    Database(Arc<MemoryDatabase>),
}

/// A copy of a volume.
pub(super) struct Image {
    volume: Volume,
    pub(super) holdings: Holdings,
    /// True if its region was running.
    pub(super) is_hot: bool,
}

pub(super) struct Site {
    pub(super) name: RegionId,
    volume: Volume,
    /// The changes on the volume.
    pub(super) holdings: Holdings,
    /// The images of its volume, the oldest first.
    pub(super) images: Vec<Image>,
    pub(super) hardware: Rc<Hardware>,
    machine: Option<Rc<Machine>>,
    api: Option<Arc<SiteApi>>,
    /// The number of the process whose failure counts.
    pub(super) generation: u64,
    pub(super) last_line: String,
}

impl Volume {
    fn empty(is_database: bool, seed: u64) -> Self {
        if is_database {
            Self::Database(Arc::default())
        } else {
            Self::Disk(SimulatedDisk::new(seed))
        }
    }

    fn copy(&self) -> Self {
        match self {
            Self::Disk(disk) => Self::Disk(disk.image()),
            Self::Database(database) => Self::Database(Arc::new(database.copy())),
        }
    }

    /// Starts a region. The node of a database is a new one, so it cannot notice that the database was put back.
    fn start(
        &self,
        settings: Settings,
    ) -> impl Future<Output = Result<Region, StartError>> + use<> {
        let volume = match self {
            Self::Disk(disk) => Self::Disk(disk.for_this_process()),
            Self::Database(database) => Self::Database(Arc::clone(database)),
        };
        async move {
            let database = match volume {
                Self::Disk(disk) => return Region::start_on(Arc::new(disk), settings).await,
                Self::Database(database) => database,
            };
            let node = Node::new(database, Arc::new(SimulatedDisk::new(0)), &settings)?;
            let lease = node.acquire().await?;
            let process = Process::new(&settings, Tls::load(&settings)?);
            Region::start_leased(lease, process, settings, Arc::new(SimulatedEngine)).await
        }
    }
}

impl Site {
    pub(super) fn new(name: RegionId, hardware: Hardware, has_database: bool, seed: u64) -> Self {
        Self {
            name,
            volume: Volume::empty(has_database, seed),
            holdings: Holdings::default(),
            images: Vec::new(),
            hardware: Rc::new(hardware),
            machine: None,
            api: None,
            generation: 0,
            last_line: String::new(),
        }
    }

    pub(super) fn has_database(&self) -> bool {
        matches!(self.volume, Volume::Database(_))
    }

    /// Returns the region, if it runs.
    pub(super) fn region(&self) -> Option<&Region> {
        self.api.as_ref().map(|api| &api.region)
    }

    pub(super) fn view(&self) -> Option<Arc<View>> {
        self.region().map(|region| region.data().view())
    }

    /// Adds an image, and returns its index.
    pub(super) fn take_image(&mut self) -> usize {
        let holdings = self.holdings.clone();
        self.images.push(Image {
            volume: self.volume.copy(),
            holdings,
            is_hot: self.api.is_some(),
        });
        self.images.len() - 1
    }

    pub(super) fn put_back(&mut self, image: usize) {
        self.volume = self.images[image].volume.copy();
        self.holdings = self.images[image].holdings.clone();
    }

    pub(super) fn erase(&mut self, seed: u64) {
        self.volume = Volume::empty(self.has_database(), seed);
        self.holdings = Holdings::default();
    }

    /// Returns the reason why the region does not serve with all its links, if there is one.
    pub(super) fn trouble(&self) -> Option<String> {
        let (Some(machine), Some(region)) = (&self.machine, self.region()) else {
            return Some(format!("{} is not running", self.name));
        };
        let _entered = enter(Rc::<Machine>::clone(machine));
        if region.health().is_catching_up() {
            return Some(format!("{} is catching up", self.name));
        }
        let mut links = region.cluster().links().into_iter();
        let link = links.find(|link| !matches!(link.state, LinkState::Up | LinkState::Lagging))?;
        Some(format!(
            "the link from {} to {} is {}: {:?}",
            self.name, link.peer, link.state, link.reason
        ))
    }
}

type Starting = oneshot::Receiver<Result<Arc<SiteApi>, StartError>>;

impl SnapshotWorld {
    /// Starts all stopped regions together.
    pub(super) async fn start_all(&mut self) -> Result<(), Violation> {
        for attempt in 1..=STARTS_MAX {
            let stopped = (0..self.sites.len()).filter(|at| self.sites[*at].api.is_none());
            let stopped: Vec<_> = stopped.collect();
            let starting: Vec<_> = stopped.into_iter().map(|at| (at, self.spawn(at))).collect();
            for (at, started) in starting {
                let name = self.sites[at].name;
                match answer_of(name, started).await? {
                    Ok(api) => self.on_started(at, api)?,
                    Err(StartError::Running { .. }) if attempt < STARTS_MAX => {
                        self.end_process(at, Ending::Kill);
                    }
                    Err(error) => {
                        let detail = format!("{name} does not start: {}", with_causes(&error));
                        let is_fork = matches!(error, StartError::Forked { .. });
                        let invariant = if is_fork { Invariant::I5 } else { Invariant::Alive };
                        return Err(invariant.violated(detail));
                    }
                }
            }
        }
        self.drain_events()
    }

    fn spawn(&mut self, at: RegionIndex) -> Starting {
        self.handles.wire.on_process_start(at, Protocols::SUPPORTED);
        let process = ProcessId { region: at, generation: self.sites[at].generation };
        let on = (&self.sites[at].hardware, &self.handles.wire);
        let seed = self.random.next_u64();
        let machine = Machine::new(process, on, &self.handles.tasks, &self.plan, seed);
        let start = Box::pin(self.sites[at].volume.start(self.settings(at)));
        let events = self.handles.events.clone();
        let (started, starting) = oneshot::channel();
        machine.run(async move {
            let region = match start.await {
                Ok(region) => region,
                Err(error) => return drop(started.send(Err(error))),
            };
            let api = SiteApi::attach(region.clone(), at, events.clone());
            region.health().await_start_holder().await;
            drop(started.send(Ok(api)));
            region.health().failed().await;
            events.push(ObservedEvent::Failed(process));
        });
        self.sites[at].machine = Some(machine);
        starting
    }

    /// Learns what the region has committed so far, and checks that it has all changes of its volume.
    fn on_started(&mut self, at: RegionIndex, api: Arc<SiteApi>) -> Result<(), Violation> {
        self.drain_events()?;
        let site = &mut self.sites[at];
        let name = site.name;
        let journal = api.region.maintenance().journal();
        for frame in journal.frames(journal.first()) {
            let unreadable =
                |error| Invariant::I6.violated(format!("cannot read the log of {name}: {error}"));
            site.holdings.learn(&frame.map_err(unreadable)?.payload, &mut self.predecessors)?;
        }
        let held = site.holdings.vector();
        let shown = Arc::clone(api.region.data().view().vector());
        let replica = api.region.replica();
        site.api = Some(api);
        self.log(|| format!("{name} runs as {replica} with {shown:?}"));
        if *shown != held {
            let detail = format!("{name} starts with {shown:?}, but its volume holds {held:?}");
            return Err(Invariant::I1.violated(detail));
        }
        Ok(())
    }

    /// Ends a region's process at once.
    pub(super) fn end_process(&mut self, at: RegionIndex, ending: Ending) {
        let site = &mut self.sites[at];
        let Some(machine) = site.machine.take() else { return };
        site.generation += 1;
        self.handles.wire.on_process_end(at, ending == Ending::PowerCut);
        match &site.volume {
            Volume::Disk(disk) if ending == Ending::PowerCut => disk.power_cut(),
            Volume::Disk(disk) => disk.process_end(),
            Volume::Database(_) => {}
        }
        machine.end();
        let _entered = enter(machine);
        site.api = None;
    }

    /// Runs `task` in a running region.
    pub(super) async fn run_in<T: 'static>(
        &self,
        at: RegionIndex,
        task: impl AsyncFnOnce(Region) -> T + 'static,
    ) -> Result<T, Violation> {
        let site = &self.sites[at];
        let (done, result) = oneshot::channel();
        if let (Some(machine), Some(region)) = (&site.machine, site.region().cloned()) {
            machine.run(async move { drop(done.send(task(region).await)) });
        }
        answer_of(site.name, result).await
    }

    fn settings(&self, at: RegionIndex) -> Settings {
        let ms = Duration::from_millis;
        let member = |site: &Site| {
            let replication = format!("{}:1", site.name).parse().ok()?;
            Some(MemberSettings { name: site.name, replication })
        };
        let tuning = &self.plan.tuning;
        let mut settings = Settings::for_region(self.sites[at].name, "/simulated");
        settings.cluster.regions = self.sites.iter().filter_map(member).collect();
        let collected_every_ms = if self.sites.len() == 1 { 100 } else { 3_600_000 };
        settings.items.removals_forgotten_every = ms(collected_every_ms);
        settings.storage.lease = ms(500);
        settings.journal.segment_bytes = tuning.segment_bytes;
        settings.changes.bytes_max = Some(tuning.journal_bytes_max);
        settings.overlay.seal_bytes = tuning.seal_bytes;
        settings.state.cache_bytes = 1 << 16;
        let replication = &mut settings.replication;
        replication.heartbeat = ms(tuning.heartbeat_ms);
        replication.silence_max = ms(tuning.silence_ms_max);
        replication.dial_timeout = ms(tuning.dial_timeout_ms);
        replication.backoff_min = ms(tuning.backoff_ms_min);
        replication.backoff_max = ms(tuning.backoff_ms_max);
        replication.identity_check = ms(tuning.identity_check_ms);
        replication.definition_timeout = ms(tuning.call_ms_max);
        replication.forward_timeout = ms(tuning.call_ms_max);
        settings
    }
}

async fn answer_of<T>(region: RegionId, answer: oneshot::Receiver<T>) -> Result<T, Violation> {
    let cause = match timeout(ANSWER_TIMEOUT, answer).await {
        Ok(Ok(answer)) => return Ok(answer),
        Ok(Err(_)) => "has panicked in",
        Err(_) => "hangs in",
    };
    Err(Invariant::Alive.violated(format!("{region} {cause} a start, a stop or a call")))
}

//! This cluster runs any number of regions with the default timing, and no faults but a test's own.

use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::task::LocalSet;
use tokio::time::sleep;
use tombolo_causality::{RegionId, Session};
use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_region::host::enter;
use tombolo_region::{
    Client, ClientContext, ConfirmationScope, ForwardAnswer, ForwardHandler, ForwardRequest,
    Guarantees, LinkState, LinkStatus, Region, RequestError,
};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{Consistency, Key, Strategy, TableName, TableShape};
use tombolo_resolvers::ResolverKind;
use tombolo_settings::MemberSettings;
use tombolo_settings::{LatencyMatrix, Settings};

use crate::disk::SimulatedDisk;
use crate::events::ProcessId;
use crate::machine::{Hardware, Machine};
use crate::network::{Narrowing, Network, NetworkConditions, RegionIndex};
use crate::versions::KIND;
use crate::wire::Wire;
use crate::world::choose_places;
use crate::{Random, WorldPlan};

pub(crate) const TABLE: &str = "items";

pub(crate) struct Cluster {
    pub(crate) regions: Vec<Region>,
    /// The regions hold their handlers weakly.
    handlers: Vec<Arc<dyn ForwardHandler>>,
    pub(crate) disks: Vec<SimulatedDisk>,
    pub(crate) wire: Rc<Wire>,
    machines: Vec<Rc<Machine>>,
    random: Random,
    tasks: Rc<LocalSet>,
    runtime: Runtime,
}

/// Answers the calls that peers forward to a region.
#[derive(Debug)]
struct ForwardedCalls(Region);

impl ForwardHandler for ForwardedCalls {
    fn answer(self: Arc<Self>, _: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move { Client::answer(&self.0, &request.body, None).await.reply })
    }
}

/// Returns a network with measured delays. Regions share places once all are taken.
fn network(count: usize) -> Network {
    let matrix = LatencyMatrix::measured();
    let places = choose_places(count);
    let sites = || places.iter().cycle().take(count);
    let delay_us = |from, to| u64::try_from(matrix.one_way(from, to).as_micros()).unwrap().max(100);
    let delays = sites().map(|from| sites().map(|to| delay_us(from, to)).collect());
    Network::new(
        delays.collect(),
        NetworkConditions { jitter_us_max: 2_000, ..NetworkConditions::default() },
    )
}

pub(crate) fn names(count: usize) -> Vec<RegionId> {
    (0..count).map(|nth| RegionId::new(&format!("region-{nth:02}")).unwrap()).collect()
}

pub(crate) fn settings(name: RegionId, names: &[RegionId]) -> Settings {
    let member = |&name| MemberSettings { name, replication: format!("{name}:1").parse().unwrap() };
    let mut settings = Settings::for_region(name, "/simulated");
    settings.cluster.regions = names.iter().map(member).collect();
    // The simulated disks are in memory.
    settings.journal.segment_bytes = 1 << 20;
    settings
}

/// Lets a region's journal keep only a few kilobytes.
pub(crate) fn shorten_journal(settings: &mut Settings) {
    settings.journal.segment_bytes = 4_096;
    settings.journal.journal_bytes_max = 8_192;
    settings.changes.bytes_max = Some(0);
    settings.overlay.seal_bytes = 2_048;
    settings.overlay.replay_bytes = 8_192;
}

impl Cluster {
    /// Starts `count` regions. Each writes one item, so that all vectors have their full length.
    pub(crate) fn start(count: usize, seed: u64) -> Self {
        let mut cluster = Self::boot(count, &WorldPlan::single(seed, 1), |_, _, _| {});
        cluster.wait_until(Self::is_linked);
        cluster.define(TABLE, Strategy::MultiLeader);
        cluster.put(0..count, 1);
        cluster.wait_until(Self::has_converged);
        cluster
    }

    /// Starts `count` regions without tables. `prepare` may first change the disk and the settings of each.
    pub(crate) fn boot(
        count: usize,
        plan: &WorldPlan,
        prepare: impl Fn(RegionIndex, &SimulatedDisk, &mut Settings),
    ) -> Self {
        let mut cluster = Self::idle(count, plan);
        let names = names(count);
        cluster.regions = cluster.run_all(cluster.disks.iter().enumerate().map(|(at, disk)| {
            let mut settings = settings(names[at], &names);
            prepare(at, disk, &mut settings);
            let started = Region::start_on(Arc::new(disk.for_this_process()), settings);
            (at, async { started.await.unwrap() })
        }));
        cluster
    }

    /// Connects `count` machines, and starts no region.
    pub(crate) fn idle(count: usize, plan: &WorldPlan) -> Self {
        let runtime =
            Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let entered = runtime.enter();
        let tasks = Rc::new(LocalSet::new());
        let mut random = Random::new(plan.seed);
        let wire = Rc::new(Wire::new(network(count), names(count), random.next_u64(), None));
        tasks.spawn_local(Rc::clone(&wire).run());
        let machines = (0..count).map(|region| {
            let process = ProcessId { region, generation: 0 };
            let hardware = Rc::new(Hardware::new(plan));
            Machine::new(process, (&hardware, &wire), &tasks, plan, random.next_u64())
        });
        let machines = machines.collect();
        let disks = (0..count).map(|_| SimulatedDisk::new(random.next_u64())).collect();
        drop(entered);
        Self {
            regions: Vec::new(),
            handlers: Vec::new(),
            disks,
            wire,
            machines,
            random,
            tasks,
            runtime,
        }
    }

    /// Lets a region answer the calls that its peers forward, as the API does.
    pub(crate) fn answer_forwarded_calls(&mut self, at: RegionIndex) {
        let handler: Arc<dyn ForwardHandler> = Arc::new(ForwardedCalls(self.regions[at].clone()));
        self.regions[at].peers().set_forward_handler(&handler);
        self.handlers.push(handler);
    }

    /// Starts a task in a region, and does not wait for it.
    pub(crate) fn spawn(&self, at: RegionIndex, task: impl Future<Output = ()> + 'static) {
        let _entered = self.runtime.enter();
        self.machines[at].run(task);
    }

    /// Ends a region's process, and loses all that it has not synced. Its next tasks run in a new one.
    pub(crate) fn crash(&mut self, at: RegionIndex, plan: &WorldPlan) {
        let old = self.replace_process(at, plan);
        let _entered = self.runtime.enter();
        self.wire.on_process_end(at, false);
        self.disks[at].power_cut();
        old.end();
    }

    /// Starts a crashed region on its present disk.
    pub(crate) fn start_again(&mut self, at: RegionIndex) {
        let disk = Arc::new(self.disks[at].for_this_process());
        let started = Box::pin(Region::start_on(disk, self.regions[at].settings().clone()));
        self.regions[at] = self.run_all([(at, async { started.await.unwrap() })]).remove(0);
    }

    /// Stops a region, and starts it in a new process.
    pub(crate) fn restart(&mut self, at: RegionIndex) {
        let old = self.regions[at].clone();
        let settings = old.settings().clone();
        self.run_all([(at, async move { old.stop().await })]);
        let process = self.replace_process(at, &WorldPlan::single(1, 1));
        let disk = self.disks[at].clone();
        let mut started = self.run_all([(at, async move {
            disk.process_end();
            process.end();
            Region::start_on(Arc::new(disk.for_this_process()), settings).await.unwrap()
        })]);
        self.regions[at] = started.remove(0);
    }

    /// Runs each task in its region, all at once.
    pub(crate) fn run_all<T: 'static>(
        &self,
        tasks: impl IntoIterator<Item = (RegionIndex, impl Future<Output = T> + 'static)>,
    ) -> Vec<T> {
        let results = tasks.into_iter().map(async |(at, task)| {
            let (done, result) = oneshot::channel();
            self.machines[at].run(async { drop(done.send(task.await)) });
            result.await.unwrap()
        });
        self.tasks.block_on(&self.runtime, join_all(results))
    }

    /// Gives a region a new process for its next tasks. Returns the old one, which still runs.
    pub(crate) fn replace_process(&mut self, at: RegionIndex, plan: &WorldPlan) -> Rc<Machine> {
        let _entered = self.runtime.enter();
        let hardware = Rc::new(Hardware::new(plan));
        let process = self.machines[at].process;
        let seed = self.random.next_u64();
        let new = Machine::new(process, (&hardware, &self.wire), &self.tasks, plan, seed);
        core::mem::replace(&mut self.machines[at], new)
    }

    pub(crate) fn wait(&self, ms: u64) {
        self.tasks.block_on(&self.runtime, async { sleep(Duration::from_millis(ms)).await });
    }

    /// Returns the time that passed, in ms.
    pub(crate) fn wait_until(&self, holds: impl Fn(&Self) -> bool) -> u64 {
        let mut passed_ms = 0;
        while !holds(self) {
            assert!(passed_ms < 30_000, "the condition never held");
            self.wait(5);
            passed_ms += 5;
        }
        passed_ms
    }

    pub(crate) fn define(&self, name: &str, strategy: Strategy) {
        self.define_as(name, DataType::Register, strategy);
    }

    pub(crate) fn define_as(&self, name: &str, data_type: DataType, strategy: Strategy) {
        let shape = TableShape {
            data_type,
            resolver: ResolverKind::for_type(data_type)[0],
            strategy,
            consistency: Consistency::Eventual,
            schema: Arc::default(),
        };
        let name = TableName::new(name).unwrap();
        let operation = TableOperation::Define(shape);
        let command = TableCommand { name, operation, condition: None, request: None };
        let region = self.regions[0].clone();
        self.run_all([(0, async move {
            region.cluster().call_table(command, ConfirmationScope::Everywhere).await.unwrap()
        })]);
    }

    /// Writes a new item of 100 bytes in each of `writers`, and waits for `w` copies.
    pub(crate) fn put(&mut self, writers: impl IntoIterator<Item = RegionIndex>, w: usize) {
        self.try_put(writers, w).unwrap();
    }

    /// Works like [`Self::put`], and returns the first error.
    pub(crate) fn try_put(
        &mut self,
        writers: impl IntoIterator<Item = RegionIndex>,
        w: usize,
    ) -> Result<(), RequestError> {
        let puts = writers.into_iter().map(|at| {
            let [key, value @ ..] =
                [(); 8].map(|()| format!("{:014x}", self.random.next_u64() >> 8));
            let write = ItemWrite {
                table: TABLE.to_owned(),
                key: Key::new(&key).unwrap(),
                operation: Operation::Put(JsonText::from_checked(
                    format!("{:?}", value.concat()).as_str(),
                )),
                condition: None,
                ttl: Ttl::Unnamed,
            };
            let guarantees = Guarantees { w: Some(w), ..Guarantees::default() };
            let region = self.regions[at].clone();
            (at, async move {
                let mut context = ClientContext::new(Hop::First, Session::new());
                let options = WriteOptions { guarantees, ..WriteOptions::default() };
                Client::new(&region, &mut context).write(&[write], &options).await.map(drop)
            })
        });
        let puts: Vec<_> = puts.collect();
        self.run_all(puts).into_iter().collect()
    }

    /// Writes a value that takes `bytes` or more after compression.
    pub(crate) fn put_noise(&self, at: RegionIndex, bytes: usize) {
        let mut random = Random::new(1);
        let words: Vec<_> = (0..bytes / 8).map(|_| format!("{:016x}", random.next_u64())).collect();
        let write = ItemWrite {
            table: TABLE.to_owned(),
            key: Key::new("large").unwrap(),
            operation: Operation::Put(JsonText::from_checked(&format!("\"{}\"", words.concat()))),
            condition: None,
            ttl: Ttl::Unnamed,
        };
        let region = self.regions[at].clone();
        self.run_all([(at, async move {
            let mut context = ClientContext::new(Hop::First, Session::new());
            let options = WriteOptions::default();
            Client::new(&region, &mut context).write(&[write], &options).await.unwrap();
        })]);
    }

    pub(crate) fn links(&self, at: RegionIndex) -> Vec<LinkStatus> {
        let _entered = (self.runtime.enter(), enter(Rc::<Machine>::clone(&self.machines[at])));
        self.regions[at].cluster().links()
    }

    pub(crate) fn is_linked(&self) -> bool {
        (0..self.regions.len()).flat_map(|at| self.links(at)).all(|it| it.state == LinkState::Up)
    }

    pub(crate) fn has_converged(&self) -> bool {
        self.regions
            .windows(2)
            .all(|pair| pair[0].data().view().vector() == pair[1].data().view().vector())
    }

    /// Cuts the links for which `is_cut` holds in either direction, and repairs all others.
    pub(crate) fn set_cuts(&self, is_cut: impl Fn(RegionIndex, RegionIndex) -> bool) {
        let _entered = self.runtime.enter();
        let count = self.regions.len();
        for (from, to) in (0..count).flat_map(|from| (0..count).map(move |to| (from, to))) {
            if is_cut(from, to) || is_cut(to, from) {
                self.wire.with(|state| state.network.cut(from, to));
            } else {
                self.wire.repair(from, to);
            }
        }
    }

    /// Puts a bottleneck into one direction, until the next [`Self::set_cuts`].
    pub(crate) fn narrow(&self, from: RegionIndex, to: RegionIndex, narrowing: Narrowing) {
        self.wire.with(|state| state.network.narrow(from, to, narrowing));
    }

    /// Ends the faults of one direction.
    pub(crate) fn repair(&self, from: RegionIndex, to: RegionIndex) {
        let _entered = self.runtime.enter();
        self.wire.repair(from, to);
    }

    /// Refuses the dials of `from` to `to`, until the next [`Self::set_cuts`].
    pub(crate) fn bar(&self, from: RegionIndex, to: RegionIndex) {
        let _entered = self.runtime.enter();
        self.wire.bar(from, to);
    }

    /// Returns the frames that all regions send during `work`.
    pub(crate) fn traffic(&mut self, work: impl FnOnce(&mut Self)) -> Traffic {
        self.wire.with(|state| state.network.traffic = Traffic::default());
        work(self);
        self.wire.with(|state| state.network.traffic)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _entered = self.runtime.enter();
        self.disks.iter().for_each(SimulatedDisk::process_end);
        self.machines.iter().for_each(Machine::end);
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    pub(crate) frames: u64,
    pub(crate) bytes: u64,
    /// The size of the shortest frame.
    pub(crate) least_bytes: Option<u64>,
}

/// Counts the network's frames by their kind.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) all: Count,
    pub(crate) batches: Count,
    pub(crate) heartbeats: Count,
    pub(crate) acknowledgements: Count,
}

impl Count {
    pub(crate) fn bytes_each(self) -> u64 {
        self.bytes / self.frames
    }
}

impl Traffic {
    pub(crate) fn record(&mut self, frame: &[u8]) {
        // FORMAT.md lists the kinds.
        let of_kind = match frame.get(KIND) {
            Some(4 | 61) => Some(&mut self.batches),
            Some(6) => Some(&mut self.heartbeats),
            Some(7) => Some(&mut self.acknowledgements),
            _ => None,
        };
        for count in of_kind.into_iter().chain([&mut self.all]) {
            count.frames += 1;
            let bytes = frame.len() as u64;
            count.bytes += bytes;
            count.least_bytes = Some(count.least_bytes.map_or(bytes, |least| least.min(bytes)));
        }
    }
}

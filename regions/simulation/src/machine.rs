//! A simulated machine implements [`Host`] in virtual time for one process of a region.

use core::cell::{Cell, RefCell};
use core::num::NonZeroUsize;
use core::pin::Pin;
use core::task::{Context, Poll, ready};
use core::time::Duration;
use std::io;
use std::net::SocketAddr;
use std::rc::{Rc, Weak};

use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::LocalSet;
use tokio::time::{Instant, Sleep, sleep_until};
use tombolo_datatypes::Work;
use tombolo_region::host::{Connection, Host, Task, enter};
use tombolo_replication::leader::TurnLimits;
use tombolo_storage::SPACE_RETRY_INTERVAL;

use crate::Random;
use crate::clock::SimulatedClock;
use crate::events::ProcessId;
use crate::network::site_of;
use crate::plan::WorldPlan;
use crate::wire::Wire;

/// The thread that moves layers into the state: in production it blocks while the disk is full.
const MATERIALIZER: &str = "materializer";

/// The longest time that a layer takes. A slow disk must not delay it long past its repair.
const MATERIALIZE_MAX: Duration = Duration::from_secs(10);

/// A thread pauses briefly once in this many wake-ups.
const STALL_ONE_IN: u64 = 16;

/// Parts are so small that ordinary items and answers travel in several.
const PART_BYTES: NonZeroUsize = NonZeroUsize::new(128).unwrap();

/// One process in three slices a batch of four values, and prepares every write to a cell outside its leader.
const TINY_TURNS: TurnLimits = TurnLimits { small: Work(2), turn: Work(4), slice: Work(6) };

/// The parts of a machine that outlive its processes.
#[derive(Debug)]
pub(crate) struct Hardware {
    pub(crate) clock: Cell<SimulatedClock>,
    /// The wall clock's resolution, in ms.
    pub(crate) tick_ms: u64,
    /// The end of the process's current pause, as by SIGSTOP.
    pub(crate) stopped_until: Cell<Option<Instant>>,
    pub(crate) disk_is_full: Cell<bool>,
    /// The time until which commits hang.
    pub(crate) disk_hangs_until: Cell<Option<Instant>>,
    /// The multiplier of disk latency.
    pub(crate) disk_slowness: Cell<u64>,
}

impl Hardware {
    pub(crate) fn new(plan: &WorldPlan) -> Self {
        Self {
            clock: Cell::default(),
            tick_ms: plan.clock_tick_ms,
            stopped_until: Cell::default(),
            disk_is_full: Cell::default(),
            disk_hangs_until: Cell::default(),
            disk_slowness: Cell::new(1),
        }
    }

    /// Returns the end of the pause, if the process is paused.
    pub(crate) fn stopped_until(&self) -> Option<Instant> {
        self.stopped_until.get().filter(|until| *until > Instant::now())
    }

    /// Returns the wall clock, in µs since 1970.
    pub(crate) fn wall_us(&self, now_us: u64) -> u64 {
        let wall_ms = self.clock.get().now_ms(now_us);
        // Round down to the clock's resolution.
        (wall_ms / self.tick_ms * self.tick_ms).saturating_mul(1_000)
    }
}

/// The host of one process.
pub(crate) struct Machine {
    pub(crate) process: ProcessId,
    hardware: Rc<Hardware>,
    wire: Rc<Wire>,
    random: RefCell<Random>,
    /// The task set that runs the threads of all machines.
    tasks: Weak<LocalSet>,
    threads: RefCell<Vec<Rc<Tasks>>>,
    /// True once a clean shutdown has handed over. It then no longer waits for disk space.
    is_stopping: Cell<bool>,
    page_bytes: usize,
    large_file_caches: u64,
    commit_us: u64,
    materialize_us: u64,
    has_stalls: bool,
    turn_limits: TurnLimits,
}

impl Machine {
    pub(crate) fn new(
        process: ProcessId,
        (hardware, wire): (&Rc<Hardware>, &Rc<Wire>),
        tasks: &Rc<LocalSet>,
        plan: &WorldPlan,
        seed: u64,
    ) -> Rc<Self> {
        let has_tiny_turns =
            seed.is_multiple_of(3) || plan.has_tiny_thresholds && process.region == 0;
        let machine = Rc::new(Self {
            process,
            hardware: Rc::clone(hardware),
            wire: Rc::clone(wire),
            random: RefCell::new(Random::new(seed)),
            tasks: Rc::downgrade(tasks),
            threads: RefCell::default(),
            is_stopping: Cell::default(),
            page_bytes: plan.page_bytes(site_of(process.region)),
            large_file_caches: plan.large_file_caches(),
            commit_us: plan.tuning.sync_us,
            materialize_us: plan.tuning.materialize_us,
            has_stalls: plan.seed.is_multiple_of(2),
            turn_limits: if has_tiny_turns { TINY_TURNS } else { TurnLimits::DEFAULT },
        });
        // The main thread lives as long as the process. The world spawns its tasks.
        Rc::clone(&machine).start_thread("main", Box::pin(core::future::pending()));
        machine
    }

    /// Runs a task on the main thread.
    pub(crate) fn run(&self, task: impl Future<Output = ()> + 'static) {
        if let Some(main) = self.threads.borrow().first() {
            main.spawn(task);
        }
    }

    pub(crate) fn begin_shutdown(&self) {
        self.is_stopping.set(true);
    }

    /// Kills the process and drops all its tasks.
    pub(crate) fn end(self: &Rc<Self>) {
        for thread in self.threads.take() {
            let _entered = enter(Rc::<Self>::clone(self));
            thread.end();
        }
    }

    /// Returns the time until which the thread is blocked, if it is.
    fn blocked_until(&self, thread: &str, has_paused: bool) -> Option<Instant> {
        if let Some(until) = self.hardware.stopped_until() {
            return Some(until);
        }
        if thread == MATERIALIZER && self.hardware.disk_is_full.get() && !self.is_stopping.get() {
            return Some(Instant::now() + SPACE_RETRY_INTERVAL);
        }
        if has_paused {
            return None;
        }
        if thread == MATERIALIZER {
            let takes_us = self.materialize_us * self.hardware.disk_slowness.get();
            return Some(Instant::now() + Duration::from_micros(takes_us).min(MATERIALIZE_MAX));
        }
        let mut random = self.random.borrow_mut();
        let stalls = self.has_stalls && random.one_in(STALL_ONE_IN);
        stalls.then(|| Instant::now() + Duration::from_millis(1 + random.below(4)))
    }
}

impl Host for Machine {
    fn wall_us(&self) -> u64 {
        self.hardware.wall_us(self.wire.now_us())
    }

    fn monotonic_us(&self) -> u64 {
        self.wire.now_us()
    }

    fn random(&self) -> u64 {
        self.random.borrow_mut().next_u64()
    }

    fn start_thread(self: Rc<Self>, name: &'static str, thread: Task) {
        let Some(tasks) = self.tasks.upgrade() else { return };
        let (thread, own_tasks) = SimulatedThread::new(Rc::clone(&self), name, thread);
        self.threads.borrow_mut().push(own_tasks);
        tasks.spawn_local(thread);
    }

    fn connect(&self, host: &str, _: u16) -> Task<io::Result<Connection>> {
        self.wire.connect(self.process.region, host)
    }

    fn listen(&self, _: SocketAddr) -> io::Result<UnboundedReceiver<(Connection, SocketAddr)>> {
        let region = self.process.region;
        // No peer dials a secondary machine.
        let is_dialled = region == site_of(region);
        Ok(if is_dialled { self.wire.listen(region) } else { unbounded_channel().1 })
    }

    fn page_bytes(&self) -> usize {
        self.page_bytes
    }

    fn large_file_caches(&self) -> u64 {
        self.large_file_caches
    }

    fn part_bytes(&self) -> NonZeroUsize {
        PART_BYTES
    }

    fn turn_limits(&self) -> TurnLimits {
        self.turn_limits
    }

    fn commit_time(&self) -> Duration {
        let us = self.commit_us * self.hardware.disk_slowness.get();
        let hang = self.hardware.disk_hangs_until.get().map(|until| until - Instant::now());
        hang.unwrap_or_default()
            + Duration::from_micros(us + self.random.borrow_mut().below(us + 1))
    }
}

/// The tasks of a thread, until the process ends.
#[derive(Debug)]
struct Tasks(RefCell<Option<LocalSet>>);

impl Tasks {
    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        if let Some(tasks) = &*self.0.borrow() {
            tasks.spawn_local(Box::pin(task) as Task);
        }
    }

    /// Drops all tasks.
    fn end(&self) {
        let tasks = self.0.take();
        drop(tasks);
    }
}

/// A future that polls a thread's tasks unless the thread is blocked.
///
/// A simulated thread runs its tasks one at a time and pauses them together.
struct SimulatedThread {
    machine: Rc<Machine>,
    name: &'static str,
    tasks: Rc<Tasks>,
    pause: Option<Pin<Box<Sleep>>>,
}

impl SimulatedThread {
    fn new(machine: Rc<Machine>, name: &'static str, first: Task) -> (Self, Rc<Tasks>) {
        let tasks = LocalSet::new();
        tasks.spawn_local(first);
        let tasks = Rc::new(Tasks(RefCell::new(Some(tasks))));
        (Self { machine, name, tasks: Rc::clone(&tasks), pause: None }, tasks)
    }
}

impl Future for SimulatedThread {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut has_paused = false;
        loop {
            if let Some(pause) = &mut self.pause {
                ready!(pause.as_mut().poll(context));
                self.pause = None;
                has_paused = true;
            }
            let Some(until) = self.machine.blocked_until(self.name, has_paused) else { break };
            self.pause = Some(Box::pin(sleep_until(until)));
        }
        let mut tasks = self.tasks.0.borrow_mut();
        let Some(tasks) = &mut *tasks else { return Poll::Ready(()) };
        let _entered = enter(Rc::<Machine>::clone(&self.machine));
        crate::log_lines::in_region(self.machine.process.region, || Pin::new(tasks).poll(context))
    }
}

//! Other clients wait while the leader or a worker runs a command. So the thread of an attempt decides how much it may do.

use core::time::Duration;

use tokio::time::Instant;
use tombolo_datatypes::Work;
use tombolo_region::host::clock::thread_time;
use tombolo_replication::leader::TurnLimits;

/// The elements that one command, transaction or script visits.
const REDIS_STEPS_MAX: usize = 20_000_000;

/// The size of its replies and writes, and the memory of a script.
const REDIS_RESULT_BYTES_MAX: usize = 32 << 20;

/// The size of the replies of one that only reads, if half the memory for requests is that large.
const REDIS_READ_BYTES_MAX: usize = 1 << 30;

/// The memory of the collections that it loads, before the last one.
const REDIS_OPENED_BYTES_MAX: usize = 512 << 20;

/// The instructions of a script.
const LUA_STEPS_MAX: u64 = 50_000_000;

/// The time for which a script runs on a processor.
const LUA_TIME_MAX: Duration = Duration::from_secs(5);

/// The work that an attempt may do.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allowance {
    pub(crate) steps: usize,
    pub(crate) bytes: usize,
    /// The work of the store: bytes of decoded keys, and comparisons with subscribers' patterns.
    pub(crate) store_work: usize,
    /// The limit on the work of its units, and on that of their writes, if it runs in the leader.
    pub(crate) leader_work: Option<Work>,
    pub(crate) scripts: ScriptLimits,
}

/// The work that a script may do.
#[derive(Clone, Copy, Debug)]
pub struct ScriptLimits {
    /// The instructions of the interpreter.
    pub steps: u64,
    /// The growth of the interpreter's memory.
    pub memory_bytes: usize,
    /// The time, commands included.
    pub time: Duration,
    /// The clock of that time, if only the time in which the thread runs counts. Otherwise all elapsed time does.
    pub thread_clock: Option<fn() -> Duration>,
}

/// Measures the time that counts against some limits.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Stopwatch {
    Elapsed(Instant),
    Thread { clock: fn() -> Duration, began: Duration },
}

impl Stopwatch {
    /// Returns the time since its start. Call it on the thread that started it.
    pub(crate) fn elapsed(self) -> Duration {
        match self {
            Self::Elapsed(began) => began.elapsed(),
            Self::Thread { clock, began } => clock().saturating_sub(began),
        }
    }
}

impl Allowance {
    /// The allowance of a small pipeline, which waits for no turn of the leader.
    pub(crate) const SMALL: Self = Self {
        steps: 1_000,
        leader_work: Some(TurnLimits::DEFAULT.small),
        scripts: ScriptLimits { steps: 10_000, ..ScriptLimits::SHORT },
        ..Self::SHORT
    };

    /// The allowance of a combination. It waits for no turn either, but a worker has only one at a time.
    pub(crate) const COMBINED: Self = Self { steps: 5_000, ..Self::SHORT };

    /// The allowance in a turn of the leader, and on a worker.
    pub(crate) const SHORT: Self = Self {
        steps: 20_000,
        bytes: 4 << 20,
        store_work: 64 << 20,
        leader_work: Some(TurnLimits::DEFAULT.turn),
        scripts: ScriptLimits::SHORT,
    };

    /// The allowance in the leader for a unit that was overtaken despite its key locks. It covers a search of the
    /// largest list.
    pub(crate) const CONTENDED: Self =
        Self { steps: 8_000_000, scripts: ScriptLimits::SHORT, ..Self::LONG };

    /// The allowance on a blocking thread.
    pub(crate) const LONG: Self = Self {
        steps: REDIS_STEPS_MAX,
        bytes: REDIS_RESULT_BYTES_MAX,
        leader_work: None,
        store_work: REDIS_OPENED_BYTES_MAX,
        scripts: ScriptLimits::LONG,
    };

    /// Returns the allowance on a blocking thread for replies that need not fit a frame.
    pub(crate) fn long_read(budget_bytes: usize) -> Self {
        Self {
            bytes: (budget_bytes / 2).clamp(REDIS_RESULT_BYTES_MAX, REDIS_READ_BYTES_MAX),
            ..Self::LONG
        }
    }
}

impl ScriptLimits {
    /// Other clients wait during a short script, so all elapsed time counts. One that exceeds it runs again as a long one.
    const SHORT: Self = Self {
        steps: 100_000,
        memory_bytes: 1 << 20,
        time: Duration::from_millis(3),
        thread_clock: None,
    };

    /// The limits on a blocking thread. A script fails beyond them, so a stall of the process or the disk must not count.
    pub const LONG: Self = Self {
        steps: LUA_STEPS_MAX,
        memory_bytes: REDIS_RESULT_BYTES_MAX,
        time: LUA_TIME_MAX,
        thread_clock: Some(thread_time),
    };

    pub(crate) fn stopwatch(self) -> Stopwatch {
        match self.thread_clock {
            Some(clock) => Stopwatch::Thread { clock, began: clock() },
            None => Stopwatch::Elapsed(Instant::now()),
        }
    }
}

//! A script such as `while true do end` must end, even inside `pcall`.
//!
//! The meter counts the steps and the time of one script, and remembers why it stopped it.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// The resources that one script may use, compilation included.
#[derive(Clone, Copy, Debug)]
pub struct LuaLimits {
    /// Lua instructions, plus the values that enter or leave the VM.
    pub steps: u64,
    /// The growth of the VM. It also bounds the size of each command, and of the result.
    pub memory_bytes: usize,
    /// The time, commands included.
    pub time: Duration,
    /// The clock of that time, if only the time in which the thread runs counts. Otherwise all elapsed time does.
    pub thread_clock: Option<fn() -> Duration>,
}

/// The reason why a script ended early. The script cannot catch it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// It exceeded [`LuaLimits::steps`].
    Steps,
    /// It exceeded [`LuaLimits::memory_bytes`].
    Memory,
    /// It exceeded [`LuaLimits::time`].
    Time,
    /// The host has ended it.
    Host,
}

/// The reading of the thread's clock at which a script's time is up.
#[derive(Clone, Copy)]
struct ThreadDeadline {
    clock: fn() -> Duration,
    at: Duration,
}

#[derive(Default)]
pub(crate) struct ScriptMeter {
    steps_left: Cell<u64>,
    /// The earliest instant at which the time can be up. Only then is the thread's clock read, which is a system call.
    deadline: Cell<Option<Instant>>,
    thread_deadline: Cell<Option<ThreadDeadline>>,
    pub(crate) memory_bytes: Cell<usize>,
    pub(crate) stopped: Cell<Option<Stop>>,
}

impl ScriptMeter {
    pub(crate) fn start(&self, limits: LuaLimits) {
        self.steps_left.set(limits.steps);
        self.deadline.set(Instant::now().checked_add(limits.time));
        self.thread_deadline.set(
            limits
                .thread_clock
                .map(|clock| ThreadDeadline { clock, at: clock().saturating_add(limits.time) }),
        );
        self.memory_bytes.set(limits.memory_bytes);
        self.stopped.set(None);
    }

    /// Counts steps and reads the clock. After one failure it always fails.
    pub(crate) fn spend(&self, steps: u32) -> mlua::Result<()> {
        if let Some(stop) = self.stopped.get() {
            return Err(self.stop(stop));
        }
        let Some(steps_left) = self.steps_left.get().checked_sub(steps.into()) else {
            return Err(self.stop(Stop::Steps));
        };
        self.steps_left.set(steps_left);
        if self.deadline.get().is_some_and(|deadline| Instant::now() >= deadline) {
            let left = self.thread_deadline.get().map(|it| it.at.saturating_sub((it.clock)()));
            let Some(left) = left.filter(|left| !left.is_zero()) else {
                return Err(self.stop(Stop::Time));
            };
            self.deadline.set(Instant::now().checked_add(left));
        }
        Ok(())
    }

    /// Keeps the first cause, and returns the error that unwinds the script. Only this error has no message.
    pub(crate) fn stop(&self, stop: Stop) -> mlua::Error {
        if self.stopped.get().is_none() {
            self.stopped.set(Some(stop));
        }
        mlua::Error::RuntimeError(String::new())
    }
}

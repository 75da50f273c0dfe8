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
    /// The elapsed time, commands included.
    pub time: Duration,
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

#[derive(Default)]
pub(crate) struct ScriptMeter {
    steps_left: Cell<u64>,
    deadline: Cell<Option<Instant>>,
    pub(crate) memory_bytes: Cell<usize>,
    pub(crate) stopped: Cell<Option<Stop>>,
}

impl ScriptMeter {
    pub(crate) fn start(&self, limits: LuaLimits) {
        self.steps_left.set(limits.steps);
        self.deadline.set(Instant::now().checked_add(limits.time));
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
            return Err(self.stop(Stop::Time));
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

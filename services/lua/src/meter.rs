//! The meter counts the steps and time of one run, and remembers why it stopped.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// What one run may use, compilation included.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Lua instructions, plus the values that enter or leave the VM.
    pub steps: u64,
    /// The growth of the VM. It also bounds the size of each command, and of the result.
    pub memory_bytes: usize,
    /// The elapsed time, commands included.
    pub time: Duration,
}

/// Why a script ended early. The script cannot catch it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// It exceeded [`Limits::steps`].
    Steps,
    /// It exceeded [`Limits::memory_bytes`].
    Memory,
    /// It exceeded [`Limits::time`].
    Time,
    /// The host has ended it.
    Host,
}

#[derive(Default)]
pub(crate) struct Meter {
    steps: Cell<u64>,
    deadline: Cell<Option<Instant>>,
    pub(crate) memory_bytes: Cell<usize>,
    pub(crate) stopped: Cell<Option<Stop>>,
}

impl Meter {
    pub(crate) fn start(&self, limits: Limits) {
        self.steps.set(limits.steps);
        self.deadline.set(Instant::now().checked_add(limits.time));
        self.memory_bytes.set(limits.memory_bytes);
        self.stopped.set(None);
    }

    /// Counts steps and reads the clock. After one failure it always fails.
    pub(crate) fn spend(&self, steps: u32) -> mlua::Result<()> {
        let left = self.steps.get().checked_sub(steps.into());
        self.steps.set(left.ok_or_else(|| self.stop(Stop::Steps))?);
        let late = self.deadline.get().is_some_and(|deadline| Instant::now() >= deadline);
        match self.stopped.get().or(late.then_some(Stop::Time)) {
            Some(stop) => Err(self.stop(stop)),
            None => Ok(()),
        }
    }

    /// Keeps the first cause, and returns the error that unwinds the script.
    pub(crate) fn stop(&self, stop: Stop) -> mlua::Error {
        self.stopped.set(self.stopped.get().or(Some(stop)));
        mlua::Error::RuntimeError(String::new())
    }
}

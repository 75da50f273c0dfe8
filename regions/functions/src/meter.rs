//! A function could catch the error of a limit and go on, as in `try { 'a'.repeat(1e8) } catch { return 1 }`.
//!
//! So the meter counts the steps of one call, and remembers the first limit that it reaches. Such a call has failed.

use std::cell::Cell;
use std::fmt;

/// The most steps of a call. A step is a call, a jump, or an element that a built-in function passes.
const STEPS_MAX: u32 = 5_000_000;

/// The most memory of a call, including its arguments.
pub(crate) const HEAP_BYTES_MAX: usize = 32 << 20;

/// The most stack of a call.
pub(crate) const STACK_BYTES_MAX: usize = 1 << 20;

/// A limit of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CallLimit {
    Steps,
    Memory,
    /// The engine throws `null` if it has no memory for an error, but so can a function.
    MemoryOrNull,
    Stack,
    Watchdog,
}

#[derive(Default)]
pub(crate) struct CallMeter {
    steps: Cell<u32>,
    reached: Cell<Option<CallLimit>>,
    generator: Cell<u32>,
}

impl CallMeter {
    /// Counts `steps`. Returns true if the call must end.
    pub(crate) fn charge(&self, steps: u32) -> bool {
        self.steps.set(self.steps.get().saturating_add(steps));
        if self.steps.get() > STEPS_MAX {
            self.reach(CallLimit::Steps);
        }
        self.reached().is_some()
    }

    /// Returns the next bit of a linear congruential generator. Every call of a function sees the same sequence.
    pub(crate) fn next_bit(&self) -> bool {
        const MULTIPLIER: u32 = 1_664_525;
        const INCREMENT: u32 = 1_013_904_223;
        let state = self.generator.get().wrapping_mul(MULTIPLIER).wrapping_add(INCREMENT);
        self.generator.set(state);
        state >> 31 == 1
    }

    pub(crate) fn reach(&self, limit: CallLimit) {
        if self.reached().is_none() {
            self.reached.set(Some(limit));
        }
    }

    pub(crate) fn reached(&self) -> Option<CallLimit> {
        self.reached.get()
    }
}

impl fmt::Display for CallLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Watchdog => f.write_str("the processor time that a call may take"),
            Self::Steps => write!(f, "{STEPS_MAX} steps"),
            Self::Memory => write!(f, "{} MiB of memory", HEAP_BYTES_MAX >> 20),
            Self::MemoryOrNull => write!(f, "{}, or has thrown null", Self::Memory),
            Self::Stack => write!(f, "{} MiB of stack", STACK_BYTES_MAX >> 20),
        }
    }
}

//! A short request can ask for endless work, as `SRANDMEMBER set -1000000000` does. This crate has no clock, so a
//! transaction pays for time in steps, and for memory in bytes. A [`MemoryMeter`] learns of the memory before it is taken.

use core::fmt::Debug;
use std::sync::Arc;

use crate::Abort;
use crate::fault::Outcome;

/// Handling this many bytes of a string costs one step.
pub(crate) const STEP_BYTES: usize = 256;

/// Beside its draft, a written value is held in the encoded change, in the journal's frame and in the stored row.
const WRITTEN_COPIES: usize = 3;

/// Reserves the memory of a transaction.
pub trait MemoryMeter: Debug {
    /// Lets the transaction, and the change that it becomes, take `bytes` in all.
    fn cover(&self, bytes: usize) -> Result<(), Abort>;
}

/// The limits of one transaction.
#[derive(Clone, Copy, Debug)]
pub struct BudgetLimits {
    /// The longest string, field or element. A bitmap may be longer.
    pub value_bytes_max: usize,
    /// The arguments and elements visited. A long string counts as several.
    pub steps: usize,
    /// The memory of all replies, and of all written names and values.
    pub bytes: usize,
}

/// The memory that a transaction holds, and the rest of its limits.
#[derive(Debug)]
pub(crate) struct TransactionBudget {
    left: BudgetLimits,
    /// The estimated memory of the open keys, the writes and the replies.
    held_bytes: usize,
    /// The strings that the running command has built from blocks.
    pub(crate) built_bytes: usize,
    pub(crate) meter: Option<Arc<dyn MemoryMeter>>,
}

impl TransactionBudget {
    pub(crate) fn new(limits: BudgetLimits) -> Self {
        Self { left: limits, held_bytes: 0, built_bytes: 0, meter: None }
    }

    pub(crate) fn spend_steps(&mut self, steps: usize) -> Result<(), Abort> {
        self.left.steps = self.left.steps.checked_sub(steps).ok_or(Abort::Exhausted)?;
        Ok(())
    }

    /// Pays for one pass over `string`.
    pub(crate) fn visit(&mut self, string: &[u8]) -> Result<(), Abort> {
        self.spend_steps(1 + string.len() / STEP_BYTES)
    }

    pub(crate) fn spend_bytes(&mut self, bytes: usize) -> Result<(), Abort> {
        self.check_room(bytes)?;
        self.left.bytes -= bytes;
        self.held_bytes += bytes;
        Ok(())
    }

    /// Pays for written names and values.
    pub(crate) fn spend_written(&mut self, bytes: usize) -> Result<(), Abort> {
        self.spend_bytes(bytes)?;
        self.hold(WRITTEN_COPIES * bytes)
    }

    /// Reserves memory that does not count against the limits.
    pub(crate) fn hold(&mut self, bytes: usize) -> Result<(), Abort> {
        self.cover(bytes)?;
        self.held_bytes += bytes;
        Ok(())
    }

    pub(crate) fn release(&mut self, bytes: usize) {
        self.held_bytes -= bytes;
    }

    /// Reserves memory that is freed before the next payment.
    pub(crate) fn cover(&self, bytes: usize) -> Result<(), Abort> {
        self.meter.as_ref().map_or(Ok(()), |meter| meter.cover(self.held_bytes + bytes))
    }

    /// Checks for memory that is paid later, or freed at once.
    pub(crate) fn check_room(&self, bytes: usize) -> Result<(), Abort> {
        if bytes <= self.left.bytes { self.cover(bytes) } else { Err(Abort::Exhausted) }
    }

    /// Checks for a string that the command builds. It may hold all of them until it pays for its reply.
    pub(crate) fn check_built(&mut self, bytes: usize) -> Result<(), Abort> {
        self.built_bytes += bytes;
        self.check_room(self.built_bytes)
    }

    pub(crate) fn fits_value(&self, bytes: usize) -> bool {
        bytes <= self.left.value_bytes_max
    }

    pub(crate) fn check_value(&self, bytes: usize) -> Outcome<()> {
        if self.fits_value(bytes) {
            return Ok(());
        }
        Err(format!(
            "ERR string exceeds maximum allowed size ({} bytes); see redis.string_bytes_max",
            self.left.value_bytes_max
        )
        .into())
    }
}

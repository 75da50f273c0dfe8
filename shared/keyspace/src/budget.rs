//! A short request can ask for endless work, as `SRANDMEMBER set -1000000000` does. This crate has no clock, so a
//! transaction pays for time in steps, and for memory in bytes.

use crate::Abort;
use crate::fault::Outcome;

/// Handling this many bytes of a string costs one step.
pub(crate) const STEP_BYTES: usize = 256;

/// The limits of one transaction.
#[derive(Clone, Copy, Debug)]
pub struct BudgetLimits {
    /// The longest string, field or element.
    pub value_bytes_max: usize,
    /// The arguments and elements visited. A long string counts as several.
    pub steps: usize,
    /// The memory of all replies, and of all written names and values.
    pub bytes: usize,
}

impl BudgetLimits {
    pub(crate) fn spend_steps(&mut self, steps: usize) -> Result<(), Abort> {
        self.steps = self.steps.checked_sub(steps).ok_or(Abort::Exhausted)?;
        Ok(())
    }

    /// Pays for one pass over `string`.
    pub(crate) fn visit(&mut self, string: &[u8]) -> Result<(), Abort> {
        self.spend_steps(1 + string.len() / STEP_BYTES)
    }

    pub(crate) fn spend_bytes(&mut self, bytes: usize) -> Result<(), Abort> {
        self.check_room(bytes)?;
        self.bytes -= bytes;
        Ok(())
    }

    /// Checks for memory that is paid later, or freed at once.
    pub(crate) fn check_room(&self, bytes: usize) -> Result<(), Abort> {
        if bytes <= self.bytes { Ok(()) } else { Err(Abort::Exhausted) }
    }

    pub(crate) fn check_value(&self, bytes: usize) -> Outcome<()> {
        if bytes <= self.value_bytes_max {
            return Ok(());
        }
        Err(format!("ERR string exceeds maximum allowed size ({} bytes)", self.value_bytes_max)
            .into())
    }
}

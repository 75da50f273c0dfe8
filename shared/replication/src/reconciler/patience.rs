//! A comparison waits briefly for the log to deliver the peer's visible changes.
//!
//! That normally takes one network delay. Changes still missing after the timeout count as in flight.

/// The longest wait, in ms.
pub const WAIT_MS_MAX: u64 = 2_000;

/// An adaptive timeout. It drops to zero after it expires, because the log is then too far behind to wait
/// for.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    is_left: bool,
}

impl Default for Patience {
    fn default() -> Self {
        Self { is_left: true }
    }
}

impl Patience {
    /// Returns the next timeout, in ms.
    pub fn wait_ms(self) -> u64 {
        if self.is_left { WAIT_MS_MAX } else { 0 }
    }

    /// Returns the timeout after a wait. `is_shown` is true if the log had delivered everything.
    #[must_use]
    pub fn after(self, is_shown: bool) -> Self {
        Self { is_left: is_shown }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_waited_for_after_it_was_in_vain_until_it_is_there_at_once() {
        let patience = Patience::default();
        assert_eq!(patience.wait_ms(), WAIT_MS_MAX);
        assert_eq!(patience.after(false).wait_ms(), 0);
        assert_eq!(patience.after(false).after(true).wait_ms(), WAIT_MS_MAX);
    }
}

//! A comparison waits briefly for the log to deliver the peer's visible changes.
//!
//! That normally takes one network delay. Changes still missing after the timeout count as in flight.

/// The longest wait, in ms.
pub const WAIT_MS_MAX: u64 = 2_000;

/// An adaptive timeout. It drops to zero after it expires, because the log is then too far behind to wait
/// for.
#[derive(Clone, Copy, Debug)]
pub struct LogTimeout {
    should_wait: bool,
}

impl Default for LogTimeout {
    fn default() -> Self {
        Self { should_wait: true }
    }
}

impl LogTimeout {
    /// Returns the next timeout, in ms.
    pub fn wait_ms(self) -> u64 {
        if self.should_wait { WAIT_MS_MAX } else { 0 }
    }

    /// Returns the timeout after a wait. `is_visible` is true if the log had delivered everything.
    #[must_use]
    pub fn after(self, is_visible: bool) -> Self {
        Self { should_wait: is_visible }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_disables_waiting_until_the_log_catches_up() {
        let timeout = LogTimeout::default();
        assert_eq!(timeout.wait_ms(), WAIT_MS_MAX);
        assert_eq!(timeout.after(false).wait_ms(), 0);
        assert_eq!(timeout.after(false).after(true).wait_ms(), WAIT_MS_MAX);
    }
}

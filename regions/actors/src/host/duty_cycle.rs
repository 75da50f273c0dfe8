//! Background work that repeats at once would take a whole core from the requests.
//!
//! So it pauses in proportion to its cost. With a duty cycle of one in ten, a scan of 20 ms is followed by a pause of
//! 180 ms. The caller measures the work and sleeps, so this type reads no clock.

use core::time::Duration;

/// The share of the time that a repeated job may work.
#[derive(Clone, Copy, Debug)]
pub struct DutyCycle {
    parts: u32,
}

impl DutyCycle {
    /// The job works for one in `parts` of the time.
    pub const fn one_in(parts: u32) -> Self {
        Self { parts }
    }

    /// Returns the time from the beginning of a round to that of the next, if the round has `worked` that long.
    pub fn period(self, worked: Duration) -> Duration {
        worked * self.parts
    }

    /// Returns the pause after a round that has `worked` that long without a break.
    pub fn pause_after(self, worked: Duration) -> Duration {
        self.period(worked).saturating_sub(worked)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_and_pause_together_make_the_period() {
        let worked = Duration::from_millis(20);
        assert_eq!(DutyCycle::one_in(10).pause_after(worked), Duration::from_millis(180));
        assert_eq!(DutyCycle::one_in(10).period(worked), Duration::from_millis(200));
    }
}

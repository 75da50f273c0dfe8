//! A space that keeps failing is started less and less often.

use std::time::{Duration, Instant};

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// After this time without a failure, the next one counts as the first.
const STABLE_TIME: Duration = Duration::from_mins(2);

/// The time of the last failure, and the pause after it.
#[derive(Debug, Default)]
pub(super) struct Backoff(Option<(Instant, Duration)>);

impl Backoff {
    /// Returns the pause after a failure at `now`.
    pub(super) fn after_failure(&mut self, now: Instant) -> Duration {
        let pause = match self.0 {
            Some((last, pause)) if now - last < STABLE_TIME => LONGEST_PAUSE.min(2 * pause),
            _ => FIRST_PAUSE,
        };
        self.0 = Some((now, pause));
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_doubles_up_to_its_limit_and_begins_again_after_a_stable_time() {
        let mut backoff = Backoff::default();
        let now = Instant::now();
        let pauses = [now; 8].map(|now| backoff.after_failure(now).as_millis());
        assert_eq!(pauses, [250, 500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000]);
        assert_eq!(backoff.after_failure(now + STABLE_TIME), FIRST_PAUSE);
    }
}

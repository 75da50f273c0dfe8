//! The pacer limits how often committed groups trigger frames to a peer.
//!
//! A lone group is sent at once. Under load a group commits every few tenths of a millisecond, and a frame
//! for each, on every link and in both directions, costs more than the groups do. The added delay is small
//! beside the network's latency.

use core::time::Duration;

use tokio::time::{Instant, sleep_until};

/// The minimum time between two frames.
const APART_MIN: Duration = Duration::from_millis(1);

/// The rate limiter of one connection's frames.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    last: Option<Instant>,
}

impl Pace {
    /// Waits until the next frame may be sent. Cancel safe.
    pub(crate) async fn ready(&self) {
        if let Some(next) = self.next(Instant::now()) {
            sleep_until(next).await;
        }
    }

    /// Records a send at `now`.
    pub(crate) fn says(&mut self, now: Instant) {
        self.last = Some(now);
    }

    /// Returns the earliest time for the next frame, or `None` if it may go now.
    fn next(&self, now: Instant) -> Option<Instant> {
        self.last.map(|last| last + APART_MIN).filter(|next| *next > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_comes_alone_is_said_at_once_and_the_next_a_moment_later() {
        let (mut pace, began) = (Pace::default(), Instant::now());
        assert_eq!(pace.next(began), None);
        pace.says(began);
        assert_eq!(pace.next(began), Some(began + APART_MIN));
        assert_eq!(pace.next(began + APART_MIN / 2), Some(began + APART_MIN));
        assert_eq!(pace.next(began + APART_MIN), None);
    }
}

//! The pacer limits how often committed groups trigger frames to a peer.
//!
//! A lone group is sent at once. Under load a group commits every few tenths of a millisecond, and a frame
//! for each, on every link and in both directions, costs more than the groups do. The added delay is small
//! beside the network's latency.

use core::time::Duration;

use tokio::time::{Instant, sleep_until};

const INTERVAL_MIN: Duration = Duration::from_millis(1);

/// Keeps a least interval between frames.
#[derive(Debug, Default)]
pub struct FramePacer {
    last: Option<Instant>,
}

impl FramePacer {
    /// Waits until the next frame may be sent. Cancel safe.
    pub async fn ready(&self) {
        if let Some(next) = self.next(Instant::now()) {
            sleep_until(next).await;
        }
    }

    /// Records that a frame was sent at `now`.
    pub fn record_send(&mut self, now: Instant) {
        self.last = Some(now);
    }

    /// Returns the earliest time for the next frame, or `None` if it may go now.
    fn next(&self, now: Instant) -> Option<Instant> {
        self.last.map(|last| last + INTERVAL_MIN).filter(|next| *next > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_frame_is_immediate_and_the_next_is_delayed() {
        let mut pacer = FramePacer::default();
        let began = Instant::now();
        assert_eq!(pacer.next(began), None);
        pacer.record_send(began);
        assert_eq!(pacer.next(began), Some(began + INTERVAL_MIN));
        assert_eq!(pacer.next(began + INTERVAL_MIN / 2), Some(began + INTERVAL_MIN));
        assert_eq!(pacer.next(began + INTERVAL_MIN), None);
    }
}

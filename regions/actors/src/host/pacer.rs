//! The pacer limits how often committed groups trigger frames to a peer.
//!
//! A lone group is sent at once. Under load a group commits every few tenths of a millisecond, and a frame
//! for each, on every link and in both directions, costs more than the groups do. The added delay is small
//! beside the network's latency.

use core::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::watch::{Receiver, SendersGone};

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

    /// Waits until a group is `published` and its frame may be sent, and records that frame. Cancel safe.
    ///
    /// It sets a timer only for a group that comes early, because each timer costs a system call and a wake-up.
    pub(crate) async fn next_group(
        &mut self,
        published: &mut Receiver<u64>,
    ) -> Result<(), SendersGone> {
        // The group stays unseen until the pause is over.
        published.clone().changed().await?;
        self.ready().await;
        published.mark_seen();
        self.record_send(Instant::now());
        Ok(())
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
    use core::pin::pin;
    use core::sync::atomic::{AtomicBool, Ordering};
    use core::task::{Context, Waker};
    use std::sync::Arc;
    use std::task::Wake;

    use futures_util::FutureExt as _;
    use tokio::time::sleep;

    use super::*;
    use crate::host::watch;

    struct WakeFlag(AtomicBool);

    impl Wake for WakeFlag {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_timer_follows_a_lone_group() {
        let (_leader, mut published) = watch::channel(0);
        let mut pacer = FramePacer::default();
        pacer.record_send(Instant::now());
        let flag = Arc::new(WakeFlag(AtomicBool::new(false)));
        let waker = Waker::from(Arc::clone(&flag));
        let next = pin!(pacer.next_group(&mut published));
        assert!(next.poll(&mut Context::from_waker(&waker)).is_pending());
        sleep(10 * INTERVAL_MIN).await;
        assert!(!flag.0.load(Ordering::Relaxed));
    }

    #[tokio::test(start_paused = true)]
    async fn an_early_group_waits_and_outlasts_a_cancelled_wait() {
        let (leader, mut published) = watch::channel(0);
        let mut pacer = FramePacer::default();
        leader.send_replace(1);
        assert_eq!(pacer.next_group(&mut published).now_or_never(), Some(Ok(())));
        leader.send_replace(2);
        assert_eq!(pacer.next_group(&mut published).now_or_never(), None);
        sleep(INTERVAL_MIN).await;
        assert_eq!(pacer.next_group(&mut published).now_or_never(), Some(Ok(())));
        sleep(INTERVAL_MIN).await;
        assert_eq!(pacer.next_group(&mut published).now_or_never(), None);
    }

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

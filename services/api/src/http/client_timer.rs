//! A region that was frozen for a minute finds all its deadlines passed, although its clients have sent everything in time.
//! Its timers even fire before it learns that the sockets have bytes.
//!
//! So a client timer counts only the time for which the process runs. It wakes in steps, and leaves out the first step
//! that took much too long. Each further one counts as two steps, or an overloaded process would never end a slow client.

use core::mem::replace;
use core::pin::pin;
use core::time::Duration;

use tokio::time::{Instant, sleep};

/// The number of steps in a timeout.
const STEPS: u32 = 10;
/// A shorter step would often be late on a busy worker.
const SHORTEST_STEP: Duration = Duration::from_millis(50);

/// The time that a client has for a handshake, a head or a body.
#[derive(Debug)]
pub(crate) struct ClientTimer {
    timeout: Duration,
    /// The time beyond `timeout` that the client has earned.
    extension: Duration,
    /// The time that has counted until `read_at`.
    elapsed: Duration,
    read_at: Instant,
    /// True once a step has taken much too long.
    was_late: bool,
}

impl ClientTimer {
    pub(crate) fn start(timeout: Duration) -> Self {
        Self {
            timeout,
            extension: Duration::ZERO,
            elapsed: Duration::ZERO,
            read_at: Instant::now(),
            was_late: false,
        }
    }

    /// Gives the client `earned` beyond the timeout, but never more than one timeout from now.
    pub(crate) fn extend(&mut self, earned: Duration) {
        self.extension = earned.min(self.read_elapsed());
    }

    /// Waits until the time is over.
    pub(crate) async fn expiry(&mut self) {
        loop {
            let left = (self.timeout + self.extension).saturating_sub(self.read_elapsed());
            if left.is_zero() {
                return;
            }
            sleep(left.min(self.step())).await;
        }
    }

    /// Returns the output of `future`, or `None` once the time is over.
    pub(crate) async fn wait<T>(&mut self, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            output = future => Some(output),
            () = self.expiry() => None,
        }
    }

    /// Awaits `future` to its end, and counts that time. Otherwise each stalled client in a queue for memory would hold
    /// its memory for a whole timeout.
    pub(crate) async fn count<T>(&mut self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        match self.wait(&mut future).await {
            Some(output) => output,
            None => future.await,
        }
    }

    fn step(&self) -> Duration {
        (self.timeout / STEPS).max(SHORTEST_STEP)
    }

    fn read_elapsed(&mut self) -> Duration {
        let now = Instant::now();
        let passed = now - replace(&mut self.read_at, now);
        let longest = 2 * self.step();
        let is_late = passed > longest;
        if !is_late || self.was_late {
            self.elapsed += passed.min(longest);
        }
        self.was_late |= is_late;
        self.elapsed
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_freeze_does_not_count() {
        for freeze in [Duration::ZERO, 3 * SECOND, 7 * SECOND, 600 * SECOND] {
            let began = Instant::now();
            let mut timer = ClientTimer::start(10 * SECOND);
            timer.count(sleep(3 * SECOND)).await;
            tokio::join!(biased; timer.expiry(), advance(freeze));
            assert_eq!(began.elapsed(), 10 * SECOND + freeze);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_ends_although_every_step_is_late() {
        let mut timer = ClientTimer::start(10 * SECOND);
        for _ in 0..6 {
            assert_eq!(timer.expiry().now_or_never(), None);
            advance(3 * SECOND).await;
        }
        assert_eq!(timer.expiry().now_or_never(), Some(()));
    }
}

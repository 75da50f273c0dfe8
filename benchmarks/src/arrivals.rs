//! Schedules requests at a fixed rate (an open loop).
//!
//! A client that waits for each response sends nothing while the server stalls, so one slow response hides
//! many. Here latency counts from the intended send time: at 1,000 requests a second, 500 requests see a
//! stall of half a second (Tene, "How NOT to Measure Latency").

use std::cell::Cell;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::report::quotient;

/// More permits than the clients can use.
const UNLIMITED_PERMITS: usize = Semaphore::MAX_PERMITS / 4;

/// The request schedule that all clients of one load share.
#[derive(Debug)]
pub(crate) struct Arrivals {
    first: Instant,
    interval: Duration,
    count: Cell<u64>,
    taken: Cell<u64>,
    due: Arc<Semaphore>,
    /// Dropping this sender ends the thread.
    _keep_alive: Sender<Infallible>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct DueRequest {
    /// Its number, from 0.
    pub(crate) nth: u64,
    pub(crate) intended: Instant,
}

impl Arrivals {
    /// Schedules `count` requests, one per `interval`. The first is due after `interval + offset`.
    pub(crate) fn start(interval: Duration, offset: Duration, count: u64) -> io::Result<Self> {
        let first = Instant::now() + interval + offset;
        let due = Arc::new(Semaphore::new(0));
        let (keep_alive, ended) = mpsc::channel();
        let taken = Cell::new(0);
        let all = Arc::clone(&due);
        let known = Cell::new(count);
        let arrivals =
            Self { first, interval, count: known, taken, due: all, _keep_alive: keep_alive };
        // The runtime's timers have a resolution of 1 ms, which is longer than a write.
        thread::Builder::new().name("arrivals".to_owned()).spawn(move || {
            let mut next = first;
            for _ in 0..count {
                let wait = next.saturating_duration_since(Instant::now());
                if ended.recv_timeout(wait) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
                due.add_permits(1);
                next += interval;
            }
            // Wake all clients, so that they see the end of the schedule.
            due.add_permits(UNLIMITED_PERMITS);
        })?;
        Ok(arrivals)
    }

    /// Stops the schedule. Requests already due are still handed out, so a stall is measured in full.
    pub(crate) fn end(&self) {
        let due = match Instant::now().checked_duration_since(self.first) {
            Some(time) => time.as_nanos() / self.interval.as_nanos().max(1) + 1,
            None => 0,
        };
        let due = u64::try_from(due).unwrap_or(u64::MAX);
        self.count.set(self.count.get().min(due));
        self.due.add_permits(UNLIMITED_PERMITS);
    }

    /// Waits until the next request is due. Returns `None` after the last.
    pub(crate) async fn next(&self) -> Option<DueRequest> {
        self.due.acquire().await.ok()?.forget();
        let nth = self.taken.get();
        if nth >= self.count.get() {
            return None;
        }
        self.taken.set(nth + 1);
        let since_first = self.interval.mul_f64(quotient(nth, 1));
        Some(DueRequest { nth, intended: self.first + since_first })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_due_requests_are_handed_out_after_the_end() {
        let interval = Duration::from_millis(1);
        let arrivals = Arrivals::start(interval, Duration::ZERO, u64::MAX).unwrap();
        // The third is due: so are the two before it.
        arrivals.due.acquire_many(3).await.unwrap().forget();
        arrivals.due.add_permits(3);
        arrivals.end();
        let ended = Instant::now();
        let mut handed_out = 0;
        while let Some(arrival) = arrivals.next().await {
            assert!(arrival.intended <= ended);
            assert_eq!(arrival.nth, handed_out);
            handed_out += 1;
        }
        assert!(handed_out >= 3);
    }
}

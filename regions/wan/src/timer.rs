//! These timers wake tasks with sub-millisecond precision.
//!
//! tokio rounds timers up to whole milliseconds, which would add 0.5 ms to 1 ms to every delivery. Here one
//! timerfd wakes the relay's thread at the earliest deadline. It is never early, and late only by scheduling
//! latency.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// The deadlines of all timers.
#[derive(Debug)]
pub(crate) struct TimerQueue {
    entries: Mutex<PendingTimers>,
    alarm: AsyncFd<OwnedFd>,
}

#[derive(Debug, Default)]
struct PendingTimers {
    /// The wakers by deadline. The timer's number breaks ties.
    wakers: BTreeMap<(Instant, u64), Waker>,
    last_number: u64,
}

/// One task's timer. It keeps its deadline between polls, so unrelated polls make no system call.
#[derive(Debug)]
pub(crate) struct PreciseTimer {
    timers: Arc<TimerQueue>,
    number: u64,
    deadline: Option<Instant>,
}

impl TimerQueue {
    /// Starts the task that fires timers, on the current runtime.
    pub(crate) fn start() -> io::Result<Arc<Self>> {
        let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
        let alarm = timerfd_create(TimerfdClockId::Monotonic, flags)?;
        #[expect(
            deprecated,
            reason = "an `OwnedFd` stays open and the same, which makes this call sound"
        )]
        let alarm = AsyncFd::with_interest(alarm, Interest::READABLE)?;
        let timers = Arc::new(Self { entries: Mutex::default(), alarm });
        tokio::spawn(Arc::clone(&timers).run());
        Ok(timers)
    }

    pub(crate) fn timer(self: &Arc<Self>) -> PreciseTimer {
        let mut entries = self.lock();
        entries.last_number += 1;
        PreciseTimer { timers: Arc::clone(self), number: entries.last_number, deadline: None }
    }

    fn lock(&self) -> MutexGuard<'_, PendingTimers> {
        self.entries.lock()
    }

    /// Fires timers until the runtime stops.
    async fn run(self: Arc<Self>) {
        while let Ok(mut ready) = self.alarm.readable().await {
            // Each expiry is a new event, so the alarm needs no read.
            ready.clear_ready();
            let mut entries = self.lock();
            let now = Instant::now();
            while let Some(entry) = entries.wakers.first_entry() {
                if entry.key().0 > now {
                    self.set_alarm(entry.key().0);
                    break;
                }
                entry.remove().wake();
            }
        }
    }

    fn set_alarm(&self, at: Instant) {
        // Zero would turn the alarm off.
        let wait = at.saturating_duration_since(Instant::now()).max(Duration::from_nanos(1));
        let it_value = wait.try_into().unwrap_or(Timespec { tv_sec: i64::MAX, tv_nsec: 0 });
        let once = Itimerspec { it_value, it_interval: Timespec::default() };
        if let Err(error) = timerfd_settime(&self.alarm, TimerfdTimerFlags::empty(), &once) {
            tracing::error!(%error, "cannot set the proxy's timer");
        }
    }
}

impl PreciseTimer {
    /// Completes at `at` or slightly later. Cancel safe: another call with the same instant resumes the wait.
    pub(crate) async fn sleep_until(&mut self, at: Instant) {
        poll_fn(|context| self.poll(at, context)).await;
    }

    fn poll(&mut self, at: Instant, context: &Context<'_>) -> Poll<()> {
        let mut entries = self.timers.lock();
        // Read the clock under the lock, so that a timer that has fired is also due here.
        let past = Instant::now() >= at;
        if let Some(before) = self.deadline.filter(|before| past || *before != at) {
            entries.wakers.remove(&(before, self.number));
            self.deadline = None;
        }
        if past {
            return Poll::Ready(());
        }
        let key = (at, self.number);
        entries.wakers.insert(key, context.waker().clone());
        let is_new = self.deadline.replace(at).is_none();
        let is_first = entries.wakers.first_key_value().is_some_and(|(first, _)| *first == key);
        if is_new && is_first {
            self.timers.set_alarm(at);
        }
        Poll::Pending
    }
}

impl Drop for PreciseTimer {
    fn drop(&mut self) {
        if let Some(at) = self.deadline {
            self.timers.lock().wakers.remove(&(at, self.number));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::task::Wake;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[tokio::test]
    async fn a_timer_never_fires_early() {
        let timers = TimerQueue::start().unwrap();
        let start = Instant::now();
        let after = |millis: u32| {
            let mut timer = timers.timer();
            async move {
                timer.sleep_until(start + MS * millis).await;
                assert!(start.elapsed() >= MS * millis);
            }
        };
        tokio::join!(after(60), after(5), after(30), after(0));
    }

    struct Numbered(u32, mpsc::Sender<u32>);

    impl Wake for Numbered {
        fn wake(self: Arc<Self>) {
            self.1.send(self.0).unwrap();
        }
    }

    #[tokio::test]
    async fn timers_fire_in_deadline_order() {
        let timers = TimerQueue::start().unwrap();
        let start = Instant::now();
        let (sender, fired) = mpsc::channel();
        // All are set under one lock, so a stall cannot change their order.
        let entries = [60, 5, 30, 0].into_iter().zip(0..).map(|(millis, number)| {
            ((start + MS * millis, number), Waker::from(Arc::new(Numbered(millis, sender.clone()))))
        });
        timers.lock().wakers.extend(entries);
        timers.set_alarm(start);
        while !timers.lock().wakers.is_empty() {
            tokio::task::yield_now().await;
        }
        assert_eq!(fired.iter().take(4).collect::<Vec<_>>(), [0, 5, 30, 60]);
    }

    #[tokio::test]
    async fn a_timer_can_be_reset_to_an_earlier_deadline() {
        let timers = TimerQueue::start().unwrap();
        let mut timer = timers.timer();
        let start = Instant::now();
        tokio::select! {
            biased;
            () = timer.sleep_until(start + 60_000 * MS) => panic!("a minute has not passed"),
            () = std::future::ready(()) => {}
        }
        timer.sleep_until(start + MS).await;
        assert!(timers.lock().wakers.is_empty());
    }

    #[tokio::test]
    async fn a_dropped_timer_leaves_the_queue() {
        let timers = TimerQueue::start().unwrap();
        let mut timer = timers.timer();
        tokio::select! {
            biased;
            () = timer.sleep_until(Instant::now() + 60_000 * MS) => panic!("a minute has not passed"),
            () = std::future::ready(()) => {}
        }
        assert_eq!(timers.lock().wakers.len(), 1);
        drop(timer);
        assert!(timers.lock().wakers.is_empty());
    }
}

//! These timers wake tasks with sub-millisecond precision.
//!
//! tokio rounds timers up to whole milliseconds, which would add 0.5 ms to 1 ms to every delivery. Here one
//! thread waits on a condition variable for the earliest deadline. It is never early, and late only by
//! scheduling latency (median 0.12 ms on two cores). It never spins, and sleeps indefinitely while no timer
//! is set.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::thread::{Builder, JoinHandle};
use std::time::Instant;

/// The thread that fires timers. Dropping it stops the thread, and pending timers never fire.
#[derive(Debug)]
pub(crate) struct TimerThread {
    timers: Arc<TimerQueue>,
    thread: Option<JoinHandle<()>>,
}

/// The deadlines that the timer thread and the timers share.
#[derive(Debug, Default)]
pub(crate) struct TimerQueue {
    entries: Mutex<Entries>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Entries {
    /// The wakers by deadline. The timer's number breaks ties.
    wakers: BTreeMap<(Instant, u64), Waker>,
    last_number: u64,
    closed: bool,
}

/// One task's timer. It keeps its deadline between polls, so unrelated polls do not wake the timer thread.
#[derive(Debug)]
pub(crate) struct PreciseTimer {
    timers: Arc<TimerQueue>,
    number: u64,
    deadline: Option<Instant>,
}

impl TimerThread {
    pub(crate) fn start() -> io::Result<Self> {
        let timers = Arc::new(TimerQueue::default());
        let waiting = Arc::clone(&timers);
        let thread = Builder::new().name("wan-alarm".to_owned()).spawn(move || waiting.run())?;
        Ok(Self { timers, thread: Some(thread) })
    }

    pub(crate) fn timers(&self) -> Arc<TimerQueue> {
        Arc::clone(&self.timers)
    }
}

impl Drop for TimerThread {
    fn drop(&mut self) {
        self.timers.lock().closed = true;
        self.timers.changed.notify_one();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the proxy's timer thread panicked");
        }
    }
}

impl TimerQueue {
    pub(crate) fn timer(self: &Arc<Self>) -> PreciseTimer {
        let mut entries = self.lock();
        entries.last_number += 1;
        PreciseTimer { timers: Arc::clone(self), number: entries.last_number, deadline: None }
    }

    /// Ignores lock poisoning: no panic leaves the entries half updated.
    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn run(&self) {
        let mut entries = self.lock();
        let mut due = Vec::new();
        while !entries.closed {
            let now = Instant::now();
            while let Some(entry) =
                entries.wakers.first_entry().filter(|entry| entry.key().0 <= now)
            {
                due.push(entry.remove());
            }
            if !due.is_empty() {
                drop(entries);
                due.drain(..).for_each(Waker::wake);
                entries = self.lock();
                continue;
            }
            let next = entries
                .wakers
                .first_key_value()
                .map(|((at, _), _)| at.saturating_duration_since(now));
            entries = match next {
                None => self.changed.wait(entries).unwrap_or_else(PoisonError::into_inner),
                Some(time) => {
                    let waited = self.changed.wait_timeout(entries, time);
                    waited.unwrap_or_else(PoisonError::into_inner).0
                }
            };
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
        drop(entries);
        if is_new && is_first {
            self.timers.changed.notify_one();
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
    use std::time::Duration;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[tokio::test]
    async fn a_timer_never_fires_early() {
        let timer_thread = TimerThread::start().unwrap();
        let start = Instant::now();
        let after = |millis: u32| {
            let mut timer = timer_thread.timers().timer();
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

    #[test]
    fn timers_fire_in_deadline_order() {
        let timer_thread = TimerThread::start().unwrap();
        let (start, (sender, fired)) = (Instant::now(), mpsc::channel());
        // All are set under one lock, so a stall cannot change their order.
        let entries = [60, 5, 30, 0].into_iter().zip(0..).map(|(millis, number)| {
            ((start + MS * millis, number), Waker::from(Arc::new(Numbered(millis, sender.clone()))))
        });
        timer_thread.timers.lock().wakers.extend(entries);
        timer_thread.timers.changed.notify_one();
        assert_eq!(fired.iter().take(4).collect::<Vec<_>>(), [0, 5, 30, 60]);
    }

    #[tokio::test]
    async fn a_timer_can_be_reset_to_an_earlier_deadline() {
        let timer_thread = TimerThread::start().unwrap();
        let mut timer = timer_thread.timers().timer();
        let start = Instant::now();
        tokio::select! {
            biased;
            () = timer.sleep_until(start + 60_000 * MS) => panic!("a minute has not passed"),
            () = std::future::ready(()) => {}
        }
        timer.sleep_until(start + MS).await;
        assert!(timer_thread.timers.lock().wakers.is_empty());
    }

    #[tokio::test]
    async fn a_dropped_timer_leaves_the_queue() {
        let timer_thread = TimerThread::start().unwrap();
        let mut timer = timer_thread.timers().timer();
        tokio::select! {
            biased;
            () = timer.sleep_until(Instant::now() + 60_000 * MS) => panic!("a minute has not passed"),
            () = std::future::ready(()) => {}
        }
        assert_eq!(timer_thread.timers.lock().wakers.len(), 1);
        drop(timer);
        assert!(timer_thread.timers.lock().wakers.is_empty());
    }

    /// A timer may fire while its poller waits for the lock. If it were set again, it would precede all later
    /// timers, and none of them would wake the thread.
    #[test]
    fn a_timer_that_fires_during_a_poll_is_not_set_again() {
        let timers = Arc::new(TimerQueue::default());
        let mut timer = timers.timer();
        let context = || Context::from_waker(Waker::noop());
        let mut deadlines = (0..10).map(|_| Instant::now() + 200 * MS);
        let at = deadlines.find(|at| timer.poll(*at, &context()).is_pending()).unwrap();

        let mut entries = timers.lock();
        let (starts, started) = mpsc::channel();
        let other = std::thread::spawn(move || {
            starts.send(()).unwrap();
            (timer.poll(at, &context()), timer)
        });
        started.recv().unwrap();
        while Instant::now() < at {
            std::thread::yield_now();
        }
        entries.wakers.pop_first().unwrap();
        drop(entries);
        let (polled, _timer) = other.join().unwrap();
        assert_eq!(polled, Poll::Ready(()));
        assert!(timers.lock().wakers.is_empty());
    }
}

//! The queue orders future events by time. Ties keep their scheduling order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

#[derive(Debug)]
struct Scheduled<E> {
    at: (u64, u64),
    event: E,
}

impl<E> PartialEq for Scheduled<E> {
    fn eq(&self, other: &Self) -> bool {
        self.at == other.at
    }
}

impl<E> Eq for Scheduled<E> {}

impl<E> PartialOrd for Scheduled<E> {
    fn partial_cmp(&self, other: &Self) -> Option<core::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Scheduled<E> {
    fn cmp(&self, other: &Self) -> core::cmp::Ordering {
        self.at.cmp(&other.at)
    }
}

/// A queue of timed events. Times are µs since the world began.
#[derive(Debug)]
pub(crate) struct TimedQueue<E> {
    scheduled: BinaryHeap<Reverse<Scheduled<E>>>,
    count: u64,
}

impl<E> TimedQueue<E> {
    pub(crate) fn new() -> Self {
        Self { scheduled: BinaryHeap::new(), count: 0 }
    }

    pub(crate) fn schedule(&mut self, at_us: u64, event: E) {
        self.count += 1;
        self.scheduled.push(Reverse(Scheduled { at: (at_us, self.count), event }));
    }

    pub(crate) fn next_at(&self) -> Option<u64> {
        self.scheduled.peek().map(|Reverse(scheduled)| scheduled.at.0)
    }

    /// Pops the next event with its time, if it is due at `now_us`.
    pub(crate) fn pop_due(&mut self, now_us: u64) -> Option<(u64, E)> {
        self.next_at().filter(|at_us| *at_us <= now_us)?;
        self.scheduled.pop().map(|Reverse(scheduled)| (scheduled.at.0, scheduled.event))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_in_the_order_of_time_and_then_of_planning() {
        let mut queue = TimedQueue::new();
        queue.schedule(2, "c");
        queue.schedule(1, "a");
        queue.schedule(2, "d");
        queue.schedule(1, "b");
        queue.schedule(4, "e");
        let order: Vec<_> = core::iter::from_fn(|| queue.pop_due(3)).collect();
        assert_eq!(order, [(1, "a"), (1, "b"), (2, "c"), (2, "d")]);
        assert_eq!(queue.next_at(), Some(4));
    }
}

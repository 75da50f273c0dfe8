//! The queue orders future events by time. Ties keep their scheduling order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

#[derive(Debug)]
struct Planned<E> {
    at: (u64, u64),
    event: E,
}

impl<E> PartialEq for Planned<E> {
    fn eq(&self, other: &Self) -> bool {
        self.at == other.at
    }
}

impl<E> Eq for Planned<E> {}

impl<E> PartialOrd for Planned<E> {
    fn partial_cmp(&self, other: &Self) -> Option<core::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Planned<E> {
    fn cmp(&self, other: &Self) -> core::cmp::Ordering {
        self.at.cmp(&other.at)
    }
}

/// A queue of timed events. Times are µs since the world began.
#[derive(Debug)]
pub(crate) struct Queue<E> {
    planned: BinaryHeap<Reverse<Planned<E>>>,
    count: u64,
}

impl<E> Queue<E> {
    pub(crate) fn new() -> Self {
        Self { planned: BinaryHeap::new(), count: 0 }
    }

    pub(crate) fn plan(&mut self, at_us: u64, event: E) {
        self.count += 1;
        self.planned.push(Reverse(Planned { at: (at_us, self.count), event }));
    }

    /// Returns the time of the next event.
    pub(crate) fn next_at(&self) -> Option<u64> {
        self.planned.peek().map(|Reverse(planned)| planned.at.0)
    }

    /// Pops the next event with its time, if it is due at `now_us`.
    pub(crate) fn due(&mut self, now_us: u64) -> Option<(u64, E)> {
        self.next_at().filter(|at_us| *at_us <= now_us)?;
        self.planned.pop().map(|Reverse(planned)| (planned.at.0, planned.event))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_in_the_order_of_time_and_then_of_planning() {
        let mut queue = Queue::new();
        queue.plan(2, "c");
        queue.plan(1, "a");
        queue.plan(2, "d");
        queue.plan(1, "b");
        queue.plan(4, "e");
        let order: Vec<_> = core::iter::from_fn(|| queue.due(3)).collect();
        assert_eq!(order, [(1, "a"), (1, "b"), (2, "c"), (2, "d")]);
        assert_eq!(queue.next_at(), Some(4));
    }
}

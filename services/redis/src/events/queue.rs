//! The leader never waits for listeners. It queues its writes for the notifier, and a full queue takes a gap instead.

use std::sync::Arc;

use tombolo_keyspace::KeyEvent;
use tombolo_redis_executor::CommandEvents;
use tombolo_region::{AtomicTransitions, Transition};
use tombolo_replication::Catalog;

#[derive(Debug)]
pub(super) enum QueuedWork {
    /// The first listener has come.
    Start {
        catalog: Arc<Catalog>,
        now_ms: u64,
    },
    /// The last listener has left.
    Stop,
    Catalog(Arc<Catalog>),
    Steps(Vec<AtomicTransitions>),
    /// Any key may have changed.
    Gap,
}

#[derive(Debug)]
pub(super) struct EventQueue {
    work: Vec<QueuedWork>,
    last_number: u64,
    catalog: Arc<Catalog>,
    bytes: usize,
    /// The largest write does not count, or the deletion of one large key would leave no room.
    largest_bytes: usize,
    bytes_max: usize,
}

impl EventQueue {
    pub(super) fn new(bytes_max: usize) -> Self {
        let catalog = Arc::default();
        Self { work: Vec::new(), last_number: 0, catalog, bytes: 0, largest_bytes: 0, bytes_max }
    }

    pub(super) fn last_number(&self) -> u64 {
        self.last_number
    }

    pub(super) fn push(&mut self, work: QueuedWork) {
        self.work.push(work);
        self.last_number += 1;
    }

    pub(super) fn start(&mut self, catalog: &Arc<Catalog>, now_ms: u64) {
        self.catalog = Arc::clone(catalog);
        self.push(QueuedWork::Start { catalog: Arc::clone(catalog), now_ms });
    }

    pub(super) fn follow_catalog(&mut self, catalog: &Arc<Catalog>) {
        if !Arc::ptr_eq(&self.catalog, catalog) {
            self.catalog = Arc::clone(catalog);
            self.push(QueuedWork::Catalog(Arc::clone(catalog)));
        }
    }

    /// Returns the number of writes that it has dropped.
    pub(super) fn add_steps(&mut self, steps: Vec<AtomicTransitions>) -> u64 {
        if steps.is_empty() || self.bytes - self.largest_bytes > self.bytes_max {
            return self.drop_steps(&steps);
        }
        for bytes in steps.iter().map(held_bytes) {
            self.bytes += bytes;
            self.largest_bytes = self.largest_bytes.max(bytes);
        }
        self.push(QueuedWork::Steps(steps));
        0
    }

    /// Adds a gap in place of `steps`, and returns the number of their writes.
    pub(super) fn drop_steps(&mut self, steps: &[AtomicTransitions]) -> u64 {
        if !steps.is_empty() {
            self.add_gap();
        }
        steps.iter().map(|step| step.transitions.len().max(1) as u64).sum()
    }

    pub(super) fn add_gap(&mut self) {
        if !matches!(self.work.last(), Some(QueuedWork::Gap)) {
            self.push(QueuedWork::Gap);
        }
    }

    /// Takes all work, with the number of the last.
    pub(super) fn take(&mut self) -> (Vec<QueuedWork>, u64) {
        self.bytes = 0;
        self.largest_bytes = 0;
        (core::mem::take(&mut self.work), self.last_number)
    }
}

fn held_bytes(step: &AtomicTransitions) -> usize {
    let commands = step
        .annotation
        .as_deref()
        .and_then(|annotation| annotation.downcast_ref::<CommandEvents>());
    let events = commands.iter().flat_map(|commands| &commands.log.events);
    let event_bytes: usize = events.map(|event| size_of::<KeyEvent>() + event.key.len()).sum();
    let state_bytes: usize = step.transitions.iter().map(Transition::held_bytes).sum();
    size_of::<CommandEvents>() + event_bytes + state_bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_of_events_counts_its_drops_and_keeps_one_gap() {
        let mut queue = EventQueue::new(0);
        let dropped = [(); 4].map(|()| queue.add_steps(vec![AtomicTransitions::default()]));
        assert_eq!(dropped, [0, 0, 1, 1]);
        let (work, last_number) = queue.take();
        assert!(matches!(work[..], [QueuedWork::Steps(_), QueuedWork::Steps(_), QueuedWork::Gap]));
        assert_eq!(last_number, 3);
        assert_eq!(queue.add_steps(vec![AtomicTransitions::default()]), 0);
    }
}

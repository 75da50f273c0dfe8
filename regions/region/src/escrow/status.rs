//! The leader, the balancer and borrowing clients share this state about bounded counters.
//!
//! None of them is durable. A sweep over the tables finds after a restart what they held.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tombolo_actors::CommitListener;
use tombolo_causality::RegionId;
use tombolo_datatypes::DataType;
use tombolo_replication::ItemKey;
use tombolo_storage::CommitGroup;

/// The most counters that wait for the balancer. Beyond it, a sweep replaces the list.
const CHANGED_COUNTERS_MAX: usize = 65_536;

/// The most deficits that a region keeps track of.
const DEFICITS_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct EscrowStatus {
    changed: Mutex<ChangedCounters>,
    waiting: Mutex<BTreeMap<ItemKey, CounterQueue>>,
    deficits: Mutex<BTreeMap<ItemKey, u64>>,
}

#[derive(Debug, Default)]
struct ChangedCounters {
    items: BTreeSet<ItemKey>,
    has_overflowed: bool,
}

/// The calls that wait for one counter.
#[derive(Debug)]
struct CounterQueue {
    calls: usize,
    /// The sum of their decrements that can be covered.
    wanted: i128,
    /// Lets one call at a time ask the peers, on behalf of all waiting calls.
    turn: Arc<Semaphore>,
    latest: Option<BorrowingRound>,
}

/// One request to each reachable peer.
#[derive(Clone, Debug)]
pub(crate) struct BorrowingRound {
    pub(crate) began: Instant,
    /// The peers that have answered, and whose changes to the counter have arrived.
    pub(crate) answered: Vec<RegionId>,
}

/// A call's place among those that wait for a counter. The balancer leaves the counter's share alone meanwhile.
#[derive(Debug)]
pub(crate) struct CounterWaiter<'a> {
    status: &'a EscrowStatus,
    pub(crate) item: ItemKey,
    pub(crate) turn: Arc<Semaphore>,
    wanted: i128,
}

impl CommitListener for EscrowStatus {
    /// Marks the counters that a commit has changed. A commit without any takes no lock.
    fn committed(&self, group: &CommitGroup) {
        let mut items = group.changed.of(DataType::BoundedCounter).peekable();
        if items.peek().is_some() {
            self.mark_changed(items.cloned());
        }
    }
}

impl EscrowStatus {
    /// Asks the balancer to look at `items`.
    pub(crate) fn mark_changed(&self, items: impl IntoIterator<Item = ItemKey>) {
        let mut changed = self.changed.lock();
        for item in items {
            if changed.items.len() < CHANGED_COUNTERS_MAX {
                changed.items.insert(item);
            } else if !changed.items.contains(&item) {
                changed.has_overflowed = true;
            }
        }
    }

    /// Takes the marked counters. The flag is true if some are missing.
    pub(crate) fn take_changed(&self) -> (BTreeSet<ItemKey>, bool) {
        let ChangedCounters { items, has_overflowed } = core::mem::take(&mut *self.changed.lock());
        (items, has_overflowed)
    }

    pub(crate) fn wait_for(&self, item: ItemKey) -> CounterWaiter<'_> {
        let mut waiting = self.waiting.lock();
        let queue = waiting.entry(item.clone()).or_insert_with(|| CounterQueue {
            calls: 0,
            wanted: 0,
            turn: Arc::new(Semaphore::new(1)),
            latest: None,
        });
        queue.calls += 1;
        CounterWaiter { status: self, item, turn: Arc::clone(&queue.turn), wanted: 0 }
    }

    /// Returns the amount that calls want of `item`, if any waits for it.
    pub(crate) fn wanted(&self, item: &ItemKey) -> Option<i128> {
        self.waiting.lock().get(item).map(|queue| queue.wanted)
    }

    /// Records by how much `item` is below its floor. Returns true if a deficit is new.
    pub(crate) fn record_deficit(&self, item: &ItemKey, amount: u64) -> bool {
        let mut deficits = self.deficits.lock();
        if amount == 0 {
            deficits.remove(item);
            return false;
        }
        (deficits.len() < DEFICITS_MAX || deficits.contains_key(item))
            && deficits.insert(item.clone(), amount).is_none()
    }

    pub(crate) fn deficits(&self) -> MutexGuard<'_, BTreeMap<ItemKey, u64>> {
        self.deficits.lock()
    }
}

impl CounterWaiter<'_> {
    fn with_queue<T>(&self, apply: impl FnOnce(&mut CounterQueue) -> T) -> Option<T> {
        self.status.waiting.lock().get_mut(&self.item).map(apply)
    }

    /// Sets the amount that this call wants.
    pub(crate) fn want(&mut self, amount: i128) {
        let more = amount - core::mem::replace(&mut self.wanted, amount);
        self.with_queue(|queue| queue.wanted += more);
    }

    /// Returns the latest round for the counter, if it began after `time`.
    pub(crate) fn round_after(&self, time: Instant) -> Option<BorrowingRound> {
        self.with_queue(|queue| queue.latest.clone())?.filter(|round| round.began > time)
    }

    pub(crate) fn record(&self, round: BorrowingRound) {
        self.with_queue(|queue| queue.latest = Some(round));
    }
}

impl Drop for CounterWaiter<'_> {
    fn drop(&mut self) {
        let mut waiting = self.status.waiting.lock();
        let Some(queue) = waiting.get_mut(&self.item) else { return };
        (queue.calls, queue.wanted) = (queue.calls - 1, queue.wanted - self.wanted);
        if queue.calls == 0 {
            waiting.remove(&self.item);
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, ReplicaId};
    use tombolo_replication::{Key, TableId};

    use super::*;

    fn item(nth: usize) -> ItemKey {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        ItemKey { table: TableId(Dot::new(replica, 1)), key: Key::new(&nth.to_string()).unwrap() }
    }

    #[test]
    fn counters_beyond_the_limit_call_for_a_sweep() {
        let status = EscrowStatus::default();
        for (count, has_overflowed) in
            [(CHANGED_COUNTERS_MAX + 1, true), (CHANGED_COUNTERS_MAX, false)]
        {
            status.mark_changed((0..count).chain([0]).map(item));
            let (items, is_missing) = status.take_changed();
            assert_eq!((items.len(), is_missing), (CHANGED_COUNTERS_MAX, has_overflowed));
        }
    }

    #[test]
    fn deficits_beyond_the_limit_are_not_tracked() {
        let status = EscrowStatus::default();
        let tracked = (0..=DEFICITS_MAX).filter(|nth| status.record_deficit(&item(*nth), 1));
        assert_eq!(tracked.count(), DEFICITS_MAX);
        status.record_deficit(&item(0), 0);
        assert!(status.record_deficit(&item(DEFICITS_MAX), 1));
    }

    #[test]
    fn a_call_that_leaves_takes_its_demand_along() {
        let status = EscrowStatus::default();
        let [mut first, mut second] = [0, 0].map(|nth| status.wait_for(item(nth)));
        first.want(3);
        second.want(9);
        second.want(4);
        assert_eq!(status.wanted(&item(0)), Some(7));
        drop(first);
        assert_eq!(status.wanted(&item(0)), Some(4));
        drop(second);
        assert_eq!(status.wanted(&item(0)), None);
    }
}

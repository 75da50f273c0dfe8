//! A region has one clock: its machine's, unless a majority of the regions disputes that. The leader reads no other.
//! Stamps follow the majority too, because the idempotency ledger, anomaly detection, eviction and restores read them
//! as real time.
//!
//! A `strong` read must judge deadlines as of its view, which lacks the writes that are decided but not yet durable.
//! A lock ends at 100. The leader renews it at 99, and publishes that at 103. A read at 101 would find it expired,
//! although it never was. So the time of the view stays at 99 until the renewal is in it. Waiting for the
//! leader instead would make such reads fail on a full disk.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

/// The clock by which a region stamps changes and judges deadlines.
pub(crate) struct RegionClock {
    read: Box<dyn Fn() -> u64 + Send + Sync>,
    /// The times of the decisions that no view shows yet, the earliest first.
    unpublished_ms: Mutex<VecDeque<u64>>,
}

impl RegionClock {
    /// `read` returns the region's time, in ms since 1970.
    pub(crate) fn new(read: impl Fn() -> u64 + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self { read: Box::new(read), unpublished_ms: Mutex::default() })
    }

    /// Returns the time in ms since 1970. It can step in both directions, and never waits for a peer.
    pub(crate) fn now_ms(&self) -> u64 {
        (self.read)()
    }

    /// Returns the time of a decision, and holds the time of views there until [`Self::release`].
    pub(crate) fn hold(&self) -> u64 {
        // Under the lock, no reader can get a later time before this one is listed.
        let mut unpublished_ms = self.unpublished_ms.lock();
        let now_ms = (self.read)();
        unpublished_ms.push_back(now_ms);
        now_ms
    }

    /// Records that views show the earliest decision that was held.
    pub(crate) fn release(&self) {
        self.unpublished_ms.lock().pop_front();
    }

    /// Returns a time before which every decision is in the views that are loaded after this call.
    pub(crate) fn view_ms(&self) -> u64 {
        let unpublished_ms = self.unpublished_ms.lock();
        let now_ms = (self.read)();
        unpublished_ms.front().map_or(now_ms, |held_ms| now_ms.min(*held_ms))
    }
}

impl core::fmt::Debug for RegionClock {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_tuple("RegionClock").field(&self.unpublished_ms).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn the_time_of_views_stays_at_the_earliest_unpublished_decision() {
        let now_ms = Arc::new(AtomicU64::new(99));
        let shared = Arc::clone(&now_ms);
        let clock = RegionClock::new(move || shared.load(Ordering::Relaxed));
        assert_eq!(clock.hold(), 99);
        now_ms.store(101, Ordering::Relaxed);
        assert_eq!(clock.hold(), 101);
        now_ms.store(103, Ordering::Relaxed);
        assert_eq!(clock.view_ms(), 99);
        clock.release();
        assert_eq!(clock.view_ms(), 101);
        clock.release();
        assert_eq!(clock.view_ms(), 103);
    }
}

//! A listener's limit of connections falls when a new space needs files, and rises when that space goes.
//!
//! actix accepts a fixed number of connections, its *slots*, and lets further clients wait. So a lower limit withholds
//! slots: the task of a connection that has ended stays, and keeps its slot without a file. Until enough are withheld,
//! a connection above the limit is closed at once, which withholds one more. Open connections are never closed.

use core::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

use tokio::sync::Notify;

use crate::http::connections::{Connections, OpenConnection};

#[derive(Debug)]
pub(super) struct Slots {
    pub(super) connections: Arc<Connections>,
    /// The number of slots, which is the highest limit.
    pub(super) count: usize,
    withheld: AtomicUsize,
    limit_changed: Notify,
}

impl Slots {
    pub(super) fn new(count: usize) -> Arc<Self> {
        Arc::new(Self {
            connections: Connections::new(count),
            count,
            withheld: AtomicUsize::new(0),
            limit_changed: Notify::new(),
        })
    }

    pub(super) fn set_limit(&self, limit: usize) {
        self.connections.set_limit(limit.min(self.count));
        self.limit_changed.notify_waiters();
    }

    /// Counts an accepted connection. Returns `None` if it must be closed.
    pub(super) fn admit(&self) -> Option<OpenConnection> {
        if self.withheld.load(Ordering::Relaxed) < self.surplus() {
            self.connections.try_open()
        } else {
            Some(self.connections.open())
        }
    }

    /// Keeps the slot of a connection that has ended while it is above the limit. Then returns its `outcome`.
    pub(super) async fn release<T>(self: Arc<Self>, outcome: T) -> T {
        if self.update(|withheld| (withheld < self.surplus()).then(|| withheld + 1)) {
            loop {
                let limit_changed = self.limit_changed.notified();
                if self.update(|withheld| (withheld > self.surplus()).then(|| withheld - 1)) {
                    break;
                }
                limit_changed.await;
            }
        }
        outcome
    }

    /// Returns the number of slots above the limit.
    fn surplus(&self) -> usize {
        self.count - self.connections.limit()
    }

    /// Returns true if `change` has changed the number of withheld slots.
    fn update(&self, change: impl FnMut(usize) -> Option<usize>) -> bool {
        self.withheld.fetch_update(Ordering::Relaxed, Ordering::Relaxed, change).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn ended_connections_keep_the_slots_above_the_limit_until_it_rises() {
        let slots = Slots::new(3);
        let release = || Box::pin(Arc::clone(&slots).release(()));
        assert_eq!(release().now_or_never(), Some(()));

        slots.set_limit(1);
        let open = slots.admit().unwrap();
        assert!(slots.admit().is_none());
        let mut withheld = [release(), release()];
        let mut poll = |nth: usize| withheld[nth].as_mut().now_or_never();
        assert_eq!([poll(0), poll(1)], [None, None]);
        drop(open);
        assert_eq!(release().now_or_never(), Some(()));

        slots.set_limit(2);
        assert_eq!([poll(0), poll(1)], [Some(()), None]);
        slots.set_limit(usize::MAX);
        assert_eq!(poll(1), Some(()));
        assert_eq!(slots.connections.limit(), 3);
    }
}

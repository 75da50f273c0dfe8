//! A thousand devices may wait on live feeds, and a write concerns one of them. They must not all read the journal.
//!
//! So the watcher reads new changes once, and wakes only the feeds whose table and key prefix they touch. It also tells
//! a feed how far the journal holds nothing for it. Its task runs only while there are feeds.

use core::ops::ControlFlow;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::sleep;
use tombolo_causality::VersionVector;
use tombolo_region::{ChangedKeys, RestrictedRegion};
use tombolo_replication::TableId;

use super::ReadableDocuments;
use crate::database::CouchDatabase;

/// The entries in one read of the journal.
const READ_ENTRIES: usize = 4_096;
/// The pause between two reads, in which changes gather.
const PAUSE: Duration = Duration::from_millis(2);

#[derive(Debug, Default)]
pub(super) struct Watcher(Mutex<WatcherState>);

#[derive(Debug, Default)]
struct WatcherState {
    is_running: bool,
    /// The changes that the watcher has read.
    position: VersionVector,
    waiters: BTreeMap<u64, WaitingFeed>,
    last_id: u64,
}

#[derive(Debug)]
struct WaitingFeed {
    readable: ReadableDocuments,
    local_prefix: String,
    wake: Arc<Notify>,
    /// The watcher's position before the first change that concerned it.
    woken_at: Option<VersionVector>,
}

/// One feed's registration.
pub(super) struct FeedWatch {
    watcher: Arc<Watcher>,
    id: u64,
    wake: Arc<Notify>,
}

impl Watcher {
    /// Registers a feed, which must then read up to the present.
    pub(super) fn watch(self: &Arc<Self>, db: &CouchDatabase) -> FeedWatch {
        let mut state = self.state();
        let region = db.caller.region();
        if !state.is_running {
            state.is_running = true;
            state.position = VersionVector::clone(region.view().vector());
            tokio::task::spawn_local(Arc::clone(self).run(region.clone()));
        }
        state.last_id += 1;
        let id = state.last_id;
        let wake = Arc::default();
        let waiter = WaitingFeed {
            readable: ReadableDocuments::of(db),
            local_prefix: db.prefixes.local.clone(),
            wake: Arc::clone(&wake),
            woken_at: None,
        };
        state.waiters.insert(id, waiter);
        FeedWatch { watcher: Arc::clone(self), id, wake }
    }

    pub(super) fn prefixes(&self) -> BTreeSet<(TableId, String)> {
        self.state()
            .waiters
            .values()
            .map(|waiter| (waiter.readable.table, waiter.local_prefix.clone()))
            .collect()
    }

    async fn run(self: Arc<Self>, region: RestrictedRegion) {
        let mut position = self.state().position.clone();
        while region.await_changes(&position).await.is_ok() {
            let changed = region.changed_keys(position, READ_ENTRIES).await;
            if self.state().advance(&changed).is_break() {
                return;
            }
            position = changed.next;
            sleep(PAUSE).await;
        }
    }

    fn state(&self) -> MutexGuard<'_, WatcherState> {
        self.0.lock()
    }
}

impl WatcherState {
    /// Wakes the feeds that `changed` may concern. Ends the task if no feed is left.
    fn advance(&mut self, changed: &ChangedKeys) -> ControlFlow<()> {
        for waiter in self.waiters.values_mut() {
            let ReadableDocuments { table, prefixes } = &waiter.readable;
            if waiter.woken_at.is_none()
                && prefixes.iter().any(|prefix| changed.may_touch(*table, prefix))
            {
                waiter.woken_at = Some(self.position.clone());
                waiter.wake.notify_one();
            }
        }
        self.position.clone_from(&changed.next);
        if self.waiters.is_empty() {
            self.is_running = false;
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }
}

impl FeedWatch {
    /// Waits for a change that may concern the feed. Cancel safe.
    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }

    /// Returns a position up to which no change has concerned the feed since the last call.
    /// The feed must read up to the present before it calls again.
    pub(super) fn reset(&self) -> VersionVector {
        let mut state = self.watcher.state();
        let woken_at = state.waiters.get_mut(&self.id).and_then(|waiter| waiter.woken_at.take());
        woken_at.unwrap_or_else(|| state.position.clone())
    }
}

impl Drop for FeedWatch {
    fn drop(&mut self) {
        self.watcher.state().waiters.remove(&self.id);
    }
}

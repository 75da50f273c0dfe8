//! The watcher reads new changes once for all live feeds, and wakes only those whose table and key prefix they touch.
//!
//! It also tells a feed how far the journal holds nothing for it, so an idle feed never reads other tables' changes.
//! Its task runs only while there are feeds.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;
use tokio::time::sleep;
use tombolo_actors::{ChangedKeys, RestrictedRegion};
use tombolo_causality::VersionVector;
use tombolo_replication::TableId;

use super::Subject;
use crate::database::Database;

const BATCH_ENTRIES: usize = 4_096;
/// The pause between two reads, in which changes gather.
const PAUSE: Duration = Duration::from_millis(2);

#[derive(Debug, Default)]
pub(super) struct Watcher(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    is_running: bool,
    /// The changes that the watcher has read.
    position: VersionVector,
    waiters: BTreeMap<u64, Waiter>,
    last_id: u64,
}

#[derive(Debug)]
struct Waiter {
    table: TableId,
    prefix: String,
    wake: Arc<Notify>,
    /// The watcher's position before the first change that concerned it.
    woken_at: Option<VersionVector>,
}

/// One feed's registration.
pub(super) struct Watch {
    watcher: Arc<Watcher>,
    id: u64,
    wake: Arc<Notify>,
}

impl Watcher {
    /// Registers a feed, which must then read up to the present.
    pub(super) fn watch(self: &Arc<Self>, db: &Database) -> Watch {
        let mut state = self.state();
        let region = db.caller.region();
        if !state.is_running {
            (state.is_running, state.position) =
                (true, VersionVector::clone(region.view().vector()));
            tokio::task::spawn_local(Arc::clone(self).run(region.clone()));
        }
        state.last_id += 1;
        let watch = Watch { watcher: Arc::clone(self), id: state.last_id, wake: Arc::default() };
        let prefix = db.key_prefix().to_owned();
        let wake = Arc::clone(&watch.wake);
        state
            .waiters
            .insert(watch.id, Waiter { table: db.table_id(), prefix, wake, woken_at: None });
        watch
    }

    pub(super) fn subjects(&self) -> BTreeSet<Subject> {
        self.state().waiters.values().map(|waiter| (waiter.table, waiter.prefix.clone())).collect()
    }

    async fn run(self: Arc<Self>, region: RestrictedRegion) {
        let mut position = self.state().position.clone();
        while region.await_changes(&position).await.is_ok() {
            let changed = region.changed_keys(position, BATCH_ENTRIES).await;
            if !self.state().advance(&changed) {
                return;
            }
            position = changed.next;
            sleep(PAUSE).await;
        }
    }

    /// Ignores lock poisoning: a feed that wakes in vain does no harm.
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Wakes the feeds that `changed` may concern. Returns false if the task must end.
    fn advance(&mut self, changed: &ChangedKeys) -> bool {
        for waiter in self.waiters.values_mut().filter(|it| it.woken_at.is_none()) {
            if changed.may_touch(waiter.table, &waiter.prefix) {
                waiter.woken_at = Some(self.position.clone());
                waiter.wake.notify_one();
            }
        }
        self.position.clone_from(&changed.next);
        self.is_running = !self.waiters.is_empty();
        self.is_running
    }
}

impl Watch {
    /// Waits for a change that may concern the feed. Cancel safe.
    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }

    /// Returns a position up to which no change has concerned the feed since the last call.
    /// The feed must read up to the present before the next.
    pub(super) fn reset(&self) -> VersionVector {
        let mut state = self.watcher.state();
        let woken_at = state.waiters.get_mut(&self.id).and_then(|waiter| waiter.woken_at.take());
        woken_at.unwrap_or_else(|| state.position.clone())
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.watcher.state().waiters.remove(&self.id);
    }
}

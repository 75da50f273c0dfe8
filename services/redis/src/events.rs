//! A subscriber of `__keyevent@0__:del`, or a client with a cache, must learn of the writes of all regions.
//!
//! ```text
//! leader ─▶ queue ─▶ notifier ─┬─ keyspace notifications ─▶ channels of this region
//!                       ▲      └─ invalidations ─▶ tracking
//!                    schedule of deadlines
//! ```
//!
//! The leader only queues what it has published, and only while somebody listens. One task does the rest, so all
//! listeners see one order.

mod naming;
mod notifier;
mod queue;
mod schedule;
mod timers;

use core::time::Duration;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tombolo_datatypes::redis::key_bytes;
use tombolo_keyspace::WantedEvents;
use tombolo_redis_executor::{CommandEvents, CommandListener, DATABASES, table_of};
use tombolo_region::metrics::IntCounter;
use tombolo_region::{
    AtomicTransitions, DeadlineEntry, GroupTransitions, RestrictedRegion, TransitionListener,
};
use tombolo_replication::{Catalog, TableDefinition, TableId};
use tombolo_settings::KeyspaceEvents;

pub(crate) use self::notifier::notify_listeners;
use self::queue::{EventQueue, QueuedWork};
use crate::tracking::DatabaseKey;

/// The memory of the writes that wait for their events.
const EVENT_QUEUE_BYTES_MAX: usize = 64 << 20;

/// A write is answered after this time, even if its events still wait.
const DELIVERY_WAIT: Duration = Duration::from_secs(1);

/// The kinds of listeners.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Audience {
    /// A subscription that a keyspace notification may reach.
    Subscription,
    /// A connection with `CLIENT TRACKING`.
    Tracking,
}

#[derive(Debug)]
pub(crate) struct Events {
    region: RestrictedRegion,
    /// It is locked before the queue.
    listeners: Mutex<EventListeners>,
    queue: Mutex<EventQueue>,
    queued: Notify,
    /// The number of the last work that the notifier has finished.
    finished: watch::Sender<u64>,
    dropped: IntCounter,
    silent_changes: AtomicU64,
}

#[derive(Debug, Default)]
struct EventListeners {
    setting: KeyspaceEvents,
    subscriptions: usize,
    trackers: usize,
}

impl EventListeners {
    /// Returns the notifications that somebody may get.
    fn notifications(&self) -> Option<KeyspaceEvents> {
        (self.subscriptions > 0 && self.setting.has_channels()).then_some(self.setting)
    }

    fn count_of(&mut self, audience: Audience) -> &mut usize {
        match audience {
            Audience::Subscription => &mut self.subscriptions,
            Audience::Tracking => &mut self.trackers,
        }
    }
}

/// Returns `bytes_max`, or less in a region with little memory.
pub(crate) fn memory_share(region: &RestrictedRegion, bytes_max: usize) -> usize {
    const PARTS: u64 = 32;
    let share = region.settings().memory_bytes_max().map_or(u64::MAX, |bound| bound / PARTS);
    bytes_max.min(share.try_into().unwrap_or(usize::MAX))
}

impl Events {
    pub(crate) fn new(region: &RestrictedRegion, dropped: IntCounter) -> Arc<Self> {
        let setting = region.settings().redis.notify_keyspace_events;
        let events = Arc::new(Self {
            region: region.clone(),
            listeners: Mutex::new(EventListeners { setting, ..EventListeners::default() }),
            queue: Mutex::new(EventQueue::new(memory_share(region, EVENT_QUEUE_BYTES_MAX))),
            queued: Notify::new(),
            finished: watch::Sender::new(0),
            dropped,
            silent_changes: AtomicU64::new(0),
        });
        let listener: Arc<dyn TransitionListener> = events.clone();
        region.transition_slot().set_listener(&listener);
        events
    }

    /// Counts the flushes, gaps and replaced tables while somebody listened. A subscriber must then read all keys again.
    pub(crate) fn changes_without_events(&self) -> u64 {
        self.silent_changes.load(Ordering::Relaxed)
    }

    fn count_change_without_events(&self) {
        self.silent_changes.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn setting(&self) -> KeyspaceEvents {
        self.listeners.lock().setting
    }

    pub(crate) fn set(&self, change: impl FnOnce(KeyspaceEvents) -> KeyspaceEvents) {
        self.update(|listeners| listeners.setting = change(listeners.setting));
    }

    pub(crate) fn add_listener(&self, audience: Audience) {
        self.update(|listeners| *listeners.count_of(audience) += 1);
    }

    pub(crate) fn remove_listener(&self, audience: Audience) {
        self.update(|listeners| *listeners.count_of(audience) -= 1);
    }

    /// Waits until the events of all visible writes are in their listeners' outboxes.
    ///
    /// This slows local writers before the queue fills. A client that learns of a write also finds its invalidation
    /// queued already.
    pub(crate) async fn await_delivery(&self) {
        if !self.is_on() {
            return;
        }
        let last = self.queue.lock().last_number();
        let mut finished = self.finished.subscribe();
        let delivered = timeout(DELIVERY_WAIT, finished.wait_for(|number| *number >= last));
        if Box::pin(delivered).await.is_err() {
            tracing::debug!("answered a Redis write before its events were sent");
        }
    }

    fn is_on(&self) -> bool {
        self.region.transition_slot().is_listening()
    }

    fn notifications(&self) -> Option<KeyspaceEvents> {
        self.listeners.lock().notifications()
    }

    fn update(&self, change: impl FnOnce(&mut EventListeners)) {
        let mut listeners = self.listeners.lock();
        change(&mut listeners);
        let is_on = listeners.trackers > 0 || listeners.notifications().is_some();
        if is_on == self.is_on() {
            return;
        }
        // The lock keeps the leader's first group behind the start.
        let mut queue = self.queue.lock();
        self.region.transition_slot().set_listening(is_on);
        if is_on {
            queue.start(self.region.view().catalog(), self.region.expiry_ms());
        } else {
            queue.push(QueuedWork::Stop);
        }
        self.queued.notify_one();
    }
}

impl TransitionListener for Events {
    fn published(&self, group: GroupTransitions, catalog: &Arc<Catalog>) {
        let mut queue = self.queue.lock();
        let before = queue.last_number();
        queue.follow_catalog(catalog);
        // Clients cannot read the writes of a state transfer before its end, which is a gap.
        let dropped = if self.region.is_catching_up() {
            queue.drop_steps(&group.steps)
        } else {
            queue.add_steps(group.steps)
        };
        if group.is_incomplete {
            queue.add_gap();
        }
        self.dropped.inc_by(dropped);
        if queue.last_number() > before {
            self.queued.notify_one();
        }
    }
}

impl CommandListener for Events {
    fn wanted(&self) -> WantedEvents {
        if !self.is_on() {
            WantedEvents::None
        } else if self.notifications().is_some_and(|setting| setting.has('m')) {
            WantedEvents::WritesAndMisses
        } else {
            WantedEvents::Writes
        }
    }

    fn without_change(&self, events: Arc<CommandEvents>) {
        let step = AtomicTransitions { annotation: Some(events), ..AtomicTransitions::default() };
        self.dropped.inc_by(self.queue.lock().add_steps(vec![step]));
        self.queued.notify_one();
    }
}

/// The table of each database, as of one catalog.
///
/// Writes and deadlines name a table by its id, and events name a database by its number.
#[derive(Debug)]
struct DatabaseTables([Option<Arc<TableDefinition>>; DATABASES]);

impl DatabaseTables {
    fn of(catalog: &Catalog) -> Self {
        Self(core::array::from_fn(|database| catalog.by_name(table_of(database)).cloned()))
    }

    fn number_of(&self, id: TableId) -> Option<usize> {
        self.0.iter().position(|table| table.as_ref().is_some_and(|table| table.id == id))
    }

    /// Returns `None` if the table is dropped, or is no database.
    fn key_of(&self, entry: &DeadlineEntry) -> Option<DatabaseKey> {
        self.0.iter().enumerate().find_map(|(database, table)| {
            let text = entry.key_in(&table.as_ref()?.id)?;
            Some(DatabaseKey { database, key: key_bytes(text).into() })
        })
    }

    fn has_home(&self, database: usize) -> bool {
        self.0[database].as_ref().is_some_and(|table| table.shape.strategy.home().is_some())
    }

    /// True if a table is gone in `next`, or has lost its home. A client may have read a write from that home which
    /// never reaches this region.
    fn is_outdated_by(&self, next: &Self) -> bool {
        self.0.iter().zip(&next.0).any(|tables| match tables {
            (None, _) => false,
            (Some(_), None) => true,
            (Some(old), Some(new)) => {
                let has_moved = old.reign.holder.is_some() && old.reign.holder != new.reign.holder;
                old.id != new.id || has_moved
            }
        })
    }
}

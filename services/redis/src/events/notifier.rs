//! The notifier turns writes and deadlines into keyspace notifications and invalidations, in one order.

use core::iter::from_fn;
use core::time::Duration;
use std::collections::HashMap;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_datatypes::redis::key_bytes;
use tombolo_keyspace::{EventClass, KeyEvent};
use tombolo_redis_executor::{CommandEvents, DATABASES, PipelineAuthor, table_of};
use tombolo_region::{AtomicTransitions, DeadlineEntry, Transition, host};
use tombolo_replication::access::Grants;
use tombolo_settings::KeyspaceEvents;

use super::DatabaseTables;
use super::naming::{NamedStep, NamedWrite};
use super::queue::QueuedWork;
use super::timers::{ExpiryTimers, TURN_KEYS, TimerFindings};
use crate::ServerState;
use crate::tracking::{DatabaseKey, TrackingTable};

/// Larger states are compared and freed on a blocking thread.
const INLINE_STATE_BYTES: usize = 4 << 20;

/// The notifier lets other tasks run after this time.
const TURN: Duration = Duration::from_millis(2);

/// While subscribers have this much to read, turns of expired keys are [`EXPIRY_PAUSE`] apart. Otherwise many keys with
/// one deadline would overflow their outboxes.
const UNREAD_BYTES: usize = 2 << 20;
const EXPIRY_PAUSE: Duration = Duration::from_millis(100);

/// It exists while somebody listens.
struct Notifier<'a> {
    server: &'a ServerState,
    tables: DatabaseTables,
    timers: ExpiryTimers,
    /// The notifications that somebody may get.
    setting: Option<KeyspaceEvents>,
    turn_began: Instant,
    expired_at: Instant,
}

/// A key just before a write, as listeners know it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EarlierKey {
    /// The key exists, or never had a deadline.
    Current,
    /// The key has expired, and the listeners have yet to learn that.
    JustExpired,
    /// The listeners know that the key has expired.
    Expired,
    /// The listeners know that the key has expired, and the write is too late to revive it.
    StaysExpired,
}

/// Runs until the region stops.
pub(crate) async fn notify_listeners(server: Arc<ServerState>) {
    let events = &server.events;
    let mut running: Option<Notifier> = None;
    loop {
        let mut findings = TimerFindings::default();
        match &mut running {
            Some(notifier) => findings = notifier.timers.wait(events.queued.notified()).await,
            None => events.queued.notified().await,
        }
        let (queued, last_number) = events.queue.lock().take();
        for work in queued {
            match (work, &mut running) {
                (QueuedWork::Start { catalog, now_ms }, _) => {
                    running = Some(Notifier::new(&server, DatabaseTables::of(&catalog), now_ms));
                }
                (QueuedWork::Stop, _) | (_, None) => running = None,
                (QueuedWork::Catalog(catalog), Some(notifier)) => {
                    notifier.follow_tables(DatabaseTables::of(&catalog));
                }
                (QueuedWork::Steps(steps), Some(notifier)) => notifier.report_steps(steps).await,
                (QueuedWork::Gap, Some(notifier)) => notifier.report_gap(),
            }
        }
        events.finished.send_replace(last_number);
        if let Some(notifier) = &mut running {
            notifier.report_deadlines(findings).await;
        }
    }
}

impl<'a> Notifier<'a> {
    fn new(server: &'a ServerState, tables: DatabaseTables, now_ms: u64) -> Self {
        let timers = ExpiryTimers::new(&server.region, now_ms);
        let now = Instant::now();
        Self { server, tables, timers, setting: None, turn_began: now, expired_at: now }
    }

    fn follow_tables(&mut self, tables: DatabaseTables) {
        if self.tables.is_outdated_by(&tables) {
            self.server.events.count_change_without_events();
            self.server.with_tracking(TrackingTable::invalidate_all);
        }
        self.tables = tables;
    }

    fn report_gap(&mut self) {
        self.server.events.count_change_without_events();
        self.timers.restart();
        self.server.with_tracking(TrackingTable::invalidate_all);
    }

    async fn report_steps(&mut self, steps: Vec<AtomicTransitions>) {
        self.setting = self.server.events.notifications();
        let needs_names = self.setting.is_some();
        let transitions = steps.iter().flat_map(|step| &step.transitions);
        let state_bytes: usize = transitions.map(Transition::state_bytes).sum();
        let name = move || -> Vec<_> {
            steps.into_iter().map(|step| NamedStep::of(step, needs_names)).collect()
        };
        let named =
            if state_bytes > INLINE_STATE_BYTES { host::blocking(name).await } else { Ok(name()) };
        let Ok(steps) = named else { return self.report_gap() };
        let now_ms = self.server.region.expiry_ms();
        for step in steps {
            self.report_step(step, now_ms).await;
            self.end_turn_if_long().await;
        }
    }

    async fn report_step(&mut self, NamedStep { writes, commands }: NamedStep, now_ms: u64) {
        let mut keys = Vec::with_capacity(writes.len());
        for write in writes {
            let Some(database) = self.tables.number_of(write.item.table) else { continue };
            let key = DatabaseKey { database, key: key_bytes(write.item.key.as_str()).into() };
            let earlier = self.move_deadline(&write, now_ms);
            if earlier == EarlierKey::JustExpired {
                self.publish(EventClass::Expired, "expired", &key).await;
            }
            if commands.is_none() && earlier != EarlierKey::StaysExpired {
                for (class, name) in write.events(earlier != EarlierKey::Current) {
                    self.publish(class, name, &key).await;
                }
            }
            // Even a write without an effect here may outdate what another region has answered.
            keys.push(key);
        }
        match commands {
            Some(commands) => self.report_commands(&commands, keys).await,
            None => self.server.with_tracking(|table| table.invalidate(&keys, None)),
        }
    }

    async fn report_commands(&mut self, commands: &CommandEvents, mut keys: Vec<DatabaseKey>) {
        let database = (0..DATABASES).find(|database| table_of(*database) == commands.table);
        let Some(database) = database else { return };
        if commands.log.has_flushed || matches!(commands.author, PipelineAuthor::Flush) {
            self.server.events.count_change_without_events();
        }
        let author = match commands.author {
            PipelineAuthor::Anyone => None,
            PipelineAuthor::Connection(id) => Some(id),
            // Its connection invalidates all keys after each page.
            PipelineAuthor::Flush => return,
        };
        self.server.with_tracking(|table| {
            if commands.log.has_flushed {
                table.invalidate_flushed(&[database], &Grants::ALL);
            } else if table.counts().clients > 0 {
                sort_as_written(&mut keys, &commands.log.events);
                table.invalidate(&keys, author);
            }
        });
        for KeyEvent { class, name, key } in &commands.log.events {
            self.publish(*class, name, &DatabaseKey { database, key: key.clone() }).await;
        }
    }

    fn move_deadline(&mut self, write: &NamedWrite, now_ms: u64) -> EarlierKey {
        let schedule = &mut self.timers.schedule;
        let old = write.effect.old_deadline().map(|at_ms| DeadlineEntry::new(at_ms, &write.item));
        let new = write.effect.new_deadline().map(|at_ms| DeadlineEntry::new(at_ms, &write.item));
        let is_past = |entry: &DeadlineEntry| entry.at_ms <= now_ms;
        let is_announced =
            old.as_ref().is_some_and(|old| is_past(old) && !schedule.is_pending(old));
        if is_announced && !write.follows_expiry && new.as_ref().is_some_and(is_past) {
            return EarlierKey::StaysExpired;
        }
        if old != new {
            if let Some(old) = old {
                schedule.remove(old);
            }
            if let Some(new) = new {
                schedule.insert(new);
            }
        }
        match (is_announced, write.follows_expiry) {
            (true, _) => EarlierKey::Expired,
            (false, true) => EarlierKey::JustExpired,
            (false, false) => EarlierKey::Current,
        }
    }

    async fn report_deadlines(&mut self, findings: TimerFindings) {
        let missed = self.timers.apply(findings);
        self.server.events.dropped.inc_by(missed);
        let now_ms = self.server.region.expiry_ms();
        loop {
            let stale = from_fn(|| self.timers.next_stale(&self.tables, now_ms));
            let keys: Vec<_> = stale.take(TURN_KEYS).collect();
            if keys.is_empty() {
                break;
            }
            self.server.with_tracking(|table| table.invalidate(&keys, None));
            self.end_turn_if_long().await;
        }
        if self.timers.take_lateness(now_ms) || missed > 0 {
            self.server.with_tracking(TrackingTable::invalidate_all);
        }
        self.setting = self.server.events.notifications();
        let is_sent = self.setting.is_some_and(|setting| setting.has(EventClass::Expired.letter()));
        let is_congested = is_sent && self.server.message_memory.bytes() > UNREAD_BYTES;
        if is_congested && self.expired_at.elapsed() < EXPIRY_PAUSE {
            return;
        }
        self.expired_at = Instant::now();
        for _ in 0..TURN_KEYS {
            let Some(key) = self.timers.next_expired(&self.tables, now_ms) else { break };
            self.publish(EventClass::Expired, "expired", &key).await;
        }
    }

    async fn publish(&mut self, class: EventClass, name: &str, key: &DatabaseKey) {
        if let Some(setting) = self.setting.filter(|setting| setting.has(class.letter())) {
            self.server.deliver_event(setting, name, key);
            self.end_turn_if_long().await;
        }
    }

    async fn end_turn_if_long(&mut self) {
        if self.turn_began.elapsed() > TURN {
            tokio::task::yield_now().await;
            self.turn_began = Instant::now();
        }
    }
}

/// A change sorts its keys by name. This restores the order of the commands.
fn sort_as_written(keys: &mut [DatabaseKey], events: &[KeyEvent]) {
    if keys.len() > 1 {
        let places: HashMap<_, _> =
            events.iter().enumerate().rev().map(|(place, event)| (&event.key, place)).collect();
        keys.sort_by_cached_key(|written| places.get(&written.key).copied());
    }
}

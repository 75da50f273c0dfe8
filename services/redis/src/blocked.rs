//! `BLPOP jobs 0` must return once the list has an element. That may come from any region or protocol, from a repair
//! or from a rollback, so no command can be relied on to wake the client.
//!
//! One task therefore looks at the awaited keys after each commit. It wakes as many clients as a key can answer, the
//! earliest first, and they repeat their commands. A key expires without a commit, so it also looks at the earliest
//! deadline.
//!
//! A client waits in its own region. A home keeps no state for it, so a failover loses no blocked client.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use tombolo_api::mount::Resource;
use tombolo_datatypes::ItemState;
use tombolo_datatypes::redis::Draft;
use tombolo_keyspace::Awaited;
use tombolo_region::host::DutyCycle;
use tombolo_region::memory::{Pool, PoolLimit, PoolPermit, PoolRefusal, UserId};
use tombolo_region::{CheckedView, Found, GrantedKey, RequestError, SubmitError, host};

use crate::ServerState;

/// The most keys that blocked clients wait for. A key counts once for each client.
pub(crate) const BLOCKED_KEYS_MAX: usize = 100_000;

/// With more keys than this, the task keeps to its duty cycle.
const UNPACED_KEYS: usize = 64;
const DUTY_CYCLE: DutyCycle = DutyCycle::one_in(5);

/// The pause before an expired key wakes its clients again. A home with a slower clock may have sent them back.
const EXPIRED_PAUSE_MS: u64 = 100;

/// The longest sleep before a deadline, because the clock may step.
const CLOCK_CHECK_MS: u64 = 1_000;

/// The time at which the task must look at the keys again, even without a commit, in ms since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum NextLook {
    At(u64),
    Never,
}

/// The queues of blocked clients. Only tests use another type of key.
#[derive(Debug)]
pub(crate) struct BlockedClients<K = Arc<GrantedKey>> {
    queues: Mutex<BTreeMap<K, Vec<BlockedCommand>>>,
    pool: Pool,
    changed: Notify,
}

#[derive(Debug)]
struct BlockedCommand {
    awaited: Awaited,
    ready: Arc<Notify>,
}

/// A client's places in the queues, until it is dropped.
pub(crate) struct QueuePlaces<'a, K: Ord> {
    blocked: &'a BlockedClients<K>,
    keys: BTreeSet<(K, Awaited)>,
    pub(crate) ready: Arc<Notify>,
    _permit: PoolPermit,
}

impl<K: Ord + Clone> BlockedClients<K> {
    pub(crate) fn new(limit: PoolLimit) -> Self {
        Self { queues: Mutex::default(), pool: Pool::new(limit), changed: Notify::new() }
    }

    pub(crate) fn enter(
        &self,
        keys: BTreeSet<(K, Awaited)>,
        user: Option<UserId>,
    ) -> Result<QueuePlaces<'_, K>, PoolRefusal> {
        let permit = self.pool.take_many(user, keys.len())?;
        let mut queues = self.queues.lock();
        let ready = Arc::new(Notify::new());
        for (key, awaited) in &keys {
            queues
                .entry(key.clone())
                .or_default()
                .push(BlockedCommand { awaited: awaited.clone(), ready: Arc::clone(&ready) });
        }
        self.changed.notify_one();
        Ok(QueuePlaces { blocked: self, keys, ready, _permit: permit })
    }

    pub(crate) fn resource(&self) -> Resource {
        Resource::count(
            "redis_blocked_keys",
            "the keys that blocked Redis clients wait for",
            "Let each client wait for fewer keys, or spread the clients over more regions.",
        )
        .at(self.pool.used(), BLOCKED_KEYS_MAX)
    }
}

impl<K: Ord> Drop for QueuePlaces<'_, K> {
    fn drop(&mut self) {
        let mut queues = self.blocked.queues.lock();
        for (key, _) in &self.keys {
            let Some(queue) = queues.get_mut(key) else { continue };
            queue.retain(|command| !Arc::ptr_eq(&command.ready, &self.ready));
            if queue.is_empty() {
                queues.remove(key);
            }
        }
        // This client may have been woken for an element that it leaves to the next one.
        self.blocked.changed.notify_one();
    }
}

impl ServerState {
    /// Runs until the region stops.
    pub(crate) async fn wake_blocked(self: Arc<Self>) {
        loop {
            let keys: Vec<_> = self.blocked.queues.lock().keys().cloned().collect();
            let view = self.region.view();
            let count = keys.len();
            let began = Instant::now();
            let position = Arc::clone(view.vector());
            let next = self.wake_on(view, keys).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read the keys of blocked Redis clients");
                NextLook::At(self.region.expiry_ms() + CLOCK_CHECK_MS)
            });
            if count > UNPACED_KEYS {
                sleep(DUTY_CYCLE.pause_after(began.elapsed())).await;
            }
            tokio::select! {
                () = self.blocked.changed.notified() => {}
                () = self.sleep_until(next) => {}
                changed = self.region.await_changes(&position), if count > 0 => if changed.is_err() {
                    return;
                }
            }
        }
    }

    async fn sleep_until(&self, look: NextLook) {
        let NextLook::At(at_ms) = look else { return core::future::pending().await };
        while let left_ms @ 1.. = at_ms.saturating_sub(self.region.expiry_ms()) {
            sleep(Duration::from_millis(left_ms.min(CLOCK_CHECK_MS))).await;
        }
    }

    /// Consumes `view`: during a wait it would keep the state file from reusing its pages.
    async fn wake_on(
        self: &Arc<Self>,
        view: CheckedView,
        keys: Vec<Arc<GrantedKey>>,
    ) -> Result<NextLook, RequestError> {
        let (unread, mut next) =
            if view.is_remote() { (keys, NextLook::Never) } else { self.wake_loaded(&view, keys)? };
        if unread.is_empty() {
            return Ok(next);
        }
        let server = Arc::clone(self);
        let woken = host::blocking(move || {
            let now_ms = server.region.expiry_ms();
            for key in unread {
                let Some(table) = view.catalog().by_name(key.table()) else { continue };
                next = next.min(server.wake(&key, view.get_granted(table, &key)?, now_ms));
            }
            Ok(next)
        });
        woken.await.unwrap_or_else(|_cancelled| Err(SubmitError::Stopping.into()))
    }

    /// Wakes the clients of the keys that need no load, and returns the other keys.
    fn wake_loaded(
        &self,
        view: &CheckedView,
        keys: Vec<Arc<GrantedKey>>,
    ) -> Result<(Vec<Arc<GrantedKey>>, NextLook), RequestError> {
        let now_ms = self.region.expiry_ms();
        let mut unloaded = Vec::new();
        let mut next = NextLook::Never;
        for key in keys {
            let Some(table) = view.catalog().by_name(key.table()) else { continue };
            match view.find_granted(table, &key)? {
                None => next = next.min(self.wake(&key, None, now_ms)),
                Some(Found::State(state)) => next = next.min(self.wake(&key, Some(state), now_ms)),
                Some(Found::Unloaded(_)) => unloaded.push(key),
            }
        }
        Ok((unloaded, next))
    }

    fn wake(&self, key: &Arc<GrantedKey>, state: Option<Arc<ItemState>>, now_ms: u64) -> NextLook {
        let may_expire = state.as_deref().is_some_and(ItemState::may_expire);
        let mut draft = Draft::new(state, now_ms);
        let has_expired = may_expire && draft.is_empty();
        let mut next = draft.deadline().map_or(NextLook::Never, NextLook::At);
        let queues = self.blocked.queues.lock();
        let Some(queue) = queues.get(key) else { return NextLook::Never };
        let mut supplies = BTreeMap::new();
        for BlockedCommand { awaited, ready } in queue {
            let supply = supplies.entry(awaited).or_insert_with(|| awaited.supply(&mut draft));
            if *supply > 0 {
                *supply -= 1;
                ready.notify_one();
                if has_expired {
                    next = NextLook::At(now_ms + EXPIRED_PAUSE_MS);
                }
            }
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocked_keys_are_limited_until_a_client_leaves() {
        let blocked = BlockedClients::new(PoolLimit::new("keys", BLOCKED_KEYS_MAX, 1));
        let another = BTreeSet::from([(usize::MAX, Awaited::NextEntry)]);
        let twice = (0..2 * BLOCKED_KEYS_MAX).map(|nth| (nth / 2, Awaited::NextEntry));
        let first = blocked.enter(twice.collect(), None).unwrap();
        assert!(blocked.enter(another.clone(), None).is_err());
        drop(first);
        assert!(blocked.enter(another, None).is_ok());
        assert!(blocked.queues.lock().is_empty());
    }
}

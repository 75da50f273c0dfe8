//! `LREM` searches a million jobs on a blocking thread, and pushes overtake it every time. In the leader it would
//! finish, but hold up all writers.
//!
//! So a unit that was overtaken locks the keys that it names, and only their writers wait. The locks are advisory:
//! other regions ignore them, and no wait is long. The [read set](crate::read_set) alone makes the unit atomic.

use core::sync::atomic::{AtomicBool, Ordering};
use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};
use tombolo_resp::Bytes;

use crate::pipeline::Pipeline;

/// A pipeline goes on after it has waited this long for locked keys.
const KEY_LOCK_WAIT: Duration = Duration::from_secs(1);

/// The locks of one region.
#[derive(Debug, Default)]
pub(crate) struct KeyLocks {
    /// The held and the requested locks, the earliest first.
    queue: Mutex<Vec<Arc<LockedKeys>>>,
    /// True unless the queue is empty. An ordinary write reads nothing else.
    is_in_use: AtomicBool,
    released: Notify,
}

#[derive(Debug)]
struct LockedKeys {
    table: &'static str,
    keys: BTreeSet<Bytes>,
}

/// Holds keys until it is dropped.
pub(crate) struct KeyLockGuard<'a> {
    locks: &'a KeyLocks,
    locked: Arc<LockedKeys>,
}

impl KeyLocks {
    pub(crate) fn is_in_use(&self) -> bool {
        self.is_in_use.load(Ordering::Relaxed)
    }

    /// Waits until no key of `pipeline` is locked.
    pub(crate) async fn wait(&self, pipeline: &Pipeline) {
        self.wait_for_earlier(pipeline, None).await;
    }

    /// Locks the keys of `pipeline`.
    pub(crate) async fn lock(&self, pipeline: &Pipeline) -> KeyLockGuard<'_> {
        let keys = pipeline.named_keys().cloned().collect();
        let locked = Arc::new(LockedKeys { table: pipeline.table, keys });
        self.update(|queue| queue.push(Arc::clone(&locked)));
        let guard = KeyLockGuard { locks: self, locked };
        self.wait_for_earlier(pipeline, Some(&guard.locked)).await;
        guard
    }

    async fn wait_for_earlier(&self, pipeline: &Pipeline, own: Option<&Arc<LockedKeys>>) {
        let deadline = Instant::now() + KEY_LOCK_WAIT;
        loop {
            let released = self.released.notified();
            let queue = self.queue.lock().clone();
            let is_locked = queue
                .into_iter()
                .take_while(|locked| own.is_none_or(|own| !Arc::ptr_eq(own, locked)))
                .filter(|locked| locked.table == pipeline.table)
                .any(|locked| pipeline.named_keys().any(|key| locked.keys.contains(key)));
            if !is_locked || timeout_at(deadline, released).await.is_err() {
                return;
            }
        }
    }

    fn update(&self, change: impl FnOnce(&mut Vec<Arc<LockedKeys>>)) {
        let mut queue = self.queue.lock();
        change(&mut queue);
        self.is_in_use.store(!queue.is_empty(), Ordering::Relaxed);
    }
}

impl Drop for KeyLockGuard<'_> {
    fn drop(&mut self) {
        self.locks.update(|queue| queue.retain(|locked| !Arc::ptr_eq(locked, &self.locked)));
        self.locks.released.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use tombolo_resp::Protocol;

    use super::*;
    use crate::unit::{Invocation, Unit};

    fn incr(database: usize, key: &str) -> Pipeline {
        let request = ["incr", key].map(|word| word.as_bytes().into());
        let unit = Unit::One(Invocation::parse(request.into()).unwrap());
        Pipeline::new(database, Protocol::Resp2, vec![unit])
    }

    #[tokio::test(start_paused = true)]
    async fn only_writers_of_a_locked_key_wait_and_not_for_ever() {
        let locks = KeyLocks::default();
        let writer = incr(0, "a");
        let began = Instant::now();
        let guard = locks.lock(&writer).await;
        locks.wait(&incr(0, "b")).await;
        locks.wait(&incr(1, "a")).await;
        assert_eq!(began.elapsed(), Duration::ZERO);
        locks.wait(&writer).await;
        assert_eq!(began.elapsed(), KEY_LOCK_WAIT);
        tokio::join!(locks.wait(&writer), async { drop(guard) });
        assert_eq!(began.elapsed(), KEY_LOCK_WAIT);
        assert!(!locks.is_in_use());
    }
}

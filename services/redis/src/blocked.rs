//! One task watches the keys that blocked clients wait for. It wakes as many as a key has elements, the earliest first.
//!
//! It looks at the keys after each commit, so a push from any region or protocol, a repair and a rollback all count.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use tombolo_actors::host::reads::read_view;
use tombolo_api::mount::Resource;
use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_replication::{ItemKey, Key};
use tombolo_storage::{StorageError, View};

use crate::{Server, lock};

/// The most keys that blocked clients wait for. A key counts once for each client.
const BLOCKED_KEYS_MAX: usize = 100_000;

/// With more keys than this, the task rests four times as long as it has worked.
const UNPACED_KEYS: usize = 64;

/// A table's name and a key.
type Place = (&'static str, Key);

#[derive(Debug, Default)]
pub(crate) struct Blocked {
    queues: Mutex<Queues>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Queues {
    by_key: HashMap<Place, Vec<(Kind, Arc<Notify>)>>,
    entries: usize,
}

/// A client's places in the queues, until it is dropped.
pub(crate) struct Waiter<'a> {
    blocked: &'a Blocked,
    places: Vec<Place>,
    pub(crate) ready: Arc<Notify>,
}

impl Blocked {
    /// Returns `None` at the limit.
    pub(crate) fn enter(&self, places: Vec<Place>, kind: Kind) -> Option<Waiter<'_>> {
        let places: Vec<_> = places.into_iter().collect::<HashSet<_>>().into_iter().collect();
        let mut queues = lock(&self.queues);
        let ready = Arc::new(Notify::new());
        queues.entries =
            Some(queues.entries + places.len()).filter(|it| *it <= BLOCKED_KEYS_MAX)?;
        for place in &places {
            queues.by_key.entry(place.clone()).or_default().push((kind, Arc::clone(&ready)));
        }
        self.changed.notify_one();
        Some(Waiter { blocked: self, places, ready })
    }

    pub(crate) fn resource(&self) -> Resource {
        Resource::count(
            "redis_blocked_keys",
            "the keys that blocked Redis clients wait for",
            "Let each client wait for fewer keys, or spread the clients over more regions.",
        )
        .at(lock(&self.queues).entries, BLOCKED_KEYS_MAX)
    }

    fn wake(&self, view: &View, places: &[Place], now_ms: u64) -> Result<(), StorageError> {
        for place @ (name, key) in places {
            let Some(table) = view.catalog().by_name(name) else { continue };
            let draft =
                Draft::new(view.get(&ItemKey { table: table.id, key: key.clone() })?, now_ms);
            let queues = lock(&self.queues);
            let fitting = queues
                .by_key
                .get(place)
                .into_iter()
                .flatten()
                .filter(|it| Some(it.0) == draft.kind());
            fitting.take(draft.len()).for_each(|(_, ready)| ready.notify_one());
        }
        Ok(())
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut queues = lock(&self.blocked.queues);
        queues.entries -= self.places.len();
        for place in &self.places {
            let Some(queue) = queues.by_key.get_mut(place) else { continue };
            queue.retain(|(_, ready)| !Arc::ptr_eq(ready, &self.ready));
            if queue.is_empty() {
                queues.by_key.remove(place);
            }
        }
        // It may leave an element for the next.
        self.blocked.changed.notify_one();
    }
}

impl Server {
    /// Runs until the region stops.
    pub(crate) async fn wake_blocked(self: Arc<Self>) {
        loop {
            let places: Vec<_> = lock(&self.blocked.queues).by_key.keys().cloned().collect();
            let view = self.region.view();
            let server = Arc::clone(&self);
            let count = places.len();
            let began = Instant::now();
            let position = Arc::clone(view.vector());
            let woken = read_view(view, move |view| {
                server.blocked.wake(view, &places, server.region.expiry_ms())
            });
            if let Err(error) = woken.await {
                tracing::warn!(%error, "cannot read the keys of blocked Redis clients");
            }
            if count > UNPACED_KEYS {
                sleep(4 * began.elapsed()).await;
            }
            tokio::select! {
                () = self.blocked.changed.notified() => {}
                changed = self.region.await_changes(&position), if count > 0 => if changed.is_err() {
                    return;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocked_keys_are_limited_until_a_client_leaves() {
        let blocked = Blocked::default();
        let place = ("redis-0", Key::new("a").unwrap());
        let twice = (0..2 * BLOCKED_KEYS_MAX)
            .map(|nth| (place.0, Key::new(&(nth / 2).to_string()).unwrap()));
        let first = blocked.enter(twice.collect(), Kind::List).unwrap();
        assert!(blocked.enter(vec![place.clone()], Kind::List).is_none());
        drop(first);
        assert!(blocked.enter(vec![place], Kind::List).is_some());
        assert!(lock(&blocked.queues).by_key.is_empty());
    }
}

//! A client reads a key while another writes it. If the key were tracked only after the read, the write would go
//! unreported. If its invalidation came before the reply, the client would keep the old value.
//!
//! So a key is tracked before it is read, and its invalidation is held until the reply is on its way. As in Redis, a
//! name stands for that key in all databases.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lru::LruCache;
use tombolo_redis_executor::table_of;
use tombolo_region::memory::PoolLimit;
use tombolo_replication::access::{Grants, Principal, Scope};
use tombolo_resp::{Bytes, Reply};

use super::{DatabaseKey, TrackingMode, TrackingOptions};
use crate::error::share_refusal;

/// The memory of the tracked keys.
pub(crate) const TRACKING_BYTES_MAX: usize = 256 << 20;

/// The distinct prefixes of all connections. Every write is compared with them.
pub(super) const TRACKING_PREFIXES_MAX: usize = 1_024;

/// The keys that one write lists for all clients with prefixes together. The other clients drop all keys.
pub(super) const BROADCAST_KEYS: usize = 1 << 18;

/// The default of `tracking-table-max-keys`.
const DEFAULT_KEYS: usize = 1_000_000;

/// The memory of a tracked key beside its name, and that of each of its clients.
const KEY_BYTES: usize = 224;
const READER_BYTES: usize = 48;

#[derive(Debug)]
pub(crate) struct TrackingTable {
    trackers: BTreeMap<usize, Tracker>,
    /// The clients of each key, in the order of the keys' last reads.
    readers: LruCache<Bytes, KeyReaders>,
    prefixes: BTreeMap<Bytes, BTreeSet<usize>>,
    /// The pairs of a key and a client.
    items: usize,
    name_bytes: usize,
    /// The most keys that the table tracks. 0 means no limit.
    keys_max: usize,
    bytes_max: usize,
    invalidations: Vec<Invalidation>,
}

#[derive(Debug)]
struct KeyReaders {
    /// The one copy of the name that all trackers share.
    name: Bytes,
    clients: BTreeSet<usize>,
}

#[derive(Debug, Default)]
struct Tracker {
    options: TrackingOptions,
    principal: Option<Arc<Principal>>,
    keys: BTreeSet<Bytes>,
    /// The keys of the commands that have no reply yet.
    reading: BTreeMap<Bytes, RunningRead>,
    /// True if the invalidation of all keys waits for those replies.
    holds_all: bool,
}

#[derive(Debug)]
struct RunningRead {
    /// True if the client did not track the key before.
    is_first: bool,
    is_invalidated: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Invalidation {
    pub(super) client: usize,
    /// `None` stands for all keys.
    pub(super) keys: Option<Vec<Bytes>>,
}

/// The numbers that `INFO` shows.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct TrackingCounts {
    pub(crate) clients: usize,
    pub(crate) keys: usize,
    pub(crate) items: usize,
    pub(crate) prefixes: usize,
}

impl TrackingTable {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            trackers: BTreeMap::new(),
            readers: LruCache::unbounded(),
            prefixes: BTreeMap::new(),
            items: 0,
            name_bytes: 0,
            keys_max: DEFAULT_KEYS,
            bytes_max,
            invalidations: Vec::new(),
        }
    }

    pub(crate) fn counts(&self) -> TrackingCounts {
        TrackingCounts {
            clients: self.trackers.len(),
            keys: self.readers.len(),
            items: self.items,
            prefixes: self.prefixes.len(),
        }
    }

    pub(crate) fn keys_max(&self) -> usize {
        self.keys_max
    }

    pub(crate) fn set_keys_max(&mut self, keys_max: usize) {
        self.keys_max = keys_max;
        self.shrink();
    }

    /// Counts the prefixes that some connection of `user` tracks.
    fn prefixes_held_by(&self, user: &Principal) -> usize {
        let is_own = |client: &usize| {
            let principal = self.trackers.get(client).and_then(|it| it.principal.as_ref());
            principal.is_some_and(|principal| principal.id == user.id)
        };
        self.prefixes.values().filter(|clients| clients.iter().any(is_own)).count()
    }

    /// Adds a client, or changes its options. A user gets `percent` of the prefixes.
    pub(crate) fn enable(
        &mut self,
        client: usize,
        options: &TrackingOptions,
        principal: Option<Arc<Principal>>,
        percent: usize,
    ) -> Result<(), Reply> {
        let added = options.prefixes.iter().filter(|prefix| !self.prefixes.contains_key(*prefix));
        let added = added.count();
        let used = self.prefixes.len() + added;
        if let Some(user) = principal.as_ref().filter(|principal| added > 0 && principal.is_user())
        {
            let limit = PoolLimit::new("tracked prefixes", TRACKING_PREFIXES_MAX, percent);
            limit.check_share(used, self.prefixes_held_by(user) + added).map_err(share_refusal)?;
        }
        if used > TRACKING_PREFIXES_MAX {
            return Err(Reply::error(format!(
                "ERR all clients together would track more than {TRACKING_PREFIXES_MAX} prefixes"
            )));
        }
        self.forget_prefixes(client);
        for prefix in &options.prefixes {
            self.prefixes.entry(prefix.clone()).or_default().insert(client);
        }
        let tracker = self.trackers.entry(client).or_default();
        tracker.options = options.clone();
        tracker.principal = principal;
        Ok(())
    }

    pub(crate) fn disable(&mut self, client: usize) {
        self.forget_prefixes(client);
        for key in self.trackers.remove(&client).into_iter().flat_map(|tracker| tracker.keys) {
            self.forget(client, &key);
        }
    }

    /// Follows a new token. With other rights, the client would miss the invalidations of some keys that it has.
    pub(crate) fn set_principal(&mut self, client: usize, principal: Arc<Principal>) {
        let Some(tracker) = self.trackers.get_mut(&client) else { return };
        let has_same_grant =
            tracker.principal.as_ref().is_some_and(|old| old.grants == principal.grants);
        tracker.principal = Some(principal);
        if !has_same_grant {
            self.invalidate_client(client);
        }
    }

    /// Tracks a key that `client` is about to read, and holds its invalidation until [`Self::end_reads`].
    pub(crate) fn begin_read(&mut self, client: usize, key: &Bytes) {
        let Some(tracker) = self.trackers.get_mut(&client) else { return };
        let mut is_first = false;
        if tracker.options.mode != TrackingMode::Broadcast {
            let readers = self.readers.get_or_insert_mut(key.clone(), || {
                self.name_bytes += key.len();
                KeyReaders { name: key.clone(), clients: BTreeSet::new() }
            });
            is_first = readers.clients.insert(client);
            tracker.keys.insert(readers.name.clone());
            self.items += usize::from(is_first);
        }
        tracker
            .reading
            .entry(key.clone())
            .or_insert(RunningRead { is_first, is_invalidated: false });
        self.shrink();
    }

    /// Releases the held invalidations. Unless the commands `have_read`, as a script may not, their keys do not count.
    pub(crate) fn end_reads(&mut self, client: usize, have_read: bool) {
        let Some(tracker) = self.trackers.get_mut(&client) else { return };
        let reading = core::mem::take(&mut tracker.reading);
        if core::mem::take(&mut tracker.holds_all) {
            return self.invalidate_client(client);
        }
        for (key, read) in reading {
            if read.is_first && !have_read {
                self.forget(client, &key);
            } else if read.is_invalidated {
                self.send(client, vec![key]);
            }
        }
    }

    /// Invalidates written or expired keys. An `author` gets no invalidation, and goes on tracking them.
    pub(crate) fn invalidate(&mut self, keys: &[DatabaseKey], author: Option<usize>) {
        for changed in keys {
            let Some(readers) = self.readers.peek(&changed.key) else { continue };
            let clients = readers.clients.iter().copied();
            let told: Vec<_> =
                clients.filter(|client| self.tells(*client, changed, author)).collect();
            for client in told {
                self.forget(client, &changed.key);
                self.send(client, vec![changed.key.clone()]);
            }
        }
        self.broadcast(keys, author);
    }

    fn broadcast(&mut self, keys: &[DatabaseKey], author: Option<usize>) {
        let mut broadcasts = Vec::new();
        let mut room = BROADCAST_KEYS;
        let mut unlisted = BTreeSet::new();
        for (prefix, clients) in &self.prefixes {
            let matching: Vec<_> =
                keys.iter().filter(|changed| changed.key.starts_with(prefix)).collect();
            if matching.is_empty() {
                continue;
            }
            for &client in clients {
                if matching.len() > room {
                    unlisted.insert(client);
                    continue;
                }
                room -= matching.len();
                let told = matching.iter().filter(|changed| self.tells(client, changed, author));
                broadcasts.push((client, told.map(|changed| changed.key.clone()).collect()));
            }
        }
        for (client, keys) in broadcasts {
            self.send(client, keys);
        }
        for client in unlisted {
            self.invalidate_client(client);
        }
    }

    pub(crate) fn invalidate_all(&mut self) {
        self.invalidate_granted(|_| true);
    }

    /// Invalidates all keys of the clients that may read one that `flusher` may write in `databases`.
    pub(crate) fn invalidate_flushed(&mut self, databases: &[usize], flusher: &Grants) {
        if databases.is_empty() {
            return;
        }
        let tables = databases.iter().map(|database| table_of(*database));
        let emptied: Vec<_> =
            tables.map(|table| (table, flusher.prefixes(Scope::Write, table))).collect();
        self.invalidate_granted(|grants| {
            emptied.iter().any(|(table, keys)| grants.prefixes(Scope::Read, table).overlaps(keys))
        });
    }

    fn invalidate_granted(&mut self, is_affected: impl Fn(&Grants) -> bool) {
        let mut affected = Vec::new();
        for (client, tracker) in &mut self.trackers {
            if tracker.principal.as_ref().is_none_or(|principal| is_affected(&principal.grants)) {
                affected.push((*client, core::mem::take(&mut tracker.keys)));
            }
        }
        for (client, keys) in affected {
            for key in keys {
                self.forget(client, &key);
            }
            self.invalidate_client(client);
        }
    }

    /// Tells one client to drop all its keys.
    pub(crate) fn invalidate_client(&mut self, client: usize) {
        let Some(tracker) = self.trackers.get_mut(&client) else { return };
        if tracker.reading.is_empty() {
            self.invalidations.push(Invalidation { client, keys: None });
        } else {
            tracker.holds_all = true;
        }
    }

    pub(super) fn take_invalidations(&mut self) -> Vec<Invalidation> {
        core::mem::take(&mut self.invalidations)
    }

    /// Returns the connection that gets a client's invalidations, and the client's own principal.
    pub(super) fn target_of(&self, client: usize) -> Option<(usize, Option<&Principal>)> {
        let tracker = self.trackers.get(&client)?;
        Some((tracker.options.redirect.unwrap_or(client), tracker.principal.as_deref()))
    }

    fn tells(&self, client: usize, key: &DatabaseKey, author: Option<usize>) -> bool {
        let tracker = self.trackers.get(&client).filter(|_| author != Some(client));
        tracker.is_some_and(|tracker| key.is_granted_to(tracker.principal.as_deref()))
    }

    fn send(&mut self, client: usize, mut keys: Vec<Bytes>) {
        let Some(tracker) = self.trackers.get_mut(&client) else { return };
        keys.retain(|key| {
            let Some(read) = tracker.reading.get_mut(key) else { return true };
            read.is_invalidated = true;
            false
        });
        if !keys.is_empty() {
            self.invalidations.push(Invalidation { client, keys: Some(keys) });
        }
    }

    fn forget(&mut self, client: usize, key: &Bytes) {
        if let Some(tracker) = self.trackers.get_mut(&client) {
            tracker.keys.remove(key);
        }
        let Some(readers) = self.readers.peek_mut(key) else { return };
        self.items -= usize::from(readers.clients.remove(&client));
        if readers.clients.is_empty() {
            self.readers.pop(key);
            self.name_bytes -= key.len();
        }
    }

    fn forget_prefixes(&mut self, client: usize) {
        self.prefixes.retain(|_, clients| {
            clients.remove(&client);
            !clients.is_empty()
        });
    }

    fn is_overfull(&self) -> bool {
        let keys = self.readers.len();
        let bytes = keys * KEY_BYTES + self.name_bytes + self.items * READER_BYTES;
        bytes > self.bytes_max || (self.keys_max > 0 && keys > self.keys_max)
    }

    /// Invalidates the keys that were read longest ago, until the rest fit.
    fn shrink(&mut self) {
        while self.is_overfull()
            && let Some((key, readers)) = self.readers.peek_lru()
        {
            let key = key.clone();
            for client in readers.clients.clone() {
                self.forget(client, &key);
                self.send(client, vec![key.clone()]);
            }
        }
    }
}

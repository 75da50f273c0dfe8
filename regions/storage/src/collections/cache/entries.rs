//! The cache must stay within its size, yet an item that is larger must not be loaded for each request.
//!
//! The least recently used item goes first, unless it is in use. One item counts as seven eighths of the cache at
//! most, so small ones find room beside it. The memory budget is charged for any excess. Nothing is freed here,
//! because the caller holds the lock.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::RandomState;
use std::sync::Arc;

use blake3::Hash;
use lru::LruCache;
use tombolo_datatypes::ItemState;
use tombolo_memory::Reservation;

use super::entry::{CacheEntry, CachedState};
use super::{CollectionUse, Decoded, RowRead};
use crate::collections::Retention;
use crate::collections::directory::PageDirectory;
use crate::keys::item_bytes::ItemBytes;

pub(super) struct CacheEntries {
    entries: LruCache<ItemBytes, CacheEntry, RandomState>,
    pub(super) usage: CollectionUse,
    /// The sum of the entries' sizes, each up to `item_bytes_max`.
    pub(super) counted_bytes: usize,
    item_bytes_max: usize,
    pinned_entries: usize,
    excess: Reservation,
    open_snapshots: BTreeSet<u64>,
    next_snapshot: u64,
    /// The keys of the entries that may keep a state only for an open snapshot.
    replaced: BTreeSet<ItemBytes>,
    /// The counted memory of each running load.
    loads: BTreeMap<ItemBytes, usize>,
    dropped: Vec<CachedState>,
}

impl CacheEntries {
    pub(super) fn new(bytes_max: usize, excess: Reservation) -> Self {
        Self {
            // Clients choose the keys, so seed the hash randomly.
            entries: LruCache::unbounded_with_hasher(RandomState::new()),
            usage: CollectionUse { bytes_max, ..CollectionUse::default() },
            counted_bytes: 0,
            item_bytes_max: (bytes_max - bytes_max / 8).max(1),
            pinned_entries: 0,
            excess,
            open_snapshots: BTreeSet::new(),
            next_snapshot: 0,
            replaced: BTreeSet::new(),
            loads: BTreeMap::new(),
            dropped: Vec::new(),
        }
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.entries.contains(key)
    }

    pub(super) fn is_pinned(&self, key: &[u8]) -> bool {
        self.entries.peek(key).is_some_and(CacheEntry::is_pinned)
    }

    pub(super) fn matched(&mut self, key: &[u8], snapshot: u64) -> Option<Arc<ItemState>> {
        self.entries.get(key)?.matched(snapshot)
    }

    pub(super) fn get(&mut self, read: RowRead<'_>, fingerprint: Hash) -> Option<Arc<ItemState>> {
        let entry = match read.retention {
            Retention::Recent => self.entries.get_mut(read.key),
            Retention::Scanned => self.entries.peek_mut(read.key),
        };
        let cached = entry?.find(fingerprint)?;
        cached.set_matched(read.snapshot);
        Some(Arc::clone(&cached.decoded.state))
    }

    pub(super) fn take_directory(
        &mut self,
        key: &[u8],
        fingerprint: Hash,
    ) -> Option<(Arc<ItemState>, PageDirectory)> {
        let decoded = &mut self.entries.peek_mut(key)?.find(fingerprint)?.decoded;
        let directory = decoded.directory.take()?;
        Some((Arc::clone(&decoded.state), directory))
    }

    pub(super) fn insert(&mut self, read: RowRead<'_>, fingerprint: Hash, decoded: Decoded) {
        let snapshot = read.snapshot.unwrap_or(self.next_snapshot);
        let mut added = CachedState::new(fingerprint, decoded);
        added.set_matched(read.snapshot);
        self.update(read.key, |entry| entry.add(added, snapshot));
        self.entries.promote(read.key);
    }

    /// Makes an item the next to be evicted, unless other snapshots have other states of it.
    pub(super) fn demote(&mut self, key: &[u8]) {
        if !self.replaced.contains(key) {
            self.entries.demote(key);
        }
    }

    /// Drops the states of an item once the open snapshots have closed.
    pub(super) fn remove(&mut self, key: &[u8]) {
        let snapshot = self.next_snapshot;
        self.update(key, |entry| entry.replace_from(snapshot, 0));
    }

    pub(super) fn remove_all(&mut self, prefix: &[u8]) {
        let keys = self.entries.iter().map(|(key, _)| key).filter(|key| key.starts_with(prefix));
        for key in keys.cloned().collect::<Vec<_>>() {
            self.remove(&key);
        }
    }

    pub(super) fn open_snapshot(&mut self) -> u64 {
        let number = self.next_snapshot;
        self.next_snapshot += 1;
        self.open_snapshots.insert(number);
        number
    }

    pub(super) fn close_snapshot(&mut self, number: u64) {
        self.open_snapshots.remove(&number);
        for key in core::mem::take(&mut self.replaced) {
            self.update(&key, |_| {});
        }
    }

    /// Returns false if the load must wait: for one of the same item, or for others that may fill the cache.
    pub(super) fn begin_load(&mut self, key: &[u8], bytes: usize) -> bool {
        let bytes = bytes.min(self.item_bytes_max);
        let has_room = self.loads.is_empty()
            || self.loads.values().sum::<usize>() + bytes <= self.usage.bytes_max;
        if !has_room || self.loads.contains_key(key) {
            return false;
        }
        self.loads.insert(key.into(), bytes);
        self.usage.loads += 1;
        true
    }

    pub(super) fn end_load(&mut self, key: &[u8]) {
        self.loads.remove(key);
    }

    /// Changes an entry, and the totals with it. A missing entry is empty, and an empty one is removed.
    pub(super) fn update(&mut self, key: &[u8], change: impl FnOnce(&mut CacheEntry)) {
        let mut entry = self.entries.peek_mut(key).map(core::mem::take).unwrap_or_default();
        self.count(&entry, |total, part| *total -= part);
        change(&mut entry);
        self.dropped.extend(entry.prune(&self.open_snapshots));
        self.count(&entry, |total, part| *total += part);
        if entry.has_replaced_states() {
            self.replaced.insert(key.into());
        }
        if entry.states.is_empty() && !entry.is_pinned() {
            self.entries.pop(key);
        } else if let Some(place) = self.entries.peek_mut(key) {
            *place = entry;
        } else {
            self.entries.put(key.into(), entry);
        }
    }

    /// Evicts items until the rest fit, but never the last one. Returns all states that the caller must free.
    pub(super) fn evict(&mut self) -> Vec<CachedState> {
        for _ in 0..self.entries.len() {
            let fits = self.counted_bytes <= self.usage.bytes_max;
            if fits || self.entries.len() <= self.pinned_entries.max(1) {
                break;
            }
            let Some((key, entry)) = self.entries.pop_lru() else { break };
            if entry.is_in_use() {
                self.entries.put(key, entry);
            } else {
                self.discard(entry);
            }
        }
        let excess_bytes = self.usage.bytes.saturating_sub(self.usage.bytes_max);
        if excess_bytes != self.excess.bytes() {
            self.excess.set(excess_bytes);
        }
        core::mem::take(&mut self.dropped)
    }

    /// Evicts the least recently used idle item, unless only `kept` items are left. Returns as [`Self::evict`] does.
    pub(super) fn evict_oldest(&mut self, kept: usize) -> Option<Vec<CachedState>> {
        if self.entries.len() <= kept.max(self.pinned_entries) {
            return None;
        }
        let (key, _) = self.entries.iter().rev().find(|(_, entry)| !entry.is_in_use())?;
        let entry = self.entries.pop(&key.clone())?;
        self.discard(entry);
        Some(self.evict())
    }

    /// Evicts all items that are neither in use nor in `evicted`, and adds them to it.
    pub(super) fn evict_idle(&mut self, evicted: &mut BTreeSet<Vec<u8>>) {
        let idle = self
            .entries
            .iter()
            .filter(|(key, entry)| !entry.is_in_use() && !evicted.contains(&key[..]));
        for key in idle.map(|(key, _)| key.to_vec()).collect::<Vec<_>>() {
            if let Some(entry) = self.entries.pop(&key[..]) {
                self.discard(entry);
            }
            evicted.insert(key);
        }
    }

    fn discard(&mut self, entry: CacheEntry) {
        self.count(&entry, |total, part| *total -= part);
        self.usage.evictions += 1;
        self.dropped.extend(entry.states);
    }

    /// Passes `apply` each total, with the part of `entry` in it.
    fn count(&mut self, entry: &CacheEntry, apply: fn(&mut usize, usize)) {
        let bytes = entry.bytes();
        apply(&mut self.usage.bytes, bytes);
        apply(&mut self.counted_bytes, bytes.min(self.item_bytes_max));
        if entry.is_pinned() {
            apply(&mut self.usage.pinned_bytes, bytes);
            apply(&mut self.pinned_entries, 1);
        }
    }
}

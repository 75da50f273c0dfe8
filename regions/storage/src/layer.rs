//! A layer holds item versions that are newer than the state database, by key and commit.
//!
//! Each version carries the commit number of the group that wrote it. A reader at commit *c* sees each item's
//! newest version at or before *c*. Staged and visible versions therefore share one structure, and a view
//! needs only a number, not a copy.
//!
//! The versions of a large item share most of their memory. The layer counts the rest of each version, and the
//! overlay adds what the layer's writes have changed in the shared part.

mod hints;
mod items;
mod requests;
mod shared_set;
mod signs;
pub(crate) mod versions;

use core::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::{Mutex, MutexGuard};
use tombolo_datatypes::{Footprint, ItemState};

use tombolo_replication::ItemKey;
use tombolo_replication::idempotency::{LedgerLimits, LedgerRecord, LedgerUse};
use tombolo_replication::index::{Direction, IndexId};
use tombolo_replication::tentative::VoidWrite;

pub(crate) use self::hints::Hint;
use self::items::Items;
use self::requests::{RecentRecord, RecentRequests};
use self::shared_set::SharedSet;
use self::signs::LayerSigns;
use self::versions::Versions;
use crate::keys::byte_range::ByteRange;
use crate::keys::filter::{Filter, KeyHash};

/// A multi-version map of items, with one writer and any number of readers.
#[derive(Debug, Default)]
pub(crate) struct Layer {
    items: Items,
    /// The keys of `items`.
    filter: Filter,
    /// The keys of items that were contested in any version, even if they no longer are.
    contested: SharedSet<Box<[u8]>>,
    /// The items that were large enough in any version to be listed among the largest.
    listed: SharedSet<ItemKey>,
    /// The index entries of the items.
    hints: SharedSet<Hint>,
    /// The indexes that lack entries until this layer is materialized.
    unbuilt: SharedSet<IndexId>,
    /// The inverted earliest deadline of any version, so that the default stands for none.
    inverted_deadline: AtomicU64,
    requests: Mutex<RecentRequests>,
    signs: Mutex<LayerSigns>,
    /// The void writes and their commits.
    void: Mutex<Vec<(u64, VoidWrite)>>,
    bytes: AtomicUsize,
}

/// The memory overhead of a key: its node and its version list.
const KEY_BYTES: usize = 128;

/// The memory overhead of a version: links, state, replicas and dots.
const VERSION_BYTES: usize = 320;

/// The capacity of the largest filter.
const FILTER_KEYS: usize = 1 << 21;

impl Layer {
    /// Creates a layer that is sealed at about `bytes`.
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        let keys = FILTER_KEYS.min(bytes / VERSION_BYTES);
        Self { filter: Filter::with_capacity(keys), ..Self::default() }
    }

    /// Adds an item's state at `commit`. Returns its versions, so that [`Self::update`] needs no search.
    pub(crate) fn insert(
        &self,
        key: &[u8],
        commit: u64,
        state: Arc<ItemState>,
        oldest_read: u64,
    ) -> Arc<Versions> {
        let weight = StateWeight::of(&state);
        let mut is_new = false;
        let versions = self.items.get_or_insert(key, || {
            is_new = true;
            Versions::new(commit, Arc::clone(&state))
        });
        if is_new {
            self.note(key, &state);
            self.filter.insert(KeyHash::of(key));
            self.add_weight(KEY_BYTES + key.len() + weight.unshared());
        } else {
            self.update(key, &versions, commit, (state, weight), oldest_read);
        }
        versions
    }

    /// Adds a state to versions from [`Self::insert`], and drops those invisible at `oldest_read` and later.
    pub(crate) fn update(
        &self,
        key: &[u8],
        versions: &Versions,
        commit: u64,
        (state, weight): (Arc<ItemState>, StateWeight),
        oldest_read: u64,
    ) {
        self.note(key, &state);
        self.add_weight(weight.unshared());
        versions.push(commit, state, oldest_read, |dropped| {
            self.remove_weight(StateWeight::of(dropped).unshared());
        });
    }

    /// Drops the versions that are invisible at `oldest_read` and later. `items` must belong to this layer.
    pub(crate) fn prune(&self, items: &[Arc<Versions>], oldest_read: u64) {
        let mut dropped = 0;
        for item in items {
            item.prune(oldest_read, |state| dropped += StateWeight::of(state).unshared());
        }
        self.remove_weight(dropped);
    }

    /// Records the deadline of `state`, and whether it is contested.
    fn note(&self, key: &[u8], state: &ItemState) {
        if let Some(deadline_ms) = state.collectable_at() {
            self.inverted_deadline.fetch_max(!deadline_ms, Ordering::Relaxed);
        }
        if state.is_contested() && self.contested.insert(key.into()) {
            self.add_weight(KEY_BYTES + key.len());
        }
    }

    pub(crate) fn add_listed(&self, item: &ItemKey) {
        self.listed.insert(item.clone());
    }

    pub(crate) fn listed_items(&self) -> Vec<ItemKey> {
        self.listed.to_vec()
    }

    pub(crate) fn add_request(&self, commit: u64, record: LedgerRecord, limits: LedgerLimits) {
        self.add_weight(LedgerUse::of(&record).bytes);
        let life_ms = record.life_ms(limits);
        self.requests().add(RecentRecord { commit, record: Arc::new(record), life_ms });
    }

    pub(crate) fn requests(&self) -> MutexGuard<'_, RecentRequests> {
        self.requests.lock()
    }

    pub(crate) fn add_void(&self, commit: u64, void: VoidWrite) {
        self.add_weight(VERSION_BYTES + void.write.delta.bytes());
        self.void.lock().push((commit, void));
    }

    /// Returns the void writes that are visible at `commit`.
    pub(crate) fn void_writes(&self, commit: u64) -> Vec<VoidWrite> {
        let void = self.void.lock();
        void.iter().filter(|(added, _)| *added <= commit).map(|(_, void)| void.clone()).collect()
    }

    /// Iterates in order over the keys of items that were ever contested, starting at `from`.
    pub(crate) fn contested(
        self: Arc<Self>,
        from: Bound<Box<[u8]>>,
    ) -> impl Iterator<Item = Box<[u8]>> {
        let mut last = from;
        core::iter::from_fn(move || {
            let key =
                self.contested.first((last.as_ref(), Bound::Unbounded), Direction::Ascending)?;
            last = Bound::Excluded(key.clone());
            Some(key)
        })
    }

    /// Returns an item's newest state at or before `commit`.
    pub(crate) fn get(&self, key: &[u8], commit: u64) -> Option<Arc<ItemState>> {
        self.items.get(key, commit)
    }

    /// Returns an item's newest state at or before `commit` in `layers`, which begin with the newest.
    pub(crate) fn find<'a>(
        layers: impl Iterator<Item = &'a Arc<Self>>,
        key: &[u8],
        commit: u64,
    ) -> Option<Arc<ItemState>> {
        let hash = KeyHash::of(key);
        layers.filter(|layer| layer.may_contain(hash)).find_map(|layer| layer.get(key, commit))
    }

    pub(crate) fn may_contain(&self, hash: KeyHash) -> bool {
        self.filter.may_contain(hash)
    }

    /// Returns the range from the first key up to the last.
    pub(crate) fn span(&self) -> Option<ByteRange> {
        self.items.span()
    }

    pub(crate) fn item_count(&self) -> usize {
        self.items.len()
    }

    pub(crate) fn add_weight(&self, bytes: usize) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    fn remove_weight(&self, bytes: usize) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Returns the earliest deadline that any version has had.
    pub(crate) fn earliest_deadline(&self) -> Option<u64> {
        Some(!self.inverted_deadline.load(Ordering::Relaxed)).filter(|it| *it < u64::MAX)
    }

    /// Returns the approximate memory use plus the size of changes without items. Zero means an empty layer.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Iterates over the items within `range` as of `commit`.
    pub(crate) fn iter(
        &self,
        range: &ByteRange,
        commit: u64,
    ) -> impl Iterator<Item = (Box<[u8]>, Arc<ItemState>)> + use<'_> {
        self.items.range(range.clone()).filter_map(move |(key, it)| Some((key, it.at(commit)?)))
    }

    /// Iterates over the items within `range` that were staged after `commit`.
    pub(crate) fn iter_after(
        &self,
        range: &ByteRange,
        commit: u64,
    ) -> impl Iterator<Item = (Box<[u8]>, Arc<ItemState>)> + use<'_> {
        self.items.range(range.clone()).filter_map(move |(key, it)| Some((key, it.after(commit)?)))
    }
}

/// Returns the approximate memory of a state.
pub(crate) fn weight(state: &ItemState) -> usize {
    StateWeight::of(state).total()
}

/// The approximate memory of a state in a layer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StateWeight {
    pub(crate) footprint: Footprint,
    undo_bytes: usize,
}

impl StateWeight {
    pub(crate) fn of(state: &ItemState) -> Self {
        let undo_bytes = state.undo_log().map_or(0, |undo| {
            Self::of(&undo.base).unshared()
                + undo.writes.iter().map(|it| KEY_BYTES + it.delta.bytes()).sum::<usize>()
        });
        Self { footprint: state.footprint(), undo_bytes }
    }

    pub(crate) fn total(self) -> usize {
        VERSION_BYTES + self.footprint.bytes + self.undo_bytes
    }

    /// Returns the part that the state does not share with its earlier versions.
    fn unshared(self) -> usize {
        self.total() - self.footprint.shared_bytes
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::{DataType, Delta, JsonText, RegisterDelta};

    use super::*;
    use crate::KeyRange;

    fn state() -> Arc<ItemState> {
        Arc::new(ItemState::new(DataType::Register))
    }

    fn contested() -> Arc<ItemState> {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let mut state = ItemState::new(DataType::Register);
        for seq in [1, 2] {
            let write = Some(JsonText::from(1)).into();
            let delta = Delta::new(vec![], RegisterDelta(Some(write)).into());
            state.apply(Dot::new(replica, seq), HybridTimestamp::ZERO, &delta);
        }
        Arc::new(state)
    }

    #[test]
    fn contested_items_are_listed_once_in_key_order() {
        let layer = Arc::new(Layer::default());
        layer.insert(b"c", 1, contested(), 0);
        layer.insert(b"a", 2, contested(), 0);
        layer.insert(b"b", 3, state(), 0);
        layer.insert(b"a", 4, contested(), 0);
        layer.insert(b"c", 5, state(), 0);
        let keys = |from| Arc::clone(&layer).contested(from).collect::<Vec<_>>();
        assert_eq!(keys(Bound::Unbounded), [b"a"[..].into(), b"c"[..].into()]);
        assert_eq!(keys(Bound::Excluded(b"a"[..].into())), [b"c"[..].into()]);
        assert_eq!(keys(Bound::Included(b"b"[..].into())), [b"c"[..].into()]);
    }

    #[test]
    fn a_reader_sees_the_newest_state_not_after_its_commit() {
        let layer = Layer::default();
        let old = state();
        let new = state();
        layer.insert(b"k", 3, old.clone(), 0);
        layer.insert(b"k", 5, new.clone(), 0);
        assert!(layer.get(b"k", 2).is_none());
        assert!(Arc::ptr_eq(&layer.get(b"k", 4).unwrap(), &old));
        assert!(Arc::ptr_eq(&layer.get(b"k", 9).unwrap(), &new));
        assert!(layer.get(b"j", 9).is_none() && layer.get(b"kk", 9).is_none());
    }

    #[test]
    fn iterating_gives_each_item_once_in_key_order_as_it_was() {
        let layer = Arc::new(Layer::default());
        for (key, commit) in [("b", 1), ("a", 2), ("b", 3), ("c", 9), ("ab", 4)] {
            layer.insert(key.as_bytes(), commit, state(), 0);
        }
        let keys = |range: KeyRange, commit| -> Vec<String> {
            let items = layer.iter(&range.bytes(), commit);
            items.map(|(key, _)| String::from_utf8_lossy(&key).into_owned()).collect()
        };
        assert_eq!(keys(KeyRange::all(), 4), ["a", "ab", "b"]);
        assert_eq!(keys(KeyRange::all(), 1), ["b"]);
        assert_eq!(keys(KeyRange::all().starting_at("b"), 9), ["b", "c"]);
        assert_eq!(keys(KeyRange::all().in_order(Direction::Descending), 3), ["b", "a"]);
    }

    #[test]
    fn layer_size_counts_only_readable_versions() {
        let layer = Layer::default();
        layer.insert(b"k", 1, state(), 0);
        let once = layer.bytes();
        for commit in 2..100 {
            layer.insert(b"k", commit, state(), commit - 1);
        }
        assert_eq!(layer.bytes(), once + weight(&state()));
    }
}

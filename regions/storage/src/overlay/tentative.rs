//! The overlay commits and undoes tentative writes as soon as a commit point or the catalog decides them.
//!
//! So every staged state agrees with the catalog, and readers need not know about cuts. Nothing here is
//! journaled: a replay meets the same changes and repeats it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_datatypes::{ItemState, WriteId};
use tombolo_protocol::RegionPosition;
use tombolo_replication::tentative::{CommitPoint, CommittedWrites, Fate, VoidWrite, resolve};
use tombolo_replication::{Catalog, ItemKey, Key, TableDefinition, TableId};

use super::Overlay;
use crate::collections::{CollectionCache, ItemPin};
use crate::keys::item_bytes::item_bytes;
use crate::{Fetch, StorageError};

/// The tentative writes of a table may pin this many items, or this many times the cache.
const PINNED_CACHES: usize = 2;

/// The index of the items that have tentative writes.
#[derive(Debug, Default)]
pub(super) struct TentativeItems(BTreeMap<TableId, TableIndex>);

#[derive(Debug, Default)]
struct TableIndex {
    /// Each item's earliest tentative write, and the size of its undo log.
    by_key: BTreeMap<Key, (WriteId, usize)>,
    /// The items by the epoch and the sequence of that write. Writes are decided in this order.
    by_write: BTreeSet<(u32, u64, Key)>,
    bytes: usize,
    /// The large items and their memory. Any later change may commit their writes, and must not load them.
    pins: BTreeMap<Key, (ItemPin, usize)>,
    pinned_bytes: usize,
}

impl TentativeItems {
    /// Records the new state of `item`.
    pub(super) fn update(
        &mut self,
        item: &ItemKey,
        state: &ItemState,
        cache: &Arc<CollectionCache>,
    ) {
        let place = |it: WriteId| (it.stamp.epoch().reign, it.dot.seq, item.key.clone());
        let mut pin = None;
        if let Some(index) = self.0.get_mut(&item.table)
            && let Some((earliest, bytes)) = index.by_key.remove(&item.key)
        {
            let was_listed = index.by_write.remove(&place(earliest));
            assert!(was_listed, "a tentative item is listed under its earliest write");
            index.bytes -= bytes;
            if let Some((held, bytes)) = index.pins.remove(&item.key) {
                index.pinned_bytes -= bytes;
                pin = Some(held);
            }
        }
        if let Some(earliest) = state.undo_log().and_then(|undo| undo.writes.first()) {
            let index = self.0.entry(item.table).or_default();
            let bytes = undo_bytes(state);
            index.by_key.insert(item.key.clone(), (earliest.written, bytes));
            index.by_write.insert(place(earliest.written));
            index.bytes += bytes;
            if cache.is_large(state) {
                let pin = pin.unwrap_or_else(|| cache.pin(&item_bytes(item), 0));
                index.pins.insert(item.key.clone(), (pin, state.loaded_bytes()));
                index.pinned_bytes += state.loaded_bytes();
            }
        }
    }

    pub(super) fn check_invariants(&self) {
        for index in self.0.values() {
            assert_eq!(index.by_write.len(), index.by_key.len(), "a tentative item is listed once");
            let bytes: usize = index.by_key.values().map(|(_, bytes)| bytes).sum();
            assert_eq!(index.bytes, bytes, "a table counts the bytes of its undo logs");
            let pinned_bytes: usize = index.pins.values().map(|(_, bytes)| bytes).sum();
            assert_eq!(index.pinned_bytes, pinned_bytes, "a table counts the bytes that it pins");
        }
    }

    /// Returns the items of `table` that have a write whose fate is decided.
    fn decided(&self, table: TableId, fate: impl Fn(WriteId) -> Fate) -> Vec<ItemKey> {
        let Some(index) = self.0.get(&table) else { return Vec::new() };
        let is_decided =
            |key: &&Key| index.by_key.get(*key).is_some_and(|it| fate(it.0) != Fate::Tentative);
        let keys = index.by_write.iter().map(|(_, _, key)| key).take_while(is_decided);
        keys.map(|key| ItemKey { table, key: key.clone() }).collect()
    }
}

/// Estimates what the undo log of `state` adds to it: the writes, and the part of the base that is not shared.
fn undo_bytes(state: &ItemState) -> usize {
    const WRITE_BYTES: usize = 256;
    let base = state.committed().footprint();
    let writes = state.undo_log().into_iter().flat_map(|undo| &undo.writes);
    base.bytes - base.shared_bytes
        + writes.map(|write| WRITE_BYTES + write.delta.bytes()).sum::<usize>()
}

impl Overlay {
    /// A table takes no write while its undo logs have this size, or a sixteenth of the memory bound.
    pub(super) const TENTATIVE_BYTES_MAX: usize = 256 << 20;

    /// Returns the limit of one table's undo logs in a region with this memory bound.
    pub fn tentative_limit(memory_bytes_max: Option<u64>) -> usize {
        let share = memory_bytes_max.and_then(|bound| usize::try_from(bound / 16).ok());
        share.unwrap_or(usize::MAX).min(Self::TENTATIVE_BYTES_MAX)
    }

    /// Applies the [limit](Self::tentative_limit) of this memory bound.
    #[must_use]
    pub fn with_memory_bound(mut self, memory_bytes_max: Option<u64>) -> Self {
        self.tentative_bytes_max = Self::tentative_limit(memory_bytes_max);
        self
    }

    /// Indexes the tentative writes of the state file. Call it before anything is staged.
    pub(crate) fn load_tentative(&mut self) -> Result<(), StorageError> {
        for table in self.catalog.iter().map(|table| table.id) {
            let keys = self.snapshot.tentative_keys(&table)?;
            self.missing(keys.iter().map(|key| (&table, key))).map_or(Ok(()), Fetch::run)?;
            for key in keys {
                let item = ItemKey { table, key };
                if let Some(state) = self.latest(&item)? {
                    self.tentative.update(&item, &state, self.snapshot.collections());
                }
            }
        }
        Ok(())
    }

    /// Returns true if `table` has as many tentative writes as it may have, or they pin far more than the cache.
    pub fn is_full_of_tentative(&self, table: &TableId) -> bool {
        let Some(index) = self.tentative.0.get(table) else { return false };
        let excess_bytes =
            (index.pinned_bytes / PINNED_CACHES).saturating_sub(self.options.collections_bytes_max);
        index.bytes >= self.tentative_bytes_max
            || index.pins.len() > PINNED_CACHES && excess_bytes >= self.tentative_bytes_max
    }

    /// Returns the size of the undo logs, in the table that has the most.
    pub fn tentative_bytes(&self) -> usize {
        self.tentative.0.values().map(|index| index.bytes).max().unwrap_or(0)
    }

    /// Commits the tentative writes to `table` up to `point`.
    pub fn commit_tentative(
        &mut self,
        table: &TableId,
        point: CommitPoint,
    ) -> Result<(), StorageError> {
        self.recordings.record_commit(table, point);
        let Some(table) = self.catalog.by_id(table).cloned() else { return Ok(()) };
        self.resolve_table(&table, |written| point.fate(written))
    }

    /// Commits and undoes the tentative writes that `catalog` decides.
    pub(crate) fn follow_catalog(&mut self, catalog: &Arc<Catalog>) -> Result<(), StorageError> {
        if Arc::ptr_eq(&self.catalog, catalog) {
            return Ok(());
        }
        self.recordings.record_catalog(catalog);
        self.follow_indexes(catalog)?;
        self.follow_horizon(catalog);
        self.follow_drops(catalog);
        self.follow_functions(catalog)?;
        self.catalog = Arc::clone(catalog);
        self.check_cuts();
        self.largest_item_bytes = 0;
        self.needs_collection = false;
        self.tentative.0.retain(|id, index| index.bytes > 0 && catalog.by_id(id).is_some());
        let tables: Vec<_> = self.tentative.0.keys().filter_map(|id| catalog.by_id(id)).collect();
        tables.into_iter().try_for_each(|table| self.resolve_table(table, catalog.fates(table)))
    }

    /// Returns the committed writes, including staged ones.
    pub(crate) fn committed(&self) -> &CommittedWrites {
        &self.committed
    }

    /// Adds the committed writes of the state that another node has written. Its journal does not show them all.
    pub(crate) fn join_committed(&mut self, mut committed: CommittedWrites) {
        let RegionPosition { streams, stamp_floor } = &self.position;
        committed.check_cuts(&self.catalog, &streams.vector(), stamp_floor.millis());
        self.committed.join(&self.catalog, &committed);
    }

    /// Requests a seal if a cut has just voided committed writes, so that the state tells the other nodes.
    pub(super) fn check_cuts(&mut self) {
        let RegionPosition { streams, stamp_floor } = &self.position;
        let before = self.committed.voided_after_ms;
        self.has_unchecked_cuts =
            !self.committed.check_cuts(&self.catalog, &streams.vector(), stamp_floor.millis());
        self.is_seal_requested |= self.committed.voided_after_ms != before;
    }

    fn resolve_table(
        &mut self,
        table: &TableDefinition,
        fate: impl Fn(WriteId) -> Fate,
    ) -> Result<(), StorageError> {
        for item in self.tentative.decided(table.id, &fate) {
            let Some(state) = self.latest(&item)? else { continue };
            let writes = state.undo_log().into_iter().flat_map(|undo| &undo.writes);
            let mut is_undone = false;
            for write in
                writes.filter(|it| matches!(fate(it.written), Fate::Void | Fate::Forgotten))
            {
                self.active.requests().undo(write);
                is_undone = true;
            }
            let (state, void) =
                resolve(table.shape.resolver.resolver(), &state, &fate, self.catalog.horizon());
            let state = Arc::new(state);
            if is_undone {
                self.record_transition(&item, &state)?;
                self.transitions.end_step(0);
            }
            self.stage_state(&item, state, None)?;
            for write in void {
                self.stage_void(VoidWrite { item: item.clone(), write });
            }
        }
        Ok(())
    }

    /// Keeps a void write for the list of stranded writes.
    pub(super) fn stage_void(&mut self, void: VoidWrite) {
        // No client has asked for an eviction.
        self.staged_void += u64::from(!void.write.delta.is_eviction());
        self.add_unannounced(void.item.clone());
        self.active.add_void(self.commit, void);
    }
}

//! The overlay stages groups, publishes them once they are durable, and seals layers for the materializer.
//!
//! ```text
//!  stage … stage ─ close_group ─▶ (journal: append, sync) ─▶ publish ─▶ new view
//!                                                              └─▶ sealed layer ─▶ materialize
//!                                                                    install ◀─────────┘
//! ```

mod announcements;
mod changed_items;
mod commit_group;
mod indexing;
mod load;
mod lookups;
mod pins;
mod readers;
mod recordings;
mod redis_sizes;
mod requests;
mod sealing;
mod staging;
mod tentative;
mod transfer;
mod transitions;
mod write_cache;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_protocol::{JournalFrameBuilder, RegionPosition};
use tombolo_replication::idempotency::{IdempotencyKeyHash, LedgerLimits};
use tombolo_replication::tentative::CommittedWrites;
use tombolo_replication::{Catalog, Exceptions, ItemKey, Key, TableId};

pub use self::changed_items::ChangedItems;
pub use self::commit_group::CommitGroup;
use self::indexing::StaleHints;
pub use self::load::{Load, LoadError, Loaded};
use self::lookups::FoundItems;
pub use self::lookups::{ItemLookup, Needed};
use self::pins::Pins;
use self::readers::Readers;
pub(crate) use self::recordings::Recording;
use self::recordings::Recordings;
pub use self::redis_sizes::{ResizeCause, ResizedKey};
use self::requests::LedgerClock;
use self::sealing::PendingLayer;
pub use self::sealing::RetiredLayer;
use self::tentative::TentativeItems;
pub(crate) use self::transfer::JoinRecord;
use self::transitions::TransitionRecorder;
pub use self::transitions::{
    AtomicTransitions, ChangeAnnotation, GroupTransitions, Transition, TransitionListener,
    TransitionSlot,
};
use self::write_cache::WriteCache;
use crate::collections::Retention;
use crate::journal::JournalPosition;
use crate::keys::indexes::Indexes;
use crate::keys::item_bytes::{item_bytes, stored_key, table_bytes};
use crate::layer::Layer;
use crate::layer::versions::Versions;
use crate::materializer::SealedLayer;
use crate::state::{StateCheckpoint, StateSource, Sweeps};
use crate::{Fetch, KeyRange, OverlayOptions, Prefetched, StorageError, View};

/// The single writer of the in-memory layers above the state database.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub struct Overlay {
    options: OverlayOptions,
    view: Arc<ArcSwap<View>>,
    readers: Readers,
    /// The oldest commit that any view still reads.
    oldest_read: u64,
    cache: WriteCache,
    pins: Pins,
    found: FoundItems,
    active: Arc<Layer>,
    /// The active layer's serial number, which the write cache refers to.
    active_number: u64,
    /// The journal size of the active layer's records.
    active_journaled_bytes: usize,
    /// The sealed layers, oldest first.
    pending: VecDeque<PendingLayer>,
    /// True while the materializer writes the oldest sealed layer or a slice.
    is_materializing: bool,
    /// True if the state waits for the active layer's catalog to build, drop or collect something.
    is_seal_requested: bool,
    /// True if the state has a slice of work left.
    has_work: bool,
    snapshot: Arc<dyn StateSource>,
    /// The commit of the last layer that the snapshot has taken over.
    snapshot_commit: u64,
    /// The commit of the open group.
    commit: u64,
    /// The region's position, including staged changes.
    position: RegionPosition,
    /// The quarantined changes, including staged ones.
    exceptions: Arc<Exceptions>,
    /// The combined context of joined states, kept until the region's position covers it.
    joined: VersionVector,
    closed: Arc<RegionPosition>,
    frame: JournalFrameBuilder,
    /// The items in the active layer whose versions the open group supersedes.
    replaced: Vec<Arc<Versions>>,
    /// The catalog that the staged states agree with.
    catalog: Arc<Catalog>,
    indexes: Indexes,
    stale: StaleHints,
    tentative: TentativeItems,
    committed: CommittedWrites,
    /// True while the check of a cut may wait for the end of a state transfer.
    has_unchecked_cuts: bool,
    /// The memory of the largest state that was staged under `catalog`.
    largest_item_bytes: usize,
    /// True if a state that was staged under `catalog` has asked for an early collection.
    needs_collection: bool,
    /// The number of writes that the open group voids.
    staged_void: u64,
    resized: Option<Vec<ResizedKey>>,
    /// The watched items that the open group changes.
    changed: ChangedItems,
    /// The items that have changed without a change, and are not yet announced.
    unannounced: BTreeSet<ItemKey>,
    ledger_clock: LedgerClock,
    recordings: Recordings,
    transitions: TransitionRecorder,
    tentative_bytes_max: usize,
}

impl Overlay {
    pub(crate) fn new(
        options: OverlayOptions,
        requests: LedgerLimits,
        snapshot: Arc<dyn StateSource>,
        recovered: StateCheckpoint,
        durable_end: JournalPosition,
    ) -> Self {
        let active = Arc::new(Layer::with_capacity(options.seal_bytes));
        let position = recovered.position;
        let view = View {
            commit: 1,
            layers: vec![Arc::clone(&active)],
            snapshot: Arc::clone(&snapshot),
            vector: Arc::new(position.streams.vector()),
            position: Arc::new(position.clone()),
            catalog: Arc::new(recovered.catalog),
            exceptions: recovered.exceptions,
            voided_after_ms: recovered.committed.voided_after_ms,
            journal_end: durable_end,
        };
        Self {
            options,
            closed: Arc::clone(&view.position),
            exceptions: Arc::clone(&view.exceptions),
            joined: recovered.joined,
            catalog: Arc::clone(&view.catalog),
            indexes: Indexes::of(&view.catalog),
            stale: StaleHints::default(),
            is_seal_requested: false,
            has_work: Sweeps::default().has_work(&*snapshot, &view.catalog)
                || snapshot.has_garbage(),
            tentative: TentativeItems::default(),
            committed: recovered.committed,
            has_unchecked_cuts: true,
            largest_item_bytes: 0,
            needs_collection: false,
            staged_void: 0,
            resized: None,
            changed: ChangedItems::default(),
            unannounced: BTreeSet::new(),
            ledger_clock: LedgerClock::resume(&*snapshot, requests),
            view: Arc::new(ArcSwap::from_pointee(view)),
            recordings: Recordings::default(),
            transitions: TransitionRecorder::default(),
            tentative_bytes_max: Self::TENTATIVE_BYTES_MAX,
            readers: Readers::default(),
            oldest_read: 1,
            cache: WriteCache::new(options.recent_bytes_max),
            pins: Pins::default(),
            found: FoundItems::default(),
            active,
            active_number: 1,
            active_journaled_bytes: 0,
            pending: VecDeque::new(),
            is_materializing: false,
            snapshot,
            snapshot_commit: 1,
            commit: 2,
            position,
            frame: JournalFrameBuilder::default(),
            replaced: Vec::new(),
        }
    }

    /// Returns the cell in which views are published.
    pub fn views(&self) -> Arc<ArcSwap<View>> {
        Arc::clone(&self.view)
    }

    /// Returns the region's position, including staged changes.
    pub fn position(&self) -> &RegionPosition {
        &self.position
    }

    /// Returns an item's newest state, including staged writes. The leader decides against this state.
    /// It may load the item, unless a [lookup](Self::look_up_items) has found it in memory.
    pub fn latest(&self, item: &ItemKey) -> Result<Option<Arc<ItemState>>, StorageError> {
        self.latest_with(item, &Prefetched::default())
    }

    /// Works like [`Self::latest`], but reads no row that is `prefetched`.
    pub fn latest_with(
        &self,
        item: &ItemKey,
        prefetched: &Prefetched,
    ) -> Result<Option<Arc<ItemState>>, StorageError> {
        let key = item_bytes(item);
        if let Some(state) = self.in_memory(&key) {
            return Ok(Some(state));
        }
        let found = self.find_stored(&key, prefetched)?;
        found.map(|found| self.snapshot.load(&key, found, Retention::Recent)).transpose()
    }

    /// False if no item within `range` has gained or lost a write since `view`. Staged writes count.
    ///
    /// It searches only the layers, so it is true once any later group is materialized.
    pub fn may_have_changed(
        &self,
        table: &TableId,
        range: &KeyRange,
        view: &View,
    ) -> Result<bool, StorageError> {
        if self.snapshot_commit > view.commit {
            return Ok(true);
        }
        let range = range.bytes().under(&table_bytes(table));
        let sealed = self.pending.iter().filter(|it| it.commit > view.commit).map(|it| &it.layer);
        for (key, state) in
            sealed.chain([&self.active]).flat_map(|it| it.iter_after(&range, view.commit))
        {
            // Committing a tentative write stages its item again, with the same context.
            if !view.vector.descends(state.context())
                || view
                    .find_bytes(&key)?
                    .and_then(|found| found.head())
                    .is_none_or(|head| head.context != *state.context())
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn in_memory(&self, key: &[u8]) -> Option<Arc<ItemState>> {
        self.cache.state(key).cloned().or_else(|| self.in_layers(key))
    }

    fn in_layers(&self, key: &[u8]) -> Option<Arc<ItemState>> {
        let sealed = self.pending.iter().rev().map(|it| &it.layer);
        let layers = core::iter::once(&self.active).chain(sealed);
        Layer::find(layers, key, u64::MAX)
    }

    /// Returns the fetch after which [`Self::latest`] does not wait for a database, if `items` need one.
    pub fn missing<'a>(
        &self,
        items: impl Iterator<Item = (&'a TableId, &'a Key)>,
    ) -> Option<Fetch> {
        let keys = items.map(|(table, key)| stored_key(table, key));
        Fetch::of(&self.snapshot, &mut keys.filter(|key| self.in_memory(key).is_none()))
    }

    /// Works like [`Self::missing`], and also covers [`Self::look_up`] of the idempotency `keys`.
    pub fn missing_with<'a>(
        &self,
        items: impl Iterator<Item = (&'a TableId, &'a Key)>,
        keys: impl Iterator<Item = IdempotencyKeyHash>,
    ) -> Option<Fetch> {
        Fetch::with_requests(self.missing(items), &self.snapshot, keys)
    }

    /// Returns the journal position after the last published group.
    pub(crate) fn durable_end(&self) -> JournalPosition {
        self.view.load().journal_end
    }

    /// Returns true if items reflect changes beyond the region's position. This is valid only during a state
    /// transfer.
    pub fn is_ahead(&self) -> bool {
        !self.position.streams.vector().descends(&self.joined)
    }

    /// Returns true while a layer or a slice is being written.
    pub fn is_materializing(&self) -> bool {
        self.is_materializing
    }

    /// Returns the approximate memory use of all layers.
    pub fn bytes(&self) -> usize {
        self.active.bytes() + self.pending.iter().map(|s| s.layer.bytes()).sum::<usize>()
    }

    /// Returns the memory of the largest item that was written since the catalog last changed, with its
    /// tombstones. Each collection changes the catalog, and may shrink the item.
    pub fn largest_item_bytes(&self) -> usize {
        self.largest_item_bytes
    }

    /// Returns the number of records in the open group.
    pub fn staged_records(&self) -> usize {
        self.frame.records()
    }

    /// Returns the journal size of the open group.
    pub fn staged_bytes(&self) -> usize {
        self.frame.bytes()
    }

    /// Closes the open group, or returns `None` if it is empty.
    pub fn close_group(
        &mut self,
        catalog: &Arc<Catalog>,
    ) -> Result<Option<CommitGroup>, StorageError> {
        self.forget_found();
        if self.frame.records() == 0 {
            return Ok(None);
        }
        self.follow_catalog(catalog)?;
        if self.has_unchecked_cuts {
            self.check_cuts();
        }
        let frame = core::mem::take(&mut self.frame);
        let changes = frame.changes();
        let position = Arc::new(self.position.clone());
        let before = core::mem::replace(&mut self.closed, Arc::clone(&position));
        let commit = self.commit;
        self.commit += 1;
        let payload = frame.finish()?;
        let layer = Arc::clone(&self.active);
        let replaced = core::mem::take(&mut self.replaced);
        self.seal_if_due();
        let catalog = Arc::clone(catalog);
        let exceptions = Arc::clone(&self.exceptions);
        Ok(Some(CommitGroup {
            commit,
            payload,
            resized: self.resized.as_mut().map(core::mem::take).unwrap_or_default(),
            changes,
            void_writes: core::mem::take(&mut self.staged_void),
            changed: core::mem::take(&mut self.changed),
            transitions: core::mem::take(&mut self.transitions.group),
            before,
            position,
            catalog,
            exceptions,
            layer,
            replaced,
        }))
    }

    /// Makes a durable group visible; `end` is the journal position after it. Groups must be published in
    /// closing order. Returns the result of [`Self::next_layer`].
    ///
    /// # Panics
    /// Panics if they are not. The view would show the items of an earlier group that may not be durable.
    pub fn publish(&mut self, group: &CommitGroup, end: JournalPosition) -> Option<SealedLayer> {
        assert_eq!(group.commit, self.view.load().commit + 1, "groups are published in order");
        let next = View {
            commit: group.commit,
            layers: self.layers(),
            snapshot: Arc::clone(&self.snapshot),
            vector: Arc::new(group.position.streams.vector()),
            position: Arc::clone(&group.position),
            catalog: Arc::clone(&group.catalog),
            exceptions: Arc::clone(&group.exceptions),
            voided_after_ms: self.committed.voided_after_ms,
            journal_end: end,
        };
        let replaced = self.view.swap(Arc::new(next));
        self.oldest_read = self.readers.supersede(&replaced, group.commit);
        group.layer.prune(&group.replaced, self.oldest_read);
        self.prune_hints();
        if let Some(sealed) = self.pending.iter_mut().find(|s| s.commit == group.commit) {
            sealed.after = Some(StateCheckpoint {
                position: (*group.position).clone(),
                catalog: (*group.catalog).clone(),
                exceptions: Arc::clone(&group.exceptions),
                joined: core::mem::take(&mut sealed.joined),
                committed: core::mem::take(&mut sealed.committed),
                replay_from: Some(end),
            });
        }
        self.next_layer()
    }

    /// Checks the invariants that need a scan. Only tests and simulated regions call it.
    ///
    /// # Panics
    /// Panics if one is broken.
    pub fn check_invariants(&self) {
        let published = self.view.load().commit;
        assert!(published < self.commit, "no view shows the open group");
        assert!(self.oldest_read <= published, "the layers keep the versions of the present view");
        self.cache.check_invariants();
        self.pins.check_invariants(self.active_number);
        self.tentative.check_invariants();
    }
}

#[cfg(test)]
mod tests;

//! The overlay stages groups, publishes them once they are durable, and seals layers for the materializer.
//!
//! ```text
//!  stage … stage ─ close_group ─▶ (journal: append, sync) ─▶ publish ─▶ new view
//!                                                              └─▶ sealed layer ─▶ materialize
//!                                                                    install ◀─────────┘
//! ```

mod staging;
mod tentative;
mod transfer;

use std::collections::VecDeque;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_protocol::{JournalFrameBuilder, RegionPosition};
use tombolo_replication::{Catalog, Exceptions, ItemKey};

use self::tentative::TentativeItems;
use crate::item_bytes::item_bytes;
use crate::journal::JournalPosition;
use crate::layer::Layer;
use crate::materializer::{MaterializedLayer, SealedLayer};
use crate::readers::Readers;
use crate::state::{Checkpoint, StateSnapshot};
use crate::versions::Versions;
use crate::write_cache::WriteCache;
use crate::{OverlayOptions, StorageError, View};

/// A closed group: a journal payload and the state to publish once it is durable.
#[derive(Debug)]
pub struct CommitGroup {
    commit: u64,
    /// The payload of the group's journal frame.
    pub payload: Vec<u8>,
    /// The number of changes in the group.
    pub changes: usize,
    /// The number of writes that the group voids.
    pub void_writes: u64,
    before: Arc<RegionPosition>,
    position: Arc<RegionPosition>,
    catalog: Arc<Catalog>,
    exceptions: Arc<Exceptions>,
    layer: Arc<Layer>,
    /// The items whose earlier versions in `layer` this group supersedes.
    replaced: Vec<Arc<Versions>>,
}

impl CommitGroup {
    /// Returns the region's position before this group, for the head of a segment that starts with it.
    pub fn before(&self) -> &Arc<RegionPosition> {
        &self.before
    }
}

/// A materialized layer and the last view that held it. Dropping them may free many items and take a while.
#[derive(Debug)]
pub struct RetiredLayer {
    _layer: Option<Arc<Layer>>,
    _view: Arc<View>,
}

#[derive(Debug)]
struct PendingLayer {
    layer: Arc<Layer>,
    /// The commit of the layer's last group.
    commit: u64,
    /// The combined context of the states joined by then.
    joined: VersionVector,
    /// The checkpoint after this layer. Set once its last group is durable, then taken for the materializer.
    after: Option<Checkpoint>,
}

/// The single writer of the in-memory layers above the state database.
#[derive(Debug)]
pub struct Overlay {
    options: OverlayOptions,
    view: Arc<ArcSwap<View>>,
    readers: Readers,
    /// The oldest commit that any view still reads.
    oldest_read: u64,
    cache: WriteCache,
    active: Arc<Layer>,
    /// The active layer's serial number, which the write cache refers to.
    active_number: u64,
    /// The journal size of the active layer's records.
    active_journaled_bytes: usize,
    /// The sealed layers, oldest first.
    pending: VecDeque<PendingLayer>,
    /// True while the oldest sealed layer is being materialized.
    is_materializing: bool,
    snapshot: Arc<StateSnapshot>,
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
    durable_end: JournalPosition,
    /// The catalog that the staged states agree with.
    catalog: Arc<Catalog>,
    tentative: TentativeItems,
    /// The number of writes that the open group voids.
    staged_void: u64,
}

impl Overlay {
    pub(crate) fn new(
        options: OverlayOptions,
        active: Arc<Layer>,
        snapshot: Arc<StateSnapshot>,
        recovered: Checkpoint,
        durable_end: JournalPosition,
    ) -> Self {
        let position = recovered.position;
        let view = View {
            commit: 1,
            layers: vec![Arc::clone(&active)],
            snapshot: Arc::clone(&snapshot),
            vector: Arc::new(position.streams.vector()),
            position: Arc::new(position.clone()),
            catalog: Arc::new(recovered.catalog),
            exceptions: recovered.exceptions,
        };
        Self {
            options,
            closed: Arc::clone(&view.position),
            exceptions: Arc::clone(&view.exceptions),
            joined: recovered.joined,
            catalog: Arc::clone(&view.catalog),
            tentative: TentativeItems::default(),
            staged_void: 0,
            view: Arc::new(ArcSwap::from_pointee(view)),
            readers: Readers::default(),
            oldest_read: 1,
            cache: WriteCache::new(options.recent_bytes_max),
            active,
            active_number: 1,
            active_journaled_bytes: 0,
            pending: VecDeque::new(),
            is_materializing: false,
            snapshot,
            commit: 2,
            position,
            frame: JournalFrameBuilder::default(),
            replaced: Vec::new(),
            durable_end,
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
    pub fn latest(&self, item: &ItemKey) -> Result<Option<Arc<ItemState>>, StorageError> {
        let key = item_bytes(item);
        if let Some(state) = self.cache.state(&key) {
            return Ok(Some(Arc::clone(state)));
        }
        if let Some(state) = self.active.get(&key, u64::MAX) {
            return Ok(Some(state));
        }
        let sealed = self.pending.iter().rev();
        match sealed.map(|s| &s.layer).find_map(|layer| layer.get(&key, u64::MAX)) {
            Some(state) => Ok(Some(state)),
            None => self.snapshot.get(&key),
        }
    }

    /// Returns true if items reflect changes beyond the region's position. This is valid only during a state
    /// transfer.
    pub fn is_ahead(&self) -> bool {
        !self.position.streams.vector().descends(&self.joined)
    }

    /// Returns true if the materializer is so far behind that writes should wait.
    pub fn is_full(&self) -> bool {
        self.pending.len() >= self.options.sealed_layers_max
            && (self.active.bytes() >= 2 * self.options.seal_bytes
                || self.active_journaled_bytes >= 2 * self.options.replay_bytes)
    }

    /// Returns true while a layer is being materialized.
    pub fn is_materializing(&self) -> bool {
        self.is_materializing
    }

    /// Returns the approximate memory use of all layers.
    pub fn bytes(&self) -> usize {
        self.active.bytes() + self.pending.iter().map(|s| s.layer.bytes()).sum::<usize>()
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
        if self.frame.records() == 0 {
            return Ok(None);
        }
        self.follow_catalog(catalog)?;
        let frame = core::mem::take(&mut self.frame);
        let changes = frame.changes();
        let position = Arc::new(self.position.clone());
        let before = core::mem::replace(&mut self.closed, Arc::clone(&position));
        let commit = self.commit;
        self.commit += 1;
        let payload = frame.finish()?;
        let (layer, replaced) = (Arc::clone(&self.active), core::mem::take(&mut self.replaced));
        self.seal_if_large(commit);
        let (catalog, exceptions) = (Arc::clone(catalog), Arc::clone(&self.exceptions));
        Ok(Some(CommitGroup {
            commit,
            payload,
            changes,
            void_writes: core::mem::take(&mut self.staged_void),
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
    pub fn publish(&mut self, group: &CommitGroup, end: JournalPosition) -> Option<SealedLayer> {
        let next = View {
            commit: group.commit,
            layers: self.layers(),
            snapshot: Arc::clone(&self.snapshot),
            vector: Arc::new(group.position.streams.vector()),
            position: Arc::clone(&group.position),
            catalog: Arc::clone(&group.catalog),
            exceptions: Arc::clone(&group.exceptions),
        };
        let replaced = self.view.swap(Arc::new(next));
        self.oldest_read = self.readers.supersede(&replaced, group.commit);
        group.layer.prune(&group.replaced, self.oldest_read);
        self.durable_end = end;
        if let Some(sealed) = self.pending.iter_mut().find(|s| s.commit == group.commit) {
            sealed.after = Some(Checkpoint {
                position: (*group.position).clone(),
                catalog: (*group.catalog).clone(),
                exceptions: Arc::clone(&group.exceptions),
                joined: core::mem::take(&mut sealed.joined),
                replay_from: Some(end),
            });
        }
        self.next_layer()
    }

    /// Hands out the oldest sealed layer if it is durable and no other is being materialized.
    ///
    /// Until the previous layer is installed and retired, views pin the snapshot before it. Writing the next
    /// layer would then add a third copy instead of reusing those pages.
    pub fn next_layer(&mut self) -> Option<SealedLayer> {
        if self.is_materializing {
            return None;
        }
        let oldest = self.pending.front_mut()?;
        let after = oldest.after.take()?;
        self.is_materializing = true;
        Some(SealedLayer { layer: Arc::clone(&oldest.layer), after })
    }

    /// Replaces the oldest sealed layer with the new snapshot. Drop the result off the critical path.
    pub fn install(&mut self, materialized: MaterializedLayer) -> RetiredLayer {
        self.snapshot = materialized.snapshot;
        self.is_materializing = false;
        let layer = self.pending.pop_front().map(|pending| pending.layer);
        let view = self.view.load();
        let next = View {
            commit: view.commit,
            layers: self.layers(),
            snapshot: Arc::clone(&self.snapshot),
            vector: Arc::clone(&view.vector),
            position: Arc::clone(&view.position),
            catalog: Arc::clone(&view.catalog),
            exceptions: Arc::clone(&view.exceptions),
        };
        drop(view);
        let commit = next.commit;
        let view = self.view.swap(Arc::new(next));
        self.oldest_read = self.readers.supersede(&view, commit);
        RetiredLayer { _layer: layer, _view: view }
    }

    /// Seals the active layer for a graceful stop. Returns `None` if it is empty, a group is unpublished, or
    /// an earlier layer is not installed.
    pub fn seal_active(&mut self) -> Option<SealedLayer> {
        let view = self.view.load_full();
        let in_flight = self.frame.records() > 0 || view.commit + 1 < self.commit;
        if in_flight || !self.pending.is_empty() || self.active.bytes() == 0 {
            return None;
        }
        let after = Checkpoint {
            position: (*view.position).clone(),
            catalog: (*view.catalog).clone(),
            exceptions: Arc::clone(&view.exceptions),
            joined: self.joined_ahead(),
            replay_from: Some(self.durable_end),
        };
        let (layer, joined) = (self.rotate_layer(), VersionVector::new());
        self.pending.push_back(PendingLayer {
            layer,
            commit: view.commit,
            joined,
            after: Some(after),
        });
        self.next_layer()
    }

    /// Seals only between groups, so that each layer ends exactly at a journal position.
    fn seal_if_large(&mut self, commit: u64) {
        let large = self.active.bytes() >= self.options.seal_bytes
            || self.active_journaled_bytes >= self.options.replay_bytes;
        if large && self.pending.len() < self.options.sealed_layers_max {
            let (layer, joined) = (self.rotate_layer(), self.joined_ahead());
            self.pending.push_back(PendingLayer { layer, commit, joined, after: None });
        }
    }

    /// Returns the combined context of joined states, cleared if the region's position covers it.
    fn joined_ahead(&mut self) -> VersionVector {
        if !self.is_ahead() {
            self.joined = VersionVector::new();
        }
        self.joined.clone()
    }

    /// Starts a new active layer and returns the previous one.
    fn rotate_layer(&mut self) -> Arc<Layer> {
        self.active_number += 1;
        self.active_journaled_bytes = 0;
        core::mem::take(&mut self.active)
    }

    fn layers(&self) -> Vec<Arc<Layer>> {
        let sealed = self.pending.iter().rev().map(|s| Arc::clone(&s.layer));
        core::iter::once(Arc::clone(&self.active)).chain(sealed).collect()
    }
}

#[cfg(test)]
mod tests;

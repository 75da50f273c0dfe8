//! These methods seal layers, hand them to the materializer, and install its results.
//!
//! A layer is sealed when it is large, when its pins overflow the cache, or at once if the state needs its catalog.
//! The materializer does one thing at a time: a layer, or else a slice of the state's own work.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_replication::Catalog;
use tombolo_replication::scheduler::Backlog;
use tombolo_replication::tentative::CommittedWrites;

use super::pins::ReleasedPins;
use super::{Overlay, StaleHints};
use crate::View;
use crate::layer::Layer;
use crate::materializer::{MaterializedLayer, SealedLayer};
use crate::state::StateCheckpoint;

/// A materialized layer and the last view that held it. Dropping them may free many items and take a while.
#[derive(Debug)]
pub struct RetiredLayer {
    layer: Option<Arc<Layer>>,
    view: Option<Arc<View>>,
    pins: Option<ReleasedPins>,
}

impl RetiredLayer {
    /// Drops the view and the pins. Returns true if a reader still holds the layer, and might have to free it.
    pub fn release_view(&mut self) -> bool {
        self.view = None;
        self.pins = None;
        self.layer.as_ref().is_some_and(|layer| Arc::strong_count(layer) > 1)
    }
}

#[derive(Debug)]
pub(super) struct PendingLayer {
    pub(super) layer: Arc<Layer>,
    /// The commit of the layer's last group.
    pub(super) commit: u64,
    /// The combined context of the states joined by then.
    pub(super) joined: VersionVector,
    /// The writes that were committed as of the layer's last group.
    pub(super) committed: CommittedWrites,
    /// The checkpoint after this layer. Set once its last group is durable, then taken for the materializer.
    pub(super) after: Option<StateCheckpoint>,
}

impl Overlay {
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

    /// Returns true if the materializer is idle and has a slice to write. The caller must install the result.
    pub fn begin_slice(&mut self) -> bool {
        let begins = self.has_work && !self.is_materializing;
        self.is_materializing |= begins;
        begins
    }

    /// Adopts the new snapshot, in place of the layer that it took over. Drop the result off the critical
    /// path.
    ///
    /// # Panics
    /// Panics if that layer is not the oldest sealed one, or its last group is not published.
    pub fn install(&mut self, materialized: MaterializedLayer) -> RetiredLayer {
        self.snapshot = materialized.snapshot;
        self.is_materializing = false;
        self.has_work = materialized.has_work;
        let taken = self.pending.pop_front_if(|_| materialized.has_layer);
        assert_eq!(taken.is_some(), materialized.has_layer, "a layer is installed once");
        self.snapshot_commit = taken.as_ref().map_or(self.snapshot_commit, |it| it.commit);
        let layer = taken.map(|it| it.layer);
        let pins = self.pins.release_before(self.active_number - self.pending.len() as u64);
        self.forget_found();
        // An open group seals the layer when it closes.
        if self.is_seal_requested && self.has_room() && self.frame.records() == 0 {
            self.seal_between_groups();
        }
        let view = self.view.load();
        assert!(self.snapshot_commit <= view.commit, "the state holds only published groups");
        let next = View {
            commit: view.commit,
            layers: self.layers(),
            snapshot: Arc::clone(&self.snapshot),
            vector: Arc::clone(&view.vector),
            position: Arc::clone(&view.position),
            catalog: Arc::clone(&view.catalog),
            exceptions: Arc::clone(&view.exceptions),
            voided_after_ms: self.committed.voided_after_ms,
            journal_end: view.journal_end,
        };
        drop(view);
        let commit = next.commit;
        let view = self.view.swap(Arc::new(next));
        self.oldest_read = self.readers.supersede(&view, commit);
        RetiredLayer { layer, view: Some(view), pins: Some(pins) }
    }

    /// Seals the active layer for a graceful stop. Returns `None` if it is empty, a group is unpublished, or
    /// an earlier layer is not installed.
    pub fn seal_active(&mut self) -> Option<SealedLayer> {
        let in_flight = self.frame.records() > 0 || self.view.load().commit + 1 < self.commit;
        if in_flight || !self.pending.is_empty() || self.active.bytes() == 0 {
            return None;
        }
        self.seal_between_groups();
        self.next_layer()
    }

    /// Seals the active layer if only its pins are left, now or with the open group. Returns the result of
    /// [`Self::next_layer`].
    pub fn seal_for_pins(&mut self) -> Option<SealedLayer> {
        let has_pins = !self.active_pins().is_empty();
        self.seal_early(has_pins)
    }

    /// Seals the active layer if a start would replay at least `bytes` of the journal for it.
    pub fn seal_for_replay(&mut self, bytes: usize) -> Option<SealedLayer> {
        self.seal_early(self.active_journaled_bytes >= bytes)
    }

    fn seal_early(&mut self, is_wanted: bool) -> Option<SealedLayer> {
        if is_wanted && self.pending.is_empty() {
            self.is_seal_requested = true;
            if self.frame.records() == 0 {
                self.seal_between_groups();
            }
        }
        self.next_layer()
    }

    /// Changes the size of layers and of the write cache. A layer that is too large now is sealed, unless a group is open.
    pub fn resize(&mut self, seal_bytes: usize, recent_bytes_max: usize) {
        let shrinks = seal_bytes < self.options.seal_bytes;
        self.options.seal_bytes = seal_bytes;
        self.cache.resize(recent_bytes_max);
        if shrinks && self.frame.records() == 0 {
            self.seal_if_due();
        }
    }

    /// Seals the active layer after the last closed group, which need not be published yet.
    pub(super) fn seal_between_groups(&mut self) {
        assert_eq!(self.frame.records(), 0, "a layer ends between two groups");
        let view = self.view.load_full();
        let commit = self.commit - 1;
        let joined = self.joined_ahead();
        let committed = self.committed.clone();
        let after = (view.commit == commit).then(|| StateCheckpoint {
            position: (*view.position).clone(),
            catalog: (*view.catalog).clone(),
            exceptions: Arc::clone(&view.exceptions),
            joined: joined.clone(),
            committed: committed.clone(),
            replay_from: Some(view.journal_end),
        });
        let layer = self.rotate_layer();
        self.pending.push_back(PendingLayer { layer, commit, joined, committed, after });
    }

    /// Seals only between groups, so that each layer ends exactly at a journal position.
    pub(super) fn seal_if_due(&mut self) {
        let is_due = self.is_seal_requested
            || !self.fits_cache(self.active_pins())
            || self.active.bytes() >= self.options.seal_bytes
            || self.active_journaled_bytes >= self.options.replay_bytes;
        if is_due && self.has_room() {
            self.seal_between_groups();
        }
    }

    /// Requests a seal if `catalog` has a new horizon that may drop expired items.
    pub(super) fn follow_horizon(&mut self, catalog: &Catalog) {
        if catalog.collected() != self.catalog.collected() {
            let recent = self.layers().into_iter().filter_map(|layer| layer.earliest_deadline());
            let mut earliest = recent.chain(self.snapshot.earliest_deadline());
            self.is_seal_requested |= earliest.any(|it| it <= catalog.expiry_times().expired_ms);
        }
    }

    /// Requests a seal if `catalog` has dropped a table, whose space a compaction may then return.
    pub(super) fn follow_drops(&mut self, catalog: &Catalog) {
        if self.catalog.iter().any(|table| catalog.by_id(&table.id).is_none()) {
            self.is_seal_requested |= self.snapshot.exceeds_cache();
        }
    }

    /// Returns true if the materializer is so far behind that writes should wait.
    pub fn is_full(&self) -> bool {
        self.is_overdue_by(|bytes| bytes)
    }

    /// Returns the lag of the state file behind the layers.
    pub fn backlog(&self) -> Backlog {
        if self.has_room_for_bulk() {
            Backlog::None
        } else if self.is_full() {
            Backlog::Full
        } else if self.is_overdue_by(|bytes| bytes / 2) {
            Backlog::High
        } else {
            Backlog::Low
        }
    }

    /// Returns true if the active layer cannot be sealed, and exceeds a sealing size by its `excess`.
    fn is_overdue_by(&self, excess: fn(usize) -> usize) -> bool {
        let limit = |bytes: usize| bytes.saturating_add(excess(bytes));
        !self.has_room()
            && (self.active.bytes() >= limit(self.options.seal_bytes)
                || self.active_journaled_bytes >= limit(self.options.replay_bytes))
    }

    /// Returns true if a large change may be staged. Its layer can then be sealed at once, so small writes keep room.
    ///
    /// One change may exceed the share of all layers. The next then waits until the state file has it.
    fn has_room_for_bulk(&self) -> bool {
        let share = self.options.seal_bytes.saturating_mul(self.options.sealed_layers_max + 1);
        let sealed_bytes: usize = self.pending.iter().map(|sealed| sealed.layer.bytes()).sum();
        self.has_room() && sealed_bytes < share
    }

    pub(super) fn layers(&self) -> Vec<Arc<Layer>> {
        let sealed = self.pending.iter().rev().map(|s| Arc::clone(&s.layer));
        core::iter::once(Arc::clone(&self.active)).chain(sealed).collect()
    }

    pub(super) fn has_room(&self) -> bool {
        self.pending.len() < self.options.sealed_layers_max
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
        self.active.requests().sealed_ms = self.ledger_clock.now_ms;
        self.active_number += 1;
        self.pins.begin_layer();
        // A later group prunes only the versions of its own layer.
        self.replaced.clear();
        self.active_journaled_bytes = 0;
        self.is_seal_requested = false;
        self.stale = StaleHints::default();
        core::mem::replace(
            &mut self.active,
            Arc::new(Layer::with_capacity(self.options.seal_bytes)),
        )
    }
}

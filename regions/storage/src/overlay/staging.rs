//! These methods stage changes and their item states in the open group.

use core::mem::replace;
use std::sync::Arc;

use tombolo_causality::{HybridTimestamp, ReplicaId};
use tombolo_datatypes::ItemState;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::leader::AppliedChange;
use tombolo_replication::tentative::CommitPoint;
use tombolo_replication::{Body, Catalog, Change, HashStep, ItemKey, SealedChange};

use super::Overlay;
use crate::StorageError;
use crate::keys::filter::KeyHash;
use crate::keys::item_bytes::item_bytes;
use crate::layer::StateWeight;
use crate::overlay::write_cache::CachedItem;
use crate::view::LISTED_ITEM_BYTES;

impl Overlay {
    /// Returns true if an item that was written since the catalog last changed needs an early collection.
    pub fn needs_collection(&self) -> bool {
        self.needs_collection
    }

    /// Stages a change with the result of applying it: new item states, void writes or a quarantine reason.
    /// `catalog` is the catalog after it. With the intake's `step`, the change is not hashed again.
    pub fn stage_applied(
        &mut self,
        sealed: &SealedChange,
        step: Option<HashStep>,
        applied: AppliedChange,
        catalog: &Arc<Catalog>,
    ) -> Result<(), StorageError> {
        let states = applied.states.into_iter().map(|(item, state)| (item, Arc::new(state)));
        self.stage_change(sealed, step, states)?;
        if applied.void.is_empty() {
            self.stage_record(sealed);
        }
        if !applied.signs.is_empty() {
            self.active.signs().add(self.commit, applied.signs);
        }
        applied.void.into_iter().for_each(|void| self.stage_void(void));
        if let Some(reason) = applied.quarantined {
            Arc::make_mut(&mut self.exceptions).add(sealed.change.dot, reason);
        }
        self.follow_catalog(catalog)
    }

    /// Stages a change and its resulting item states in the open group.
    pub fn stage(
        &mut self,
        sealed: &SealedChange,
        states: impl IntoIterator<Item = (ItemKey, Arc<ItemState>)>,
    ) -> Result<(), StorageError> {
        self.stage_change(sealed, None, states)?;
        self.stage_record(sealed);
        Ok(())
    }

    /// Returns the sequence number of the last change of `replica` that is staged or durable.
    pub fn staged_seq(&self, replica: &ReplicaId) -> u64 {
        self.position.streams.get(replica).seq
    }

    fn stage_record(&mut self, sealed: &SealedChange) {
        if let Some(record) = LedgerRecord::of(&sealed.change) {
            self.add_request(record);
        }
    }

    fn stage_change(
        &mut self,
        sealed: &SealedChange,
        step: Option<HashStep>,
        states: impl IntoIterator<Item = (ItemKey, Arc<ItemState>)>,
    ) -> Result<(), StorageError> {
        self.stage_dropped_name(&sealed.change)?;
        let replica = sealed.change.dot.replica;
        self.frame.add(replica, self.position.streams.get(&replica), &sealed.bytes)?;
        self.position.streams.advance_with(replica, &sealed.bytes, step);
        let floor: &mut HybridTimestamp = &mut self.position.stamp_floor;
        *floor = sealed.change.latest_time().max(*floor);
        self.active_journaled_bytes += sealed.bytes.len();
        let mut changes_items = false;
        for (item, state) in states {
            self.record_transition(&item, &state)?;
            self.recordings.record_write(&item, &sealed.change);
            self.stage_state(&item, state, Some(&sealed.change))?;
            changes_items = true;
        }
        self.transitions.end_step(sealed.change.stamp.millis());
        if !changes_items {
            // Count the change anyway: the state's position must still advance past it.
            self.active.add_weight(sealed.bytes.len());
        }
        if let (Some(tentative), Body::Items(items)) =
            (&sealed.change.tentative, &sealed.change.body)
        {
            let point =
                CommitPoint { epoch: sealed.change.stamp.epoch().reign, seq: tentative.committed };
            items.iter().try_for_each(|item| self.commit_tentative(&item.table, point))?;
        }
        Ok(())
    }

    /// Adds the shared memory of an unpinned state to the active layer, apart from what the write cache or that
    /// layer already counts.
    ///
    /// So a layer holds at most the cache's size beyond its own.
    fn count_shared(&self, key: &[u8], shared_bytes: usize) {
        if shared_bytes > 0 {
            let before = self.cache.state(key).cloned().or_else(|| self.active.get(key, u64::MAX));
            let counted = before.map_or(0, |before| before.footprint().shared_bytes);
            self.active.add_weight(shared_bytes.saturating_sub(counted));
        }
    }

    /// Stages an item's new state. A repair, a state transfer and a failover have no `change`.
    pub(super) fn stage_state(
        &mut self,
        item: &ItemKey,
        state: Arc<ItemState>,
        change: Option<&Change>,
    ) -> Result<(), StorageError> {
        let key: &[u8] = &item_bytes(item);
        let weight = StateWeight::of(&state);
        if weight.footprint.bytes >= LISTED_ITEM_BYTES {
            self.active.add_listed(item);
        }
        if weight.footprint.bytes > self.largest_item_bytes {
            self.largest_item_bytes =
                self.largest_item_bytes.max(state.limited_bytes(self.catalog.horizon()));
        }
        self.needs_collection |= state.needs_collection();
        self.changed.note(state.data_type(), item);
        self.stage_hints(key, &state);
        // A change that is not tentative commits no write.
        if change.is_none_or(|change| change.tentative.is_some()) {
            self.committed.record(&self.catalog, item.table, &state);
        }
        let is_pinned = self.may_need_pin(&state, weight.footprint) && self.needs_pin(&state);
        if is_pinned {
            self.pin(key, &state);
        }
        if self.snapshot.collections().may_contain(key) {
            self.follow_shrinking(key, &state);
        }
        // This may end the undo log's pin, so the layer's comes first.
        self.tentative.update(item, &state, self.snapshot.collections());
        if is_pinned {
            self.note_size(item, None, &state, change)?;
            self.cache.remove(key);
            self.replaced.push(self.active.insert(key, self.commit, state, self.oldest_read));
            return Ok(());
        }
        self.count_shared(key, weight.footprint.shared_bytes);
        let cached = self.replace_cached(key, &state, weight);
        let is_staged = cached.is_some();
        self.note_size(item, cached, &state, change)?;
        if !is_staged {
            self.stage_uncached(key, state, weight);
        }
        Ok(())
    }

    /// Stages `state` if the write cache has its item, and returns the earlier state.
    fn replace_cached(
        &mut self,
        key: &[u8],
        state: &Arc<ItemState>,
        weight: StateWeight,
    ) -> Option<Arc<ItemState>> {
        let cached = self.cache.get_mut(key)?;
        let version = Arc::clone(state);
        if cached.layer == self.active_number {
            self.active.update(
                key,
                &cached.versions,
                self.commit,
                (version, weight),
                self.oldest_read,
            );
            self.replaced.push(Arc::clone(&cached.versions));
        } else {
            cached.versions = self.active.insert(key, self.commit, version, self.oldest_read);
            cached.layer = self.active_number;
        }
        let earlier = replace(&mut cached.state, Arc::clone(state));
        let earlier_bytes = replace(&mut cached.bytes, weight.total());
        self.cache.adjust_size(earlier_bytes, weight.total());
        Some(earlier)
    }

    fn stage_uncached(&mut self, key: &[u8], state: Arc<ItemState>, weight: StateWeight) {
        // Among millions of items most are not written again soon, and would only displace the others.
        let is_rare = self.snapshot.exceeds_cache()
            && weight.footprint.shared_bytes == 0
            && !self.active.may_contain(KeyHash::of(key));
        let versions = self.active.insert(key, self.commit, Arc::clone(&state), self.oldest_read);
        if is_rare {
            return;
        }
        self.replaced.push(Arc::clone(&versions));
        let bytes = weight.total();
        let layer = self.active_number;
        self.cache.insert(key, CachedItem { state, bytes, versions, layer, is_used: false });
    }
}

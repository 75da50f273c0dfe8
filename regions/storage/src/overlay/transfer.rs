//! These methods stage data from a state transfer or a repair. It shares the open group with changes but
//! belongs to no stream.

use std::sync::Arc;

use tombolo_causality::HybridTimestamp;
use tombolo_datatypes::ItemState;
use tombolo_protocol::{
    RegionPosition, StreamStart, encode_catalog, encode_exceptions, encode_joined_item,
    encode_ledger_record, encode_position,
};
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::{Catalog, Exceptions, ItemKey, Streams};

use super::Overlay;
use super::recordings::Recording;
use crate::StorageError;

/// The memory from which an item is joined beside the leader, in pages.
const SLOW_JOIN_PAGES: usize = 64;

/// The encoded result of a join.
#[derive(Clone, Copy, Debug)]
pub(crate) enum JoinRecord<'a> {
    /// The whole item.
    Whole(&'a [u8]),
    /// A diff from the whole item `after` which it comes, or else from the item's latest state.
    Diff { after: Option<&'a [u8]>, diff: &'a [u8] },
}

impl Overlay {
    /// Stages the result of joining a peer's item state. Stages nothing on error.
    pub fn stage_joined(
        &mut self,
        item: &ItemKey,
        state: Arc<ItemState>,
    ) -> Result<(), StorageError> {
        let record = encode_joined_item(item, &state)?;
        self.stage_encoded(item, state, JoinRecord::Whole(&record))
    }

    /// Works like [`Self::stage_joined`], with a record from which a replay gets `state`.
    pub(crate) fn stage_encoded(
        &mut self,
        item: &ItemKey,
        state: Arc<ItemState>,
        record: JoinRecord<'_>,
    ) -> Result<(), StorageError> {
        let bytes_before = self.frame.bytes();
        match record {
            JoinRecord::Whole(whole) => self.frame.add_joined(whole)?,
            JoinRecord::Diff { after, diff } => self.frame.add_item_diff(after, diff)?,
        }
        self.active_journaled_bytes += self.frame.bytes() - bytes_before;
        self.record_transition(item, &state)?;
        self.transitions.end_step(0);
        self.joined.join(state.context());
        self.recordings.interrupt(|recorded| recorded == item);
        self.stage_state(item, state, None)
    }

    /// Returns true if a join with `state` takes too long for the leader.
    pub(crate) fn is_slow_to_join(&self, state: &ItemState) -> bool {
        let bytes = state.footprint().bytes.max(state.committed().footprint().bytes);
        bytes >= self.options.page_bytes.saturating_mul(SLOW_JOIN_PAGES)
    }

    /// Records the updates of `item` from now on. They may take as much memory as a full layer.
    pub(crate) fn record_updates(&mut self, item: &ItemKey) -> Arc<Recording> {
        self.recordings.begin(item.clone(), self.options.seal_bytes.saturating_mul(2))
    }

    /// Passes running joins the catalog after a local change. The overlay itself follows it only when the group closes,
    /// and writes may come between.
    pub fn record_catalog(&mut self, catalog: &Arc<Catalog>) {
        if !Arc::ptr_eq(&self.catalog, catalog) {
            self.recordings.record_catalog(catalog);
        }
    }

    /// Stages a catalog received from a peer. It becomes visible when the caller closes a group with it.
    pub fn stage_catalog(&mut self, catalog: &Arc<Catalog>) -> Result<(), StorageError> {
        let record = encode_catalog(catalog)?;
        self.frame.add_catalog(&record)?;
        self.count_record(&record);
        self.follow_catalog(catalog)
    }

    /// Stages an idempotency record received from a peer.
    pub fn stage_request(&mut self, request: LedgerRecord) -> Result<(), StorageError> {
        let record = encode_ledger_record(&request)?;
        self.frame.add_request(&record)?;
        self.count_record(&record);
        self.add_request(request);
        Ok(())
    }

    /// Stages the stream positions reached by a state transfer.
    pub fn stage_position(
        &mut self,
        streams: &Streams,
        stamp_floor: HybridTimestamp,
    ) -> Result<(), StorageError> {
        // The state transfer may have brought deletions that no update shows.
        self.recordings.interrupt(|_| true);
        self.transitions.group.is_incomplete = true;
        let adopted = RegionPosition { streams: streams.clone(), stamp_floor };
        let record = encode_position(&adopted)?;
        let ours = &self.position.streams;
        let before =
            streams.iter().map(|(replica, _)| StreamStart { replica, before: ours.get(&replica) });
        self.frame.add_position(before.collect::<Vec<_>>(), &record)?;
        for (replica, at) in streams.iter() {
            self.position.streams.set(replica, at);
        }
        self.position.stamp_floor = stamp_floor.max(self.position.stamp_floor);
        self.count_record(&record);
        Ok(())
    }

    /// Stages the quarantined changes of adopted streams.
    pub fn stage_exceptions(&mut self, exceptions: &Exceptions) -> Result<(), StorageError> {
        let record = encode_exceptions(exceptions)?;
        self.frame.add_exceptions(&record)?;
        let staged = Arc::make_mut(&mut self.exceptions);
        exceptions.iter().for_each(|(dot, reason)| staged.add(dot, reason));
        self.count_record(&record);
        Ok(())
    }

    /// Counts a record that changes no item: the state's position must still advance past it.
    fn count_record(&mut self, record: &[u8]) {
        self.active_journaled_bytes += record.len();
        self.active.add_weight(record.len());
    }
}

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
use crate::StorageError;

impl Overlay {
    /// Stages the result of joining a peer's item state. Stages nothing on error.
    pub fn stage_joined(
        &mut self,
        item: &ItemKey,
        state: Arc<ItemState>,
    ) -> Result<(), StorageError> {
        let record = encode_joined_item(item, &state)?;
        self.frame.add_joined(&record)?;
        self.active_journaled_bytes += record.len();
        self.joined.join(state.context());
        self.stage_state(item, state);
        Ok(())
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

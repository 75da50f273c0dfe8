//! A view lists and counts its idempotency records, and reads their index ahead of the leader.

use std::sync::Arc;

use tombolo_protocol::encode_ledger_record;
use tombolo_replication::idempotency::{IdempotencyKeyHash, LedgerRecord, LedgerUse};
use tombolo_replication::index::Direction;
use tombolo_replication::state_transfer::RecordPosition;

use super::{ListingLimits, View};
use crate::StorageError;
use crate::keys::merge::{Source, merge};
use crate::layer::Layer;
use crate::state::{ledger, record_key};

/// A page of idempotency records, and a flag that is true on the last page.
pub type RequestPage = (Vec<LedgerRecord>, bool);

impl View {
    /// Returns the amount of the idempotency records.
    pub fn ledger_use(&self) -> LedgerUse {
        let recent: LedgerUse = self.layers.iter().map(|layer| layer.requests().used()).sum();
        self.snapshot.ledger().summary().used + recent
    }

    /// Reads the state's index for `keys` on this thread, so that the leader need not.
    pub fn prefetch_requests(&self, keys: impl Iterator<Item = IdempotencyKeyHash>) {
        let keys: Vec<_> = keys.filter(|key| !self.snapshot.ledger().knows(*key)).collect();
        if !keys.is_empty() {
            // The leader repeats a failed read, and reports the error.
            ledger::prefetch(&*self.snapshot, &keys).ok();
        }
    }

    /// Returns a page of idempotency records after `after`, oldest first. An oversized first record is
    /// returned alone.
    pub fn requests(
        &self,
        after: Option<RecordPosition>,
        limits: ListingLimits,
    ) -> Result<RequestPage, StorageError> {
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut sources: Vec<Source<'_, Arc<LedgerRecord>>> = Vec::new();
        for layer in &self.layers {
            sources.push(Box::new(self.recent_requests(layer, after).map(|it| Ok(keyed(it)))));
        }
        sources.push(Box::new(self.snapshot.requests(after)?.map(|it| Ok(keyed(Arc::new(it?))))));
        for entry in merge(sources, Direction::Ascending) {
            let (_, record) = entry?;
            if record.tentative.is_some() && self.is_undone(&record) {
                continue;
            }
            bytes += encode_ledger_record(&record)?.len();
            let is_full = records.len() >= limits.items_max || bytes > limits.bytes_max;
            if is_full && !records.is_empty() {
                return Ok((records, false));
            }
            records.push(Arc::unwrap_or_clone(record));
        }
        Ok((records, true))
    }

    /// Iterates over the visible records of `layer` after `after`. It locks the layer only for each step.
    fn recent_requests<'a>(
        &'a self,
        layer: &'a Layer,
        mut after: Option<RecordPosition>,
    ) -> impl Iterator<Item = Arc<LedgerRecord>> {
        core::iter::from_fn(move || {
            let recent = layer.requests();
            let next = recent.after(after).find(|it| it.commit <= self.commit)?;
            after = Some(RecordPosition::of(&next.record));
            Some(Arc::clone(&next.record))
        })
    }

    fn is_undone(&self, record: &LedgerRecord) -> bool {
        self.layers.iter().any(|layer| layer.requests().has_undone(record))
    }
}

fn keyed(record: Arc<LedgerRecord>) -> (Box<[u8]>, Arc<LedgerRecord>) {
    (record_key(RecordPosition::of(&record)).into(), record)
}

//! A view lists all executions of idempotent requests, so that the [detector](crate::Detector) can find doubles.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_replication::idempotency::{IdempotencyKeyHash, LedgerRecord};

use super::View;
use crate::StorageError;
use crate::state::ledger;

impl View {
    /// Returns the records of `keys` whose changes are visible. It may block.
    pub(crate) fn executions(
        &self,
        keys: BTreeSet<IdempotencyKeyHash>,
    ) -> Result<BTreeMap<IdempotencyKeyHash, Vec<Arc<LedgerRecord>>>, StorageError> {
        let keys = Vec::from_iter(keys);
        let mut records = ledger::all_records_of(&*self.snapshot, &keys)?;
        for layer in &self.layers {
            for key in &keys {
                // The leader needs this lock too, so it is held for one key only.
                let recent = layer.requests();
                records.extend(recent.of_key(*key).chain(recent.displaced(*key)).cloned());
            }
        }
        let mut executions = BTreeMap::<_, Vec<_>>::new();
        for record in records {
            let is_undone = record.tentative.is_some()
                && self.layers.iter().any(|layer| layer.requests().has_undone(&record));
            let is_visible =
                self.vector.contains(&record.dot) && !self.exceptions.contains(&record.dot);
            if is_visible && !is_undone {
                executions.entry(record.record.request.key).or_default().push(record);
            }
        }
        Ok(executions)
    }
}

//! The state file has a table of idempotency records in time order, and one for the other rows of the
//! [ledger].

use core::ops::Bound;

use redb::{ReadOnlyTable, TableDefinition};
use tombolo_protocol::decode_ledger_record;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::state_transfer::RecordPosition;

use super::ledger::{self, LedgerEdit};
use super::{StateDatabase, StateSnapshot};
use crate::StorageError;
use crate::journal::JournalPosition;
use crate::layer::Layer;

/// The big-endian stamp of a record, followed by its idempotency key.
pub(crate) type RecordKey = [u8; 24];

pub(super) const REQUESTS: TableDefinition<'static, &RecordKey, &[u8]> =
    TableDefinition::new("requests");

/// The table has the name of a run, because a compaction of 0.3.0 copies no other unknown table with values.
pub(super) const LEDGER: TableDefinition<'static, &[u8], &[u8]> =
    TableDefinition::new("run-ledger");

/// The pages that an edit dirties beside its value, on average.
const EDIT_BYTES: usize = 256;

pub(super) type RequestTable = ReadOnlyTable<&'static RecordKey, &'static [u8]>;
pub(super) type LedgerTable = ReadOnlyTable<&'static [u8], &'static [u8]>;

impl StateDatabase {
    /// Brings the ledger of `snapshot` up to `layer`, in transactions that the next durable commit covers.
    pub(super) fn write_requests(
        &self,
        snapshot: &StateSnapshot,
        layer: &Layer,
        position: Option<JournalPosition>,
    ) -> Result<(), StorageError> {
        let mut edits = Vec::new();
        let mut bytes = 0;
        ledger::update(snapshot, layer, position, &mut |edit| {
            let (LedgerEdit::Record(_, value) | LedgerEdit::Row(_, value)) = &edit;
            bytes += EDIT_BYTES + value.as_ref().map_or(0, Vec::len);
            edits.push(edit);
            if bytes >= self.chunk_bytes() {
                bytes = 0;
                self.write_ledger_edits(&mut edits)?;
            }
            Ok(())
        })?;
        self.write_ledger_edits(&mut edits)
    }

    fn write_ledger_edits(&self, edits: &mut Vec<LedgerEdit>) -> Result<(), StorageError> {
        if edits.is_empty() {
            return Ok(());
        }
        let transaction = self.begin_chunk()?;
        let mut records = transaction.open_table(REQUESTS)?;
        let mut rows = transaction.open_table(LEDGER)?;
        for edit in edits.drain(..) {
            match edit {
                LedgerEdit::Record(key, Some(record)) => records.insert(&key, &*record)?,
                LedgerEdit::Record(key, None) => records.remove(&key)?,
                LedgerEdit::Row(key, Some(row)) => rows.insert(&*key, &*row)?,
                LedgerEdit::Row(key, None) => rows.remove(&*key)?,
            };
        }
        drop((records, rows));
        Ok(transaction.commit()?)
    }
}

/// Iterates over the records after `after`, oldest first.
pub(super) fn scan(
    records: &RequestTable,
    after: Option<RecordPosition>,
) -> Result<impl Iterator<Item = Result<LedgerRecord, StorageError>> + use<>, StorageError> {
    let after = after.map(key);
    let from = after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
    let found = records.range::<&RecordKey>((from, Bound::Unbounded))?;
    Ok(found.map(|entry| decode(entry?.1.value())))
}

pub(super) fn decode(record: &[u8]) -> Result<LedgerRecord, StorageError> {
    let decoded = decode_ledger_record(record);
    decoded.map_err(|source| StorageError::Decode { what: "idempotency record", source })
}

pub(crate) fn key(position: RecordPosition) -> RecordKey {
    let mut key = RecordKey::default();
    key[..8].copy_from_slice(&position.stamp.to_bits().to_be_bytes());
    key[8..].copy_from_slice(&position.key.0);
    key
}

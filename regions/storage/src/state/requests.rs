//! This table stores idempotency records in time order.

use core::ops::Bound;

use redb::{ReadOnlyTable, ReadTransaction, ReadableTable, TableDefinition, WriteTransaction};
use tombolo_causality::HybridTimestamp;
use tombolo_protocol::{decode_ledger_record, encode_ledger_record};
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::state_transfer::RecordPosition;

use crate::StorageError;

/// The key is the big-endian stamp followed by the idempotency key.
pub(super) const REQUESTS: TableDefinition<'static, &[u8; KEY_BYTES], &[u8]> =
    TableDefinition::new("requests");

const KEY_BYTES: usize = 24;

pub(super) fn write(
    transaction: &WriteTransaction,
    records: &[LedgerRecord],
    expired: &[RecordPosition],
) -> Result<(), StorageError> {
    let mut requests = transaction.open_table(REQUESTS)?;
    for entry in records {
        let key = key(entry.stamp, entry.record.request.key.0);
        requests.insert(&key, &*encode_ledger_record(entry)?)?;
    }
    for position in expired {
        requests.remove(&key(position.stamp, position.key.0))?;
    }
    Ok(())
}

/// Reads all records, oldest first.
pub(super) fn read(transaction: &ReadTransaction) -> Result<Vec<LedgerRecord>, StorageError> {
    let Some(requests) = open(transaction)? else { return Ok(Vec::new()) };
    requests.iter()?.map(|entry| decode(entry?.1.value())).collect()
}

pub(super) type RequestTable = ReadOnlyTable<&'static [u8; KEY_BYTES], &'static [u8]>;

/// Opens the table, or returns `None` if it was never created.
pub(super) fn open(transaction: &ReadTransaction) -> Result<Option<RequestTable>, StorageError> {
    super::open_if_present(transaction, REQUESTS)
}

/// Iterates over the records after `after`, oldest first.
pub(super) fn scan(
    records: &RequestTable,
    after: Option<RecordPosition>,
) -> Result<impl Iterator<Item = Result<LedgerRecord, StorageError>> + use<>, StorageError> {
    let after = after.map(|after| key(after.stamp, after.key.0));
    let from = after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
    let found = records.range::<&[u8; KEY_BYTES]>((from, Bound::Unbounded))?;
    Ok(found.map(|entry| decode(entry?.1.value())))
}

pub(super) fn decode(record: &[u8]) -> Result<LedgerRecord, StorageError> {
    let decoded = decode_ledger_record(record);
    decoded.map_err(|source| StorageError::Decode { what: "idempotency record", source })
}

pub(super) fn key(stamp: HybridTimestamp, key_hash: [u8; 16]) -> [u8; KEY_BYTES] {
    let mut key = [0; KEY_BYTES];
    key[..8].copy_from_slice(&stamp.to_bits().to_be_bytes());
    key[8..].copy_from_slice(&key_hash);
    key
}

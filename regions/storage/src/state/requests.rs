//! This table stores idempotency records in time order.

use core::ops::Bound;

use redb::{ReadOnlyTable, ReadTransaction, ReadableTable, TableDefinition, WriteTransaction};
use tombolo_causality::HybridTimestamp;
use tombolo_protocol::{decode_kept_record, encode_kept_record};
use tombolo_replication::catch_up::RequestPlace;
use tombolo_replication::idempotency::KeptRecord;

use crate::StorageError;

/// The key is the big-endian stamp followed by the idempotency key.
const REQUESTS: TableDefinition<'static, &[u8; KEY_BYTES], &[u8]> =
    TableDefinition::new("requests");

const KEY_BYTES: usize = 24;

/// Adds `records`, then removes the `expired` ones.
pub(super) fn write(
    transaction: &WriteTransaction,
    records: &[KeptRecord],
    gone: &[RequestPlace],
) -> Result<(), StorageError> {
    let mut requests = transaction.open_table(REQUESTS)?;
    for kept in records {
        let key = key(kept.stamp, kept.record.request.name.0);
        requests.insert(&key, &*encode_kept_record(kept)?)?;
    }
    for place in gone {
        requests.remove(&key(place.stamp, place.name.0))?;
    }
    Ok(())
}

/// Reads all records, oldest first.
pub(super) fn read(transaction: &ReadTransaction) -> Result<Vec<KeptRecord>, StorageError> {
    let requests = match transaction.open_table(REQUESTS) {
        Err(redb::TableError::TableDoesNotExist(_)) => return Ok(Vec::new()),
        requests => requests?,
    };
    requests.iter()?.map(|entry| decode(entry?.1.value())).collect()
}

/// A snapshot of the records.
pub(super) type Records = ReadOnlyTable<&'static [u8; KEY_BYTES], &'static [u8]>;

/// Opens the table, or returns `None` if it was never created.
pub(super) fn open(transaction: &ReadTransaction) -> Result<Option<Records>, StorageError> {
    match transaction.open_table(REQUESTS) {
        Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
        records => Ok(Some(records?)),
    }
}

/// Iterates over the records after `after`, oldest first.
pub(super) fn behind(
    records: &Records,
    after: Option<RequestPlace>,
) -> Result<impl Iterator<Item = Result<KeptRecord, StorageError>> + use<>, StorageError> {
    let after = after.map(|after| key(after.stamp, after.name.0));
    let from = after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
    let found = records.range::<&[u8; KEY_BYTES]>((from, Bound::Unbounded))?;
    Ok(found.map(|entry| decode(entry?.1.value())))
}

fn decode(record: &[u8]) -> Result<KeptRecord, StorageError> {
    let decoded = decode_kept_record(record);
    decoded.map_err(|source| StorageError::Decode { what: "request record", source })
}

fn key(stamp: HybridTimestamp, name: [u8; 16]) -> [u8; KEY_BYTES] {
    let mut key = [0; KEY_BYTES];
    key[..8].copy_from_slice(&stamp.to_bits().to_be_bytes());
    key[8..].copy_from_slice(&name);
    key
}

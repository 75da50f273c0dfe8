//! The deadlines list the records by the second of the ledger's clock in which they expire.
//!
//! A row's key is that second and a serial number. Its value has the amount of some records, and their keys.

use tombolo_replication::idempotency::LedgerUse;
use tombolo_replication::state_transfer::RecordPosition;

use super::summary::{Summary, encode_use, split_use};
use super::update::{LedgerEdit, NewRecord, Sink};
use crate::StorageError;
use crate::keys::byte_range::ByteRange;
use crate::state::{StateSource, requests};

const PREFIX: u8 = b'd';

/// The records of one row. PostgreSQL would move a longer row out of its page.
const ROW_RECORDS: usize = 64;

/// Lists `records`, and adds them to `summary`.
pub(super) fn add(
    records: &[NewRecord],
    summary: &mut Summary,
    sink: Sink<'_>,
) -> Result<(), StorageError> {
    let mut by_deadline: Vec<_> = records.iter().collect();
    by_deadline.sort_by_key(|new| new.deadline_s);
    let seconds = by_deadline.chunk_by(|one, other| one.deadline_s == other.deadline_s);
    for listed in seconds.flat_map(|second| second.chunks(ROW_RECORDS)) {
        let deadline_s = listed[0].deadline_s;
        let used: LedgerUse = listed.iter().map(|new| LedgerUse::of(&new.record)).sum();
        let keys = listed.iter().flat_map(|new| requests::key(RecordPosition::of(&new.record)));
        let serial = summary.deadline_rows.to_be_bytes();
        let key = [&[PREFIX][..], &deadline_s.to_be_bytes(), &serial].concat();
        sink(LedgerEdit::Row(key, Some(encode_use(used).chain(keys).collect())))?;
        if summary.used.records == 0 || deadline_s < summary.first_deadline_s {
            summary.first_deadline_s = deadline_s;
        }
        summary.used = summary.used + used;
        summary.deadline_rows += 1;
    }
    Ok(())
}

/// Removes about `records_max` of the expired records, and takes them from `summary`.
pub(super) fn remove_expired(
    snapshot: &dyn StateSource,
    records_max: usize,
    summary: &mut Summary,
    sink: Sink<'_>,
) -> Result<(), StorageError> {
    if !summary.has_expired() {
        return Ok(());
    }
    // A database need not read its dead rows again.
    let first = [&[PREFIX][..], &summary.first_deadline_s.to_be_bytes()].concat();
    let mut removed = 0;
    for entry in snapshot.ledger_range(&ByteRange::with_prefix(&[PREFIX]).starting_at(first))? {
        let (key, row) = entry?;
        let deadline_s = key[1..].first_chunk().ok_or(StorageError::StateDamaged)?;
        summary.first_deadline_s = u32::from_be_bytes(*deadline_s);
        if summary.first_deadline_s > summary.clock_s() || removed >= records_max {
            return Ok(());
        }
        let (used, records) = split_use(&row)?;
        for record in records.as_chunks().0 {
            sink(LedgerEdit::Record(*record, None))?;
        }
        sink(LedgerEdit::Row(key, None))?;
        summary.used = summary.used - used;
        removed += used.records;
    }
    summary.used = LedgerUse::default();
    Ok(())
}

//! An update moves a layer's records into the ledger, and removes those that have expired or were undone.

use std::sync::Arc;

use tombolo_protocol::encode_ledger_record;
use tombolo_replication::idempotency::{LedgerLimits, LedgerRecord};
use tombolo_replication::state_transfer::RecordPosition;

use super::summary::{SUMMARY_KEY, Summary};
use super::{deadlines, index, records_at};
use crate::StorageError;
use crate::journal::JournalPosition;
use crate::layer::Layer;
use crate::state::requests::{self, RecordKey};
use crate::state::{StateCheckpoint, StateSource, StateStore};

/// The expired records that one commit removes, in addition to two for each new one.
const SLICE_RECORDS: usize = 16_384;

/// The size of the stored records that one commit indexes.
const INDEXED_BYTES: usize = 8 << 20;

/// The indexed keys between two lines of the log.
const LOGGED_KEYS: usize = 1_000_000;

/// A write of one row, or without a value its removal.
#[derive(Debug)]
pub(crate) enum LedgerEdit {
    Record(RecordKey, Option<Vec<u8>>),
    /// A row of the index, the deadlines or the summary.
    Row(Vec<u8>, Option<Vec<u8>>),
}

/// Takes the edits of one commit, in the order in which they apply.
pub(super) type Sink<'a> = &'a mut dyn FnMut(LedgerEdit) -> Result<(), StorageError>;

/// A record that enters the ledger.
pub(super) struct NewRecord {
    pub(super) record: Arc<LedgerRecord>,
    pub(super) deadline_s: u32,
}

/// Passes `sink` the edits that bring the ledger of `snapshot` up to `layer`, which ends at `position`.
pub(crate) fn update(
    snapshot: &dyn StateSource,
    layer: &Layer,
    position: Option<JournalPosition>,
    sink: Sink<'_>,
) -> Result<(), StorageError> {
    let before = snapshot.ledger().summary;
    let mut summary = before.unwrap_or_default();
    let (records, undone) = {
        let recent = layer.requests();
        summary.clock_ms = summary.clock_ms.max(recent.sealed_ms);
        summary.complete_at = if recent.is_partial { Some(Summary::INCOMPLETE) } else { position };
        let kept = recent.after(None).filter(|it| !recent.has_undone(&it.record));
        let records = kept.map(|it| NewRecord {
            record: Arc::clone(&it.record),
            deadline_s: deadline_s(summary.clock_ms, it.life_ms),
        });
        (records.collect::<Vec<_>>(), recent.undone())
    };
    if before.is_none() && records.is_empty() {
        return Ok(());
    }
    if summary.used.records > 0 {
        for (stamp, dot) in undone {
            for record in records_at(snapshot, stamp)?.iter().filter(|it| it.dot == dot) {
                sink(LedgerEdit::Record(requests::key(RecordPosition::of(record)), None))?;
            }
        }
    }
    deadlines::remove_expired(snapshot, SLICE_RECORDS + 2 * records.len(), &mut summary, sink)?;
    for NewRecord { record, .. } in &records {
        let key = requests::key(RecordPosition::of(record));
        sink(LedgerEdit::Record(key, Some(encode_ledger_record(record)?)))?;
    }
    deadlines::add(&records, &mut summary, sink)?;
    index::add(snapshot, &records, summary.clock_s(), sink)?;
    if before == Some(summary) {
        return Ok(());
    }
    sink(LedgerEdit::Row(SUMMARY_KEY.into(), Some(summary.encode())))
}

fn deadline_s(clock_ms: u64, life_ms: u64) -> u32 {
    u32::try_from(clock_ms.saturating_add(life_ms).div_ceil(1_000)).unwrap_or(u32::MAX)
}

/// Indexes the records of a backup, or those that an earlier release has stored. Their lives begin anew.
pub(crate) fn index_records(
    state: &mut dyn StateStore,
    checkpoint: &StateCheckpoint,
    limits: LedgerLimits,
) -> Result<(), StorageError> {
    let mut snapshot = state.snapshot(&checkpoint.catalog)?.0;
    let is_complete = match snapshot.ledger().summary {
        Some(summary) => summary.complete_at == checkpoint.replay_from,
        None => snapshot.requests(None)?.next().is_none(),
    };
    if is_complete {
        return Ok(());
    }
    tracing::info!("indexing the stored idempotency keys");
    let mut after = None;
    let mut keys = 0;
    loop {
        let page = Layer::default();
        for record in snapshot.requests(after)? {
            page.add_request(1, record?, limits);
            if page.bytes() >= INDEXED_BYTES {
                break;
            }
        }
        let records: Vec<_> = page.requests().after(None).map(|it| it.record.clone()).collect();
        after = records.last().map(|last| RecordPosition::of(last));
        if (keys + records.len()) / LOGGED_KEYS > keys / LOGGED_KEYS {
            tracing::info!(keys, "still indexing the stored idempotency keys");
        }
        keys += records.len();
        let layer = unindexed(&*snapshot, records, limits)?;
        layer.requests().is_partial = after.is_some();
        drop(snapshot);
        state.write_layer(&layer, &checkpoint.catalog, checkpoint)?;
        if after.is_none() {
            return Ok(());
        }
        snapshot = state.snapshot(&checkpoint.catalog)?.0;
    }
}

/// Returns a layer of the `records` that the index lacks. It has some after a crash, or a return to 0.3.0.
fn unindexed(
    snapshot: &dyn StateSource,
    records: Vec<Arc<LedgerRecord>>,
    limits: LedgerLimits,
) -> Result<Layer, StorageError> {
    let keys: Vec<_> = records.iter().map(|stored| stored.record.request.key).collect();
    let indexed = index::stamps(snapshot, &keys)?;
    let layer = Layer::default();
    for stored in records {
        let stamps = indexed.get(&stored.record.request.key);
        if !stamps.is_some_and(|stamps| stamps.contains(&stored.stamp)) {
            layer.add_request(1, Arc::unwrap_or_clone(stored), limits);
        }
    }
    Ok(layer)
}

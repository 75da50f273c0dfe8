//! The expiry sweep removes the rows whose deadlines the collection horizon has passed.
//!
//! A list names the rows that have a deadline, in time order. Each advance of the horizon starts a pass over
//! the part that is due. A row that the horizon still keeps stays listed for the next pass. The sweep sorts a
//! large batch by key before it removes any row, so that rows which share a page leave together. Progress
//! is not stored: a restart begins a new pass, over the rows that are left.

use core::ops::Bound;
use std::collections::BTreeSet;
use std::sync::Arc;

use redb::{ReadTransaction, ReadableDatabase, TableDefinition, WriteTransaction};
use tombolo_datatypes::Horizon;
use tombolo_replication::{AgreedHorizon, Catalog};

use super::chunks::ChunkWriter;
use super::pages::SIZES;
use super::sweeping::{self, SweptItem};
use super::{StateDatabase, open_if_present};
use crate::StorageError;
use crate::keys::item_bytes::TABLE_BYTES;

/// The key is [`deadline_entry`].
pub(super) const DEADLINES: TableDefinition<'static, &[u8], ()> = TableDefinition::new("deadlines");

const DEADLINE_BYTES: usize = 8;
/// The memory of a key in a batch, beside its bytes.
const KEY_BYTES: usize = 32;

/// Returns the big-endian deadline, followed by the row's stored key.
pub(super) fn deadline_entry(deadline_ms: u64, key: &[u8]) -> Box<[u8]> {
    [&deadline_ms.to_be_bytes(), key].concat().into()
}

pub(super) fn split(entry: &[u8]) -> Result<(u64, &[u8]), StorageError> {
    let split = entry.split_first_chunk::<DEADLINE_BYTES>();
    let (deadline, key) = split.ok_or(StorageError::StateDamaged)?;
    Ok((u64::from_be_bytes(*deadline), key))
}

/// Works like [`split`], but copies the key.
pub(super) fn parts(entry: &[u8]) -> Result<(u64, Box<[u8]>), StorageError> {
    split(entry).map(|(deadline_ms, key)| (deadline_ms, key.into()))
}

/// Returns the earliest deadline of any row that is at least `from_ms`.
pub(super) fn earliest(
    transaction: &ReadTransaction,
    from_ms: u64,
) -> Result<Option<u64>, StorageError> {
    let Some(list) = open_if_present(transaction, DEADLINES)? else { return Ok(None) };
    let first = list.range::<&[u8]>(&from_ms.to_be_bytes()[..]..)?.next().transpose()?;
    first.map(|(entry, _)| Ok(split(entry.value())?.0)).transpose()
}

/// Removes the deadlines and the sizes of the tables with the prefixes `dropped`.
pub(super) fn remove_tables(
    transaction: &WriteTransaction,
    dropped: &BTreeSet<[u8; TABLE_BYTES]>,
) -> Result<(), StorageError> {
    let is_dropped = |entry: &[u8]| {
        let table = entry.get(DEADLINE_BYTES..).and_then(<[u8]>::first_chunk);
        table.is_some_and(|table| dropped.contains(table))
    };
    for list in [DEADLINES, SIZES] {
        transaction.open_table(list)?.retain(|entry, ()| !is_dropped(entry))?;
    }
    Ok(())
}

#[derive(Debug, Default)]
pub(super) struct ExpirySweep {
    /// The horizon at the start of the last pass.
    horizon: Option<Arc<AgreedHorizon>>,
    /// The last entry that the pass has read, or `None` if it has read all.
    after: Option<Box<[u8]>>,
    /// The stored keys that are left to visit, in descending order.
    batch: Vec<Box<[u8]>>,
}

impl ExpirySweep {
    /// Returns true if a pass has rows left, or the horizon of `catalog` calls for a new one.
    pub(super) fn is_due(&self, catalog: &Catalog, earliest_deadline: Option<u64>) -> bool {
        self.after.is_some()
            || !self.batch.is_empty()
            || self.horizon.as_ref() != catalog.collected()
                && earliest_deadline.is_some_and(|it| it <= catalog.expiry_times().expired_ms)
    }

    /// Visits due rows until it has read about `budget_bytes`. Returns the number of rows deleted.
    pub(super) fn advance(
        &mut self,
        writer: &mut ChunkWriter<'_>,
        catalog: &Catalog,
        mut budget_bytes: usize,
    ) -> Result<u64, StorageError> {
        let vector = catalog.horizon();
        let expired_ms = catalog.expiry_times().expired_ms;
        let mut deleted = 0;
        if self.batch.is_empty() {
            self.read_batch(writer.state, catalog)?;
        }
        writer.write_rows(|rows| {
            let Some(key) = self.batch.pop() else { return Ok(false) };
            let horizon = Horizon { vector, expired_ms };
            let swept =
                rows.sweep(&key, |source, row| sweeping::expire(source, (&key, row), horizon))?;
            budget_bytes = budget_bytes.saturating_sub(swept.cost_bytes);
            deleted += u64::from(matches!(swept.item, SweptItem::Removed));
            Ok(budget_bytes > 0)
        })?;
        writer.write_edits()?;
        if self.batch.is_empty() {
            self.batch = Vec::new();
        }
        Ok(deleted)
    }

    /// Reads the next keys of the pass, or the first of a new one.
    fn read_batch(&mut self, state: &StateDatabase, catalog: &Catalog) -> Result<(), StorageError> {
        let after = self.after.take().unwrap_or_else(|| {
            self.horizon = catalog.collected().cloned();
            Box::default()
        });
        let transaction = state.database.begin_read()?;
        let Some(list) = open_if_present(&transaction, DEADLINES)? else { return Ok(()) };
        let mut bytes = 0;
        for entry in list.range::<&[u8]>((Bound::Excluded(&*after), Bound::Unbounded))? {
            let (entry, _) = entry?;
            let (deadline_ms, key) = split(entry.value())?;
            if deadline_ms > catalog.expiry_times().expired_ms {
                break;
            }
            self.batch.push(key.into());
            bytes += KEY_BYTES + key.len();
            if bytes >= state.cache_bytes {
                self.after = Some(entry.value().into());
                break;
            }
        }
        self.batch.sort_unstable_by(|one, other| other.cmp(one));
        Ok(())
    }
}

#[cfg(test)]
mod tests;

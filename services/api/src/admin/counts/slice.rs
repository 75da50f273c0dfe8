//! These functions count a bounded part of one table.

use std::ops::AddAssign;
use std::sync::Arc;

use tombolo_datatypes::Outcome;
use tombolo_protocol::encode_row;
use tombolo_replication::{ItemKey, Key, TableDefinition};
use tombolo_storage::{Found, KeyRange, StorageError, View};

use crate::data::conflicts::records;

/// The number of rows that one slice reads.
const ROWS_MAX: usize = 1_024;
/// A larger collection counts as the size of its elements. Encoding it would take long.
const ENCODED_BYTES: usize = 1 << 20;

/// Counts the slice that begins after a key, or the first slice, without what has expired at a time.
pub(super) type CountSlice =
    fn(&View, &Arc<TableDefinition>, Option<Key>, u64) -> Result<CountedSlice, StorageError>;

/// A number of things, and the size of their rows if it is measured.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RowCount {
    pub(super) number: u64,
    pub(super) bytes: u64,
}

impl AddAssign for RowCount {
    fn add_assign(&mut self, other: Self) {
        self.number += other.number;
        self.bytes += other.bytes;
    }
}

#[derive(Debug)]
pub(super) struct CountedSlice {
    pub(super) count: RowCount,
    /// The last key of the slice, if more rows may follow.
    pub(super) resume_after: Option<Key>,
    /// The earliest deadline among the counted rows, or `u64::MAX`.
    pub(super) valid_until_ms: u64,
}

/// Counts the items that a scan lists, and measures all rows.
pub(super) fn items(
    view: &View,
    table: &Arc<TableDefinition>,
    after: Option<Key>,
    expiry_ms: u64,
) -> Result<CountedSlice, StorageError> {
    let range = KeyRange::all().after(after);
    let resolver = table.shape.resolver.resolver();
    sum(view.find_all(&table.id, &range)?.map(|row| {
        let (key, found) = row?;
        if let (Found::Unloaded(unloaded), Some(head)) = (&found, found.uncontested_head()) {
            let bytes = (key.as_str().len() + unloaded.stored_bytes()) as u64;
            return Ok((
                key,
                RowCount { number: head.exists_at(expiry_ms).into(), bytes },
                head.deadline,
            ));
        }
        let state = view.load(&table.id, &key, found)?;
        let row_bytes = match state.head().size_bytes {
            size_bytes @ ENCODED_BYTES.. => size_bytes,
            _ => encode_row(&state)?.len(),
        };
        let bytes = (key.as_str().len() + row_bytes) as u64;
        let number = u64::from(resolver.exists_at(&state, expiry_ms));
        Ok((key, RowCount { number, bytes }, resolver.deadline(&state)))
    }))
}

/// Counts open conflicts. It reads contested items only.
pub(super) fn open_conflicts(
    view: &View,
    table: &Arc<TableDefinition>,
    after: Option<Key>,
    expiry_ms: u64,
) -> Result<CountedSlice, StorageError> {
    let counted = after.map(|key| ItemKey { table: table.id, key });
    sum(view.contested(Some(table), counted.as_ref())?.map(|row| {
        let row = row?;
        // The index starts at the last item of the previous slice.
        let records = (counted.as_ref() != Some(&row.item)).then(|| records(&row, expiry_ms));
        let open = records.iter().flatten().filter(|record| record.outcome == Outcome::Open);
        let count = RowCount { number: open.count() as u64, bytes: 0 };
        Ok((row.item.key, count, row.state.and_then(|state| state.collectable_at())))
    }))
}

/// Adds up rows of a key, a count and the deadline of that count.
fn sum(
    rows: impl Iterator<Item = Result<(Key, RowCount, Option<u64>), StorageError>>,
) -> Result<CountedSlice, StorageError> {
    let mut count = RowCount::default();
    let mut valid_until_ms = u64::MAX;
    for (read, row) in (1..).zip(rows) {
        let (key, row_count, deadline_ms) = row?;
        if let Some(deadline_ms) = deadline_ms.filter(|_| row_count.number > 0) {
            valid_until_ms = valid_until_ms.min(deadline_ms);
        }
        count += row_count;
        if read == ROWS_MAX {
            return Ok(CountedSlice { count, resume_after: Some(key), valid_until_ms });
        }
    }
    Ok(CountedSlice { count, resume_after: None, valid_until_ms })
}

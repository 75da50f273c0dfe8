//! These functions count a bounded part of one table.

use std::sync::Arc;

use tombolo_datatypes::Outcome;
use tombolo_replication::{ItemKey, Key, TableDefinition, conflicts};
use tombolo_resolvers::VisibleItem;
use tombolo_storage::{ContestedItem, KeyRange, StorageError, View};

/// The number of rows that one slice reads.
const ROWS_MAX: usize = 1_024;

/// Counts the slice that begins after a key, or the first slice.
pub(super) type CountSlice =
    fn(&View, &Arc<TableDefinition>, Option<Key>) -> Result<Slice, StorageError>;

#[derive(Debug)]
pub(super) struct Slice {
    pub(super) count: u64,
    /// The last key of the slice, if more rows may follow.
    pub(super) resume_after: Option<Key>,
}

/// Counts the items that a scan lists.
pub(super) fn items(
    view: &View,
    table: &Arc<TableDefinition>,
    after: Option<Key>,
) -> Result<Slice, StorageError> {
    let range = after.map_or_else(KeyRange::all, |key| KeyRange::all().after(key));
    let resolver = table.shape.resolver.resolver();
    sum(view.scan(&table.id, &range)?.map(|row| {
        let (key, state) = row?;
        Ok((key, u64::from(!matches!(resolver.visible(&state), VisibleItem::Absent))))
    }))
}

/// Counts open conflicts. It reads contested items only.
pub(super) fn open_conflicts(
    view: &View,
    table: &Arc<TableDefinition>,
    after: Option<Key>,
) -> Result<Slice, StorageError> {
    let counted = after.map(|key| ItemKey { table: table.id, key });
    sum(view.contested(Some(table), counted.as_ref())?.map(|row| {
        let ContestedItem { item, state, .. } = row?;
        // The index starts at the last item of the previous slice.
        let state = state.filter(|_| counted.as_ref() != Some(&item));
        let records =
            state.map(|state| conflicts(&table.id, &item.key, &state, table.shape.resolver));
        let open = records.iter().flatten().filter(|record| record.outcome == Outcome::Open);
        Ok((item.key, open.count() as u64))
    }))
}

fn sum(
    rows: impl Iterator<Item = Result<(Key, u64), StorageError>>,
) -> Result<Slice, StorageError> {
    let mut count = 0;
    for (read, row) in (1..).zip(rows) {
        let (key, row_count) = row?;
        count += row_count;
        if read == ROWS_MAX {
            return Ok(Slice { count, resume_after: Some(key) });
        }
    }
    Ok(Slice { count, resume_after: None })
}

//! The sweep collects tombstones from stored rows.
//!
//! An index lists the rows that may hold tombstones. Writes add to it, and the sweep removes from it. Each
//! advance of the collection horizon triggers a pass over the index, one slice per materialized layer.
//! Collection thus keeps pace with writes and blocks nothing else. Progress is not stored, so a restart
//! begins a new pass.
//!
//! Only the horizon stored in the state counts. A horizon in the journal may follow changes whose replay
//! still needs the tombstones.

use core::ops::Bound;
use std::sync::Arc;

use redb::{ReadableTable, TableDefinition};
use tombolo_causality::VersionVector;

use super::rows::ItemTables;
use crate::StorageError;

/// The keys of items that may hold tombstones.
pub(super) const TOMBSTONES: TableDefinition<'static, &[u8], ()> = TableDefinition::new("removals");

/// The rows visited per layer, in addition to one for each item written.
const ROWS_PER_LAYER_MIN: usize = 4_096;

#[derive(Debug, Default)]
pub(super) struct Sweep {
    horizon: VersionVector,
    /// The last key visited, or `None` between passes.
    after: Option<Box<[u8]>>,
    /// True if another full pass is needed.
    is_due: bool,
}

impl Sweep {
    /// Collects tombstones within `horizon` from the next rows. Returns the number of rows deleted.
    pub(super) fn advance(
        &mut self,
        rows: &mut ItemTables<'_, '_>,
        horizon: &VersionVector,
        written: usize,
    ) -> Result<u64, StorageError> {
        if self.horizon != *horizon {
            self.horizon = horizon.clone();
            self.is_due = true;
        }
        let mut budget = written + ROWS_PER_LAYER_MIN;
        let mut deleted = 0;
        while budget > 0 {
            if self.after.is_none() {
                if !core::mem::take(&mut self.is_due) {
                    break;
                }
                self.after = Some(Box::default());
            }
            let after = Bound::Excluded(self.after.as_deref().unwrap_or_default());
            let next = rows.tombstones.range::<&[u8]>((after, Bound::Unbounded))?;
            let keys = next.take(budget.min(1_024)).map(|entry| Ok(entry?.0.value().into()));
            let keys: Vec<Box<[u8]>> = keys.collect::<Result<_, StorageError>>()?;
            for key in &keys {
                match collect_row(rows, key, horizon)? {
                    SweptRow::HasTombstones => continue,
                    SweptRow::Deleted => deleted += 1,
                    SweptRow::Clean => {}
                }
                rows.tombstones.remove(&**key)?;
            }
            budget -= keys.len();
            self.after = keys.into_iter().next_back();
        }
        Ok(deleted)
    }
}

enum SweptRow {
    Deleted,
    Clean,
    /// The row still holds tombstones beyond the horizon.
    HasTombstones,
}

fn collect_row(
    rows: &mut ItemTables<'_, '_>,
    key: &[u8],
    horizon: &VersionVector,
) -> Result<SweptRow, StorageError> {
    let Some(before) = rows.get(key)? else {
        // The row was dropped with its table, or collected when its layer was written.
        return Ok(SweptRow::Clean);
    };
    let Some(state) = Arc::clone(&before).without_tombstones(horizon.into()) else {
        rows.remove(key)?;
        return Ok(SweptRow::Deleted);
    };
    if state != before {
        rows.put(key, &state)?;
    }
    Ok(if state.may_have_tombstones() { SweptRow::HasTombstones } else { SweptRow::Clean })
}

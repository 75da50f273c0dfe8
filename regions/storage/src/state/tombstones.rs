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

use redb::{ReadableTable, TableDefinition};
use tombolo_causality::VersionVector;

use super::rows::ItemTables;
use super::sweeping::{SweptItem, collect_tombstones};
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
                let swept =
                    rows.sweep(key, |source, row| collect_tombstones(source, (key, row), horizon))?;
                deleted += u64::from(matches!(swept.item, SweptItem::Removed));
                if !swept.stays_listed {
                    rows.tombstones.remove(&**key)?;
                }
            }
            budget -= keys.len();
            self.after = keys.into_iter().next_back();
        }
        Ok(deleted)
    }
}

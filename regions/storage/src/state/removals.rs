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

use super::rows::Rows;
use crate::StorageError;

/// The keys of items that may hold tombstones.
pub(super) const REMOVALS: TableDefinition<'static, &[u8], ()> = TableDefinition::new("removals");

/// The rows visited per layer, in addition to one for each item written.
const ROWS_AT_LEAST: usize = 4_096;

/// The progress of a pass over the tombstone index.
#[derive(Debug, Default)]
pub(crate) struct Sweep {
    /// The latest collection horizon.
    cut: VersionVector,
    /// The last key visited, or `None` between passes.
    after: Option<Box<[u8]>>,
    /// True if another full pass is needed.
    is_due: bool,
}

impl Sweep {
    /// Collects tombstones within `horizon` from the next rows. Returns the number of rows deleted.
    pub(super) fn go_on(
        &mut self,
        rows: &mut Rows<'_>,
        cut: &VersionVector,
        written: usize,
    ) -> Result<u64, StorageError> {
        if self.cut != *cut {
            self.cut = cut.clone();
            self.is_due = true;
        }
        let (mut left, mut gone) = (written + ROWS_AT_LEAST, 0);
        while left > 0 {
            if self.after.is_none() {
                if !core::mem::take(&mut self.is_due) {
                    break;
                }
                self.after = Some(Box::default());
            }
            let after = Bound::Excluded(self.after.as_deref().unwrap_or_default());
            let next = rows.removals.range::<&[u8]>((after, Bound::Unbounded))?;
            let keys = next.take(left.min(1_024)).map(|entry| Ok(entry?.0.value().into()));
            let keys: Vec<Box<[u8]>> = keys.collect::<Result<_, StorageError>>()?;
            for key in &keys {
                match forget(rows, key, cut)? {
                    Left::MoreToForget => continue,
                    Left::Nothing => gone += 1,
                    Left::NoRemovals => {}
                }
                rows.removals.remove(&**key)?;
            }
            left -= keys.len();
            self.after = keys.into_iter().next_back();
        }
        Ok(gone)
    }
}

/// The state of a row after collection.
enum Left {
    /// The row was deleted.
    Nothing,
    /// The row holds no tombstones.
    NoRemovals,
    /// The row still holds tombstones beyond the horizon.
    MoreToForget,
}

fn forget(rows: &mut Rows<'_>, key: &[u8], cut: &VersionVector) -> Result<Left, StorageError> {
    let Some(before) = rows.get(key)? else {
        // The row was dropped with its table, or collected when its layer was written.
        return Ok(Left::NoRemovals);
    };
    let Some(state) = Arc::clone(&before).forgotten(cut) else {
        rows.remove(key)?;
        return Ok(Left::Nothing);
    };
    if state != before {
        rows.put(key, &state)?;
    }
    Ok(if state.remembers_removals() { Left::MoreToForget } else { Left::NoRemovals })
}

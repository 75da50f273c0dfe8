//! Applying a delta of 100,000 cells takes a tenth of a second, but its dot is known only once the leader takes it.
//!
//! Reserving a dot beforehand would hold back all later changes of the region. So another thread applies the delta
//! under a *provisional* id, and the leader renames that write. The new cells lie in nodes that no other state shares.
//! The renaming visits only those, and compares no path.

use std::sync::Arc;

use crate::{Crdt, Delta, ItemState, Work, WriteId};

impl Delta {
    /// True if [`ItemState::rename_write`] takes this delta. Collections keep the ids of writes only in cells.
    pub fn may_be_provisional(&self) -> bool {
        let touches_leaves = self.work() > Work::ITEM || self.clears_leaves();
        touches_leaves && self.decisions.is_none() && self.body.data_type().is_collection()
    }
}

impl ItemState {
    /// Returns the state as if `delta`, its latest write, had been applied by `change` and not as `provisional`.
    ///
    /// Returns `None` if that write is earlier, or another state shares a cell of the write. The caller then applies
    /// the delta itself.
    pub fn rename_write(
        mut self,
        delta: &Delta,
        provisional: WriteId,
        change: WriteId,
    ) -> Option<Self> {
        let written = delta.write_id(change);
        let keeps_order = written.dot.replica == provisional.dot.replica
            && written.dot.seq >= provisional.dot.seq
            && written.stamp >= provisional.stamp
            && written.stamp.epoch() == provisional.stamp.epoch();
        // A document indexes its lost writes by their dots.
        let is_indexed = self.open_conflicts().is_some_and(|open_conflicts| {
            open_conflicts.changes().any(|dot| *dot == provisional.dot)
        });
        if !keeps_order || is_indexed || !delta.may_be_provisional() {
            return None;
        }
        dispatch!(&delta.body, DeltaBody::<T>(body) => {
            let touched = T::delta_writes(body).1?;
            let count = touched.values().filter(|touch| touch.content.is_some()).count();
            let (root, leaves) = self.value.of_mut::<T>()?.cells_mut();
            root.rename_write(provisional.dot, written);
            if leaves?.rename_write(provisional.dot, written)? != count {
                return None;
            }
        });
        if let Some(undo) = &mut self.undo {
            // A write that is not tentative is also in the log's base.
            let last = undo.writes.last_mut().filter(|last| last.written == provisional)?;
            let last = Arc::get_mut(last)?;
            last.written = written;
            last.change_time = change.stamp.time();
        }
        self.context.learn(written.dot);
        Some(self)
    }
}

//! A [provisional](crate::provisional) write gets its final id in the cells, and in the index of removals.

use std::sync::Arc;

use tombolo_causality::Dot;

use super::CellMap;
use crate::ordered_map::OrderedMap;
use crate::{Content, Live, Path, WriteId};

impl<T: Content> CellMap<T> {
    /// Renames the latest write in the nodes that no clone shares, and counts the cells. After `None` the map is unusable.
    pub(crate) fn rename_write(&mut self, provisional: Dot, written: WriteId) -> Option<usize> {
        let rename_in = |cells: &mut OrderedMap<Path, Arc<Live<T>>>| {
            // Neighbours that share a cell also share its renamed copy.
            let mut last: Option<[Arc<Live<T>>; 2]> = None;
            cells.edit_unshared(&mut |_, cell| {
                if let Some([before, renamed]) = &last
                    && Arc::ptr_eq(before, cell)
                {
                    *cell = Arc::clone(renamed);
                    return true;
                }
                if cell.find(&provisional).is_none() {
                    return false;
                }
                let shared = (Arc::strong_count(cell) > 1).then(|| Arc::clone(cell));
                let is_renamed = Arc::make_mut(cell).rename_write(provisional, written);
                last = shared.filter(|_| is_renamed).map(|before| [before, Arc::clone(cell)]);
                is_renamed
            })
        };
        let present = rename_in(&mut self.cells);
        let removed = rename_in(&mut self.removed);
        let removals = self.removals.edit_unshared(&mut |(dot, _), ()| {
            let is_renamed = *dot == provisional;
            if is_renamed {
                *dot = written.dot;
            }
            is_renamed
        });
        if present + removed > 0 {
            self.latest_stamp = self.latest_stamp.max(Some(written.stamp));
        }
        (removals == removed).then_some(present + removed)
    }
}

//! A [provisional](crate::provisional) write gets its final id in the cells, and in the index of removals.

use std::sync::Arc;

use tombolo_causality::Dot;

use super::CellMap;
use crate::ordered_map::OrderedMap;
use crate::{Content, Live, Path, WriteId};

impl<T: Content> CellMap<T> {
    /// Renames the latest write in the cells that no clone shares, and counts them. After `None` the map is unusable.
    pub(crate) fn rename_write(&mut self, provisional: Dot, written: WriteId) -> Option<usize> {
        let rename_in = |cells: &mut OrderedMap<Path, Arc<Live<T>>>| {
            cells.edit_unshared(&|_, cell| {
                Arc::get_mut(cell).is_some_and(|cell| cell.rename_write(provisional, written))
            })
        };
        let present = rename_in(&mut self.cells);
        let removed = rename_in(&mut self.removed);
        let removals = self.removals.edit_unshared(&|(dot, _), ()| {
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

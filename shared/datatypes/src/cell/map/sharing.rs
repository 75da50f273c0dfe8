//! Versions of a cell map share most of their nodes. These methods count the cells of the others.

use crate::{CellMap, Content};

impl<T: Content> CellMap<T> {
    /// True if dropping this map would free more than about `cells`.
    pub(crate) fn frees_more_than(&self, cells: usize) -> bool {
        self.cells.frees_more_than(cells) || self.removed.frees_more_than(cells)
    }

    /// Counts the cells of the nodes that `earlier` does not share.
    pub(crate) fn unshared_len(&self, earlier: &Self) -> usize {
        self.cells.unshared_len(&earlier.cells) + self.removed.unshared_len(&earlier.removed)
    }
}

//! Storage keeps the leaves of a large item apart from the rest, and writes only those that have changed. These
//! methods take an item apart and put it together, whatever its data type.

use std::sync::Arc;

use crate::{CellMap, Crdt, ItemState, Live, Path};

/// If more than this part of the leaves change, indexing all of them anew is faster.
const REINDEXED_SHARE: usize = 8;

impl ItemState {
    /// Returns the leaves, if the item is a `T` and that type has any.
    pub fn leaves<T: Crdt>(&self) -> Option<&CellMap<T::Leaf>> {
        self.value.of::<T>()?.cells().1
    }

    /// Replaces the leaves of a `T`, which must consist of its cells. The committed state gets `committed`. The
    /// current one shares them, except for the `tentative` cells, of which an empty one removes its leaf.
    pub fn set_leaves<T: Crdt>(
        &mut self,
        committed: CellMap<T::Leaf>,
        tentative: Vec<(Path, Live<T::Leaf>)>,
    ) {
        let changes_few = tentative.len() <= committed.len() / REINDEXED_SHARE;
        let mut rootless = T::default();
        let (_, Some(leaves)) = rootless.cells_mut() else { return };
        *leaves = committed;
        rootless.reindex(None);
        if let Some(undo) = &mut self.undo {
            Arc::make_mut(&mut undo.base).keep_only_root(rootless.clone());
        }
        for (path, cell) in tentative {
            let (_, Some(leaves)) = rootless.cells_mut() else { return };
            let before = changes_few.then(|| leaves.clone());
            leaves.update(&path, |stored| *stored = cell);
            if let Some(before) = before {
                rootless.reindex(Some((&path, &before)));
            }
        }
        if !changes_few {
            rootless.reindex(None);
        }
        self.keep_only_root(rootless);
    }

    /// Takes everything but the root cell from `rootless`.
    fn keep_only_root<T: Crdt>(&mut self, mut rootless: T) {
        if let Some(state) = self.value.of_mut::<T>() {
            core::mem::swap(rootless.cells_mut().0, state.cells_mut().0);
            *state = rootless;
        }
    }

    /// Passes `visit` each path at which the leaves of two states of one item differ, in any order. It skips the
    /// structure that they share, and ignores undo logs.
    pub fn changed_paths(&self, other: &Self, visit: &mut dyn FnMut(&Path)) {
        dispatch!(self.data_type(), DataType::<T> => {
            if let Some((ours, theirs)) = self.leaves::<T>().zip(other.leaves::<T>()) {
                ours.diff(theirs, visit);
            }
        });
    }
}

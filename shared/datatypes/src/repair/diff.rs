//! A repair may change three leaves of a million, and the journal should record only those.
//!
//! An item diff holds all of a state but the leaves that it shares with an earlier one. Only the leaves of that
//! earlier state count, so it may have committed more or fewer of its tentative writes when the diff is applied.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::{CellMap, Crdt, ItemState, Path, UndoLog};

/// The difference between a state and an earlier one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemDiff {
    /// The paths whose leaves it replaces or removes.
    pub paths: Vec<Path>,
    /// The later state, with only its leaves at `paths`.
    pub excerpt: ItemState,
}

impl ItemDiff {
    /// Returns `None` if more than `paths_max` leaves differ, or if `later` itself is as short.
    pub fn between(earlier: &ItemState, later: &ItemState, paths_max: usize) -> Option<Self> {
        // The leaves of a revision tree refer to each other's attachments.
        if later.revisions().is_some() {
            return None;
        }
        let paths_max = paths_max.min(leaf_count(later.committed()).checked_sub(1)?);
        let mut paths = BTreeSet::new();
        for state in [later].into_iter().chain(later.undo_log().map(|undo| &*undo.base)) {
            if leaf_count(earlier).abs_diff(leaf_count(state)) > paths_max {
                return None;
            }
            earlier.changed_paths(state, &mut |path| {
                if paths.len() <= paths_max {
                    paths.insert(path.clone());
                }
            });
        }
        if paths.len() > paths_max {
            return None;
        }
        let paths = Vec::from_iter(paths);
        let excerpt = combine(later, &paths, &ItemState::new(later.data_type()));
        Some(Self { paths, excerpt })
    }

    /// Returns the later state.
    pub fn apply_to(&self, earlier: &ItemState) -> ItemState {
        combine(&self.excerpt, &self.paths, earlier)
    }
}

fn leaf_count(state: &ItemState) -> usize {
    dispatch!(&state.value, TypeState(value) => value.cells().1.map_or(0, CellMap::len))
}

/// Returns `state` with its own leaves at `paths`, and those of `rest` elsewhere.
fn combine(state: &ItemState, paths: &[Path], rest: &ItemState) -> ItemState {
    let mut combined = state.clone();
    dispatch!(&mut combined.value, TypeState(value) => combine_leaves(value, paths, rest));
    if let Some(UndoLog { base, writes }) = combined.take_undo_log() {
        combined.set_undo_log(UndoLog { base: Arc::new(combine(&base, paths, rest)), writes });
    }
    combined
}

fn combine_leaves<T: Crdt>(state: &mut T, paths: &[Path], rest: &ItemState) {
    let (_, Some(leaves)) = state.cells_mut() else { return };
    let rest = rest.value.of::<T>().and_then(|rest| rest.cells().1);
    let own = core::mem::replace(leaves, rest.cloned().unwrap_or_default());
    for path in paths {
        leaves.update(path, |cell| *cell = own.get(path).cloned().unwrap_or_default());
    }
    state.reindex(None);
}

//! This module repairs contradictions between two regions' states of an item before they are joined.
//!
//! The join assumes that a dot has the same content everywhere. Corruption can break that, and each state
//! would then keep its own version forever. So both first adopt the version of the side that has authority
//! for the write's author.
//!
//! A write that only one side holds needs no repair: the join decides by the contexts, unless they prove that
//! the other side has lost it.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::ReplicaId;

use crate::cell::repair::RepairRule;
use crate::{CellEntry, CellMap, Crdt, Disputed, ItemState, Path, Repair, Side, UndoLog, WriteId};

impl ItemState {
    /// Makes both states agree on the writes that both hold. `authority` returns the side that is right about
    /// a replica's writes, or `None` if neither can know.
    ///
    /// On error, the states may be partly repaired.
    pub fn reconcile(
        &mut self,
        other: &mut Self,
        authority: impl Fn(&ReplicaId) -> Option<Side>,
    ) -> Result<(), Disputed> {
        self.repair_context();
        other.repair_context();
        self.repair(other, RepairRule::Contents(&authority))
    }

    /// Makes both states agree on writes that one must have lost. Given the side that holds a write,
    /// `authority` returns the correct side, or `None` if neither can know.
    ///
    /// On error, the states may be partly repaired.
    pub fn repair_losses(
        &mut self,
        other: &mut Self,
        authority: impl Fn(Side) -> Option<Side>,
    ) -> Result<(), Disputed> {
        self.repair(other, RepairRule::Losses(&authority))
    }

    fn repair(&mut self, other: &mut Self, rule: RepairRule<'_>) -> Result<(), Disputed> {
        let rules = Repair { seen: &self.context, other_seen: &other.context, rule };
        dispatch!(&mut self.value, TypeState(ours) => {
            other.value.of_mut().map_or(Ok(()), |theirs| ours.repair(theirs, &rules))
        })
    }

    /// Extends the context to cover the state's own entries. Otherwise a join would duplicate them.
    fn repair_context(&mut self) {
        dispatch!(&self.value, TypeState(state) => {
            write_ids(state).for_each(|written| self.context.learn(written.dot));
        });
    }

    /// Returns the changes behind the state's writes and decisions, in no order.
    pub fn write_ids(&self) -> Vec<WriteId> {
        dispatch!(&self.value, TypeState(state) => write_ids(state).collect())
    }
}

impl Repair<'_> {
    /// Makes all cells of two states agree.
    pub(crate) fn cells<T: Crdt>(&self, ours: &mut T, theirs: &mut T) -> Result<(), Disputed> {
        let (root, leaves) = ours.cells_mut();
        let (their_root, their_leaves) = theirs.cells_mut();
        self.cell(root, their_root, [None, None])?;
        let Some((leaves, their_leaves)) = leaves.zip(their_leaves) else { return Ok(()) };
        let before = leaves.clone();
        let their_before = their_leaves.clone();
        // A dispute may leave some leaves repaired.
        let repaired = self.leaves(leaves, their_leaves);
        reindex_if_changed(ours, &before);
        reindex_if_changed(theirs, &their_before);
        repaired
    }
}

/// Reindexes `state`, unless it has leaves and they are as `before`. Comparing them costs far less.
pub(crate) fn reindex_if_changed<T: Crdt>(state: &mut T, before: &CellMap<T::Leaf>) {
    if before.is_empty() || state.cells().1 != Some(before) {
        state.reindex_since(before);
    }
}

fn write_ids<T: Crdt>(state: &T) -> impl Iterator<Item = WriteId> {
    let (root, leaves) = state.cells();
    let of_leaves =
        leaves.into_iter().flat_map(CellMap::iter).flat_map(|(_, cell)| cell.write_ids());
    root.write_ids().chain(state.kept().map(CellEntry::written)).chain(of_leaves)
}

/// The difference between a state and an earlier one.
///
/// A repair may change three leaves of a million, and the journal should record only those.
///
/// An item diff holds all of a state but the leaves that it shares with an earlier one. Only the leaves of that
/// earlier state count, so it may have committed more or fewer of its tentative writes when the diff is applied.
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

#[cfg(test)]
mod tests;

//! This module repairs contradictions between two regions' states of an item before they are joined.
//!
//! The join assumes that a dot has the same content everywhere. Corruption can break that, and each state
//! would then keep its own version forever. So both first adopt the version of the side that has authority
//! for the write's author.
//!
//! A write that only one side holds needs no repair: the join decides by the contexts, unless they prove that
//! the other side has lost it.

mod diff;

use tombolo_causality::ReplicaId;

pub use self::diff::ItemDiff;
use crate::cell::repair::RepairRule;
use crate::{CellEntry, CellMap, Crdt, Disputed, ItemState, Repair, Side, WriteId};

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

#[cfg(test)]
mod tests;

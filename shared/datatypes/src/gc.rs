//! Garbage collection drops the tombstones that every region has applied.
//!
//! The **collection horizon** is a vector with a guarantee: the author of every future arrival had applied
//! all changes within it. No write can then be concurrent with a tombstone inside the horizon, so the
//! tombstone decides nothing. An item with only such tombstones equals one that never existed.
//!
//! Collection depends only on the state and the horizon. It is idempotent and subsumes any smaller horizon.
//! Running it before or after a join changes no read or decision. So each region may collect at any time
//! before it joins or decides.
//!
//! A million tombstones may fall due at once, when a member returns. A tombstone bears only on writes to its own leaf
//! and beneath it. So a write need only collect [those](ItemState::collect_touched), and any portion of the others.
//!
//! Registers with generations are exempt, and the caller passes no horizon for them. A region that had
//! collected the deletion that opened a generation would write as if it never happened. Other regions could
//! not tell such a write from an older one. A region could correct that while it applies the log, but not while it
//! joins a state from another moment.
//!
//! Surviving items keep their conflicts and their contexts, which are their versions. So two regions may hold
//! different contexts for an item, if one collected and rewrote it before the other learned the horizon.
//! [`ItemState::normalized`] and [`ItemState::has_version`] allow for that.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};

use crate::repair::reindex_if_changed;
use crate::{CellEntry, Content, Crdt, Delta, Horizon, ItemState, Outcome, Portion, WriteId};

/// The removed leaves that a write collects, beside as many as it touches.
const LEAVES_PER_WRITE: usize = 128;

impl ItemState {
    /// Collects enough for a decision, in bounded time. A delta may name tombstones that other regions have collected.
    pub fn collect_for_decision(&mut self, horizon: Horizon<'_>) {
        self.collect_portion(horizon, LEAVES_PER_WRITE);
    }

    /// Collects enough for the join of `delta`, in time that grows only with the delta. Repeated calls drop leaves
    /// faster than the deltas add them.
    pub fn collect_for(&mut self, delta: &Delta, horizon: Horizon<'_>) {
        self.collect_portion(horizon, LEAVES_PER_WRITE + delta.leaf_count());
        self.collect_touched(&horizon, delta);
    }

    /// Collects the tombstones within `horizon`, or the item if it has expired. Returns true if the item survives.
    pub fn collect_tombstones<'h>(&mut self, horizon: impl Into<Horizon<'h>>) -> bool {
        self.collect_portion(horizon.into(), usize::MAX)
    }

    /// Does [`Self::collect_tombstones`], but drops at most `leaves_max` leaves of an item that survives.
    pub fn collect_portion(&mut self, horizon: Horizon<'_>, leaves_max: usize) -> bool {
        if self.is_gone(horizon) {
            // The deletion may still be undone.
            let undo = self.undo.take();
            *self = Self::new(self.data_type());
            self.undo = undo;
            return self.undo.is_some();
        }
        if self.has_due_leaves(&horizon) {
            let portion = Portion::UpTo(leaves_max);
            dispatch!(&mut self.value, TypeState(state) => state.collect(&horizon, portion, None));
        }
        true
    }

    /// Collects the leaves within `horizon` that bear on `delta`. After [`Self::collect_portion`], this must precede
    /// the join, because the author may have collected them.
    pub fn collect_touched(&mut self, horizon: &VersionVector, delta: &Delta) {
        if self.has_due_leaves(horizon) {
            let portion = Portion::Touched(&delta.paths());
            dispatch!(&mut self.value, TypeState(state) => state.collect(horizon, portion, None));
        }
    }

    /// True if the latest change of some removed leaf lies within `horizon`.
    pub fn has_due_leaves(&self, horizon: &VersionVector) -> bool {
        dispatch!(&self.value, TypeState(state) => {
            state.cells().1.is_some_and(|leaves| leaves.due_count(horizon) > 0)
        })
    }

    /// True if collection drops the whole item. Every change that touched it must lie within the horizon.
    fn is_gone(&self, horizon: Horizon<'_>) -> bool {
        let is_deleted = || dispatch!(&self.value, TypeState(state) => is_deleted(state, &horizon));
        !horizon.is_empty()
            && (horizon.has_expired(self) || is_deleted() && horizon.descends(&self.context))
    }

    /// Collects before a join with `other`, which may have collected less.
    ///
    /// An item drops single leaves but keeps its context. So a tombstone that `other` still holds is kept: it
    /// may conflict with a concurrent write unknown here. If the item was rolled back, the tombstone may
    /// already be collected, and is recovered from `other`.
    pub fn collect_before_join<'h>(
        &mut self,
        other: &Self,
        horizon: impl Into<Horizon<'h>>,
    ) -> bool {
        let horizon = horizon.into();
        if horizon.has_expired(self) {
            return self.collect_tombstones(horizon);
        }
        let contexts = (&self.context, &other.context);
        let keeps_tombstones = dispatch!(&mut self.value, TypeState(ours) => {
            other.value.of().is_some_and(|theirs| collect_unshared(ours, theirs, contexts, &horizon))
        });
        keeps_tombstones || self.collect_tombstones(horizon)
    }

    /// Returns the state without the tombstones within `horizon`, or `None` if nothing survives.
    pub fn without_tombstones(self: Arc<Self>, horizon: Horizon<'_>) -> Option<Arc<Self>> {
        if !self.is_gone(horizon) && !self.has_due_leaves(&horizon) {
            return Some(self);
        }
        let mut state = Arc::unwrap_or_clone(self);
        state.collect_tombstones(horizon).then(|| Arc::new(state))
    }

    /// Drops the writes within `horizon` that `theirs` lacks, and keeps those beyond it.
    ///
    /// This serves a region that is behind the horizon. `theirs` comes from a region that has reached it, so
    /// the missing writes were removed there, and their tombstones may be collected.
    pub fn drop_removed_writes(&mut self, theirs: Option<&Self>, horizon: &VersionVector) {
        let their_writes = theirs.map(Self::write_ids).unwrap_or_default();
        let stays =
            |dot: &Dot| !horizon.contains(dot) || their_writes.iter().any(|it| it.dot == *dot);
        let is_ahead = |replica: &ReplicaId| self.context.get(replica) > horizon.get(replica);
        dispatch!(&mut self.value, TypeState(ours) => {
            let theirs = theirs.and_then(|theirs| theirs.value.of());
            let before = ours.cells().1.cloned().unwrap_or_default();
            drop_removed_from_cells(ours, theirs, &stays, horizon);
            ours.drop_removed(theirs, &stays, &is_ahead);
            ours.reindex_since(&before);
        });
    }
}

/// True if the root holds only tombstones in effect, and all leaves are removed within `horizon`.
fn is_deleted<T: Crdt>(state: &T, horizon: &VersionVector) -> bool {
    let (root, leaves) = state.cells();
    let mut root = root.all().chain(state.kept()).filter(|_| T::ROOT_KEEPS_ALIVE);
    leaves
        .is_none_or(|leaves| leaves.present_len() == 0 && leaves.due_count(horizon) == leaves.len())
        && root.all(|it| it.value.is_removal() && it.is_in_effect())
}

/// If both states hold a leaf's tombstone, collects only the other leaves and returns true.
fn collect_unshared<T: Crdt>(
    ours: &mut T,
    theirs: &T,
    (seen, other_seen): (&VersionVector, &VersionVector),
    horizon: &VersionVector,
) -> bool {
    let Some((leaves, their_leaves)) = ours.cells_mut().1.zip(theirs.cells().1) else {
        return false;
    };
    let before = leaves.clone();
    if other_seen.strictly_descends(seen) {
        // Nothing can have replaced these tombstones here, so they were collected.
        leaves.recover_tombstones(their_leaves, |dot| horizon.contains(dot) && seen.contains(dot));
    }
    let shares_tombstones = leaves.shares_tombstones(their_leaves);
    reindex_if_changed(ours, &before);
    if shares_tombstones {
        ours.collect(horizon, Portion::UpTo(usize::MAX), Some(theirs));
    }
    shares_tombstones
}

fn drop_removed_from_cells<T: Crdt>(
    ours: &mut T,
    theirs: Option<&T>,
    stays: &dyn Fn(&Dot) -> bool,
    horizon: &VersionVector,
) {
    let (root, leaves) = ours.cells_mut();
    root.retain(|entry| stays(&entry.dot));
    let Some(leaves) = leaves else { return };
    // One change may have written several leaves, only some of which were removed since.
    leaves.retain(|path, entry| {
        let their_cell = theirs.and_then(|theirs| theirs.cells().1?.get(path));
        !horizon.contains(&entry.dot) || their_cell.is_some_and(|it| it.find(&entry.dot).is_some())
    });
}

/// These methods compare an item across regions that may have collected different tombstones.
impl ItemState {
    /// Returns a form that converged regions share, whether or not they have collected up to `horizon`, or
    /// `None` if nothing survives. Never join it: its context omits entries within the horizon.
    pub fn normalized<'h>(&self, horizon: impl Into<Horizon<'h>>) -> Option<Self> {
        let horizon = horizon.into();
        if horizon.has_expired(self) {
            return None;
        }
        let mut state = Self::from_parts(self.context.clone(), self.value.clone());
        state.deadlines = self.compared_deadlines();
        if horizon.is_empty() {
            // An item whose only writes were undone equals one that never existed.
            return (state != Self::new(self.data_type())).then_some(state);
        }
        let horizon = horizon.vector;
        if !state.collect_tombstones(horizon) {
            return None;
        }
        state.context = beyond(&self.context, horizon);
        dispatch!(&mut state.value, TypeState(state) => normalize(state, horizon));
        state.drop_reset_tallies();
        let is_empty = state.context.is_empty() && state.write_ids().is_empty();
        (!is_empty).then_some(state)
    }

    /// True if `version`, which must be fully applied here, is current given collection up to `horizon`.
    ///
    /// Two regions may have different versions of the same item. If a deletion is a write of the root cell, the
    /// item accepts any version that covers its live writes and differs only within the horizon. Otherwise a
    /// removal leaves no entry, so a version that lacks part of the local context counts as stale.
    pub fn has_version<'h>(
        &self,
        version: &VersionVector,
        horizon: impl Into<Horizon<'h>>,
    ) -> bool {
        let context = &self.context;
        let horizon = horizon.into().vector;
        if version == context {
            return true;
        }
        let records_edits = dispatch!(self.data_type(), DataType::<T> => T::RECORDS_EVERY_EDIT);
        let named = beyond(version, horizon);
        let held = beyond(context, horizon);
        (named == held || records_edits && held.descends(&named))
            && if dispatch!(self.data_type(), DataType::<T> => <T as Crdt>::Root::CAN_REMOVE) {
                self.has_only_writes_of(version)
            } else {
                version.descends(context)
            }
    }

    /// True if `version` covers all live writes, and the decisions about them.
    pub fn has_only_writes_of(&self, version: &VersionVector) -> bool {
        let is_covered = |written: WriteId| version.contains(&written.dot);
        // The root cell shows nearly every later write, and a large item has many leaves.
        dispatch!(&self.value, TypeState(state) => state.cells().0.write_ids().all(is_covered))
            && (version.descends(&self.context) || self.write_ids().into_iter().all(is_covered))
    }
}

fn normalize<T: Crdt>(state: &mut T, horizon: &VersionVector) {
    let (root, leaves) = state.cells_mut();
    root.retain(|entry| !is_covered_removal(entry, horizon));
    if let Some(leaves) = leaves {
        let before = leaves.clone();
        leaves.retain(|_, entry| !is_covered_removal(entry, horizon));
        reindex_if_changed(state, &before);
    }
}

/// A region that dropped the conflict before seeing it settled has collected such a tombstone.
fn is_covered_removal<T: Content>(entry: &CellEntry<T>, horizon: &VersionVector) -> bool {
    entry.value.is_removal() && entry.outcome() == Outcome::Covered && horizon.contains(&entry.dot)
}

/// Returns the entries of `vector` that exceed `horizon`.
pub(crate) fn beyond(vector: &VersionVector, horizon: &VersionVector) -> VersionVector {
    vector.iter().filter(|(replica, seq)| *seq > horizon.get(replica)).collect()
}

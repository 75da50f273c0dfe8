//! These methods compare an item across regions that may have collected different tombstones.

use tombolo_causality::VersionVector;

use crate::repair::reindex_if_changed;
use crate::{CellEntry, Content, Crdt, Horizon, ItemState, Outcome, WriteId};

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
        let (named, held) = (beyond(version, horizon), beyond(context, horizon));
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

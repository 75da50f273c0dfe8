//! These methods compare an item across regions that may have collected different tombstones.

use tombolo_causality::{ReplicaId, VersionVector};

use crate::{Entry, ItemState, Outcome, Presence, TypeState, Write};

impl ItemState {
    /// Returns a form that converged regions share, whether or not they have collected up to `horizon`, or
    /// `None` if nothing survives. Never join it: its context omits entries within the horizon.
    pub fn normalized(&self, horizon: &VersionVector) -> Option<Self> {
        let mut state = Self::from_parts(self.context.clone(), self.value.clone());
        if horizon.is_empty() {
            // An item whose only writes were undone equals one that never existed.
            return (state != Self::new(self.data_type())).then_some(state);
        }
        if !state.collect_tombstones(horizon) {
            return None;
        }
        state.context = beyond(&self.context, horizon);
        match &mut state.value {
            TypeState::Counter(counter) => {
                // Only some regions still hold a fully reset tally.
                let is_used_up = |replica: &&ReplicaId| counter.remaining(replica).is_zero();
                let used_up: Vec<_> = counter.totals.keys().filter(is_used_up).copied().collect();
                for replica in &used_up {
                    counter.totals.remove(replica);
                }
                let totals = &counter.totals;
                counter.bases.retain(|replica, _| totals.contains_key(replica));
            }
            // A region that dropped the conflict before seeing it settled has collected this tombstone.
            TypeState::Register(register) => {
                let removes = |write: &Entry<Write>| write.value.value.is_none();
                register.live.retain(|write| !(removes(write) && is_covered(write, horizon)));
            }
            TypeState::Set(set) => set.elements.retain(|_, live| {
                live.retain(|e| !(e.value == Presence::Removed && is_covered(e, horizon)));
                live.all().len() > 0
            }),
            TypeState::Flag(_) => {}
        }
        let is_empty = state.context.is_empty() && state.write_ids().is_empty();
        (!is_empty).then_some(state)
    }

    /// True if `version`, which must be fully applied here, is current given collection up to `horizon`.
    ///
    /// Two regions may have different versions of the same item. A register accepts any version that covers
    /// its live writes and differs only within the horizon. In other types a removal leaves no entry, so a
    /// version that lacks part of the local context counts as stale.
    pub fn has_version(&self, version: &VersionVector, horizon: &VersionVector) -> bool {
        let context = &self.context;
        if version == context {
            return true;
        }
        beyond(version, horizon) == beyond(context, horizon)
            && match &self.value {
                TypeState::Register(_) => {
                    self.write_ids().iter().all(|written| version.contains(&written.dot))
                }
                _ => version.descends(context),
            }
    }
}

fn is_covered<T>(entry: &Entry<T>, horizon: &VersionVector) -> bool {
    entry.outcome() == Outcome::Covered && horizon.contains(&entry.dot)
}

/// Returns the entries of `vector` that exceed `horizon`.
pub(crate) fn beyond(vector: &VersionVector, horizon: &VersionVector) -> VersionVector {
    vector.iter().filter(|(replica, seq)| *seq > horizon.get(replica)).collect()
}

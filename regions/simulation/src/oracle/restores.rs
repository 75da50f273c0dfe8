//! The oracle derives the changes that a restore to a time must have. It reads no archive for that.

use tombolo_causality::VersionVector;
use tombolo_replication::Change;

use super::authors::requested_by;
use super::{Oracle, seen_by};

impl Oracle {
    /// Returns the changes that some region holds. Each comes after its causes.
    fn in_causal_order(&self) -> impl Iterator<Item = &Change> {
        self.assigned.iter().filter_map(|dot| {
            let index = usize::try_from(dot.seq - 1).ok()?;
            Some(&*self.streams.get(&dot.replica)?.get(index)?.change)
        })
    }

    /// Returns a change of `vector` that has a cause outside it.
    pub(crate) fn without_cause(&self, vector: &VersionVector) -> Option<&Change> {
        self.in_causal_order().find(|it| vector.contains(&it.dot) && !vector.descends(&it.deps))
    }

    /// Returns the largest causally closed set that adds only changes to `floor` for which `is_allowed` holds.
    pub(crate) fn closure(
        &self,
        floor: &VersionVector,
        is_allowed: impl Fn(&Change) -> bool,
    ) -> VersionVector {
        let mut closure = floor.clone();
        for change in self.in_causal_order() {
            if is_allowed(change) && closure.descends(&seen_by(change)) {
                closure.learn(change.dot);
            }
        }
        closure
    }

    /// Returns the client and the number of each request that has a change in `vector`.
    pub(crate) fn requests_within(
        &self,
        vector: &VersionVector,
    ) -> impl Iterator<Item = (usize, u64)> {
        self.in_causal_order().filter(|it| vector.contains(&it.dot)).filter_map(requested_by)
    }
}

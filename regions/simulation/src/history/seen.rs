//! A set of seen writes holds a prefix of each replica's acknowledged writes to an item. Joining takes the
//! maxima.

/// The prefix length for each replica, indexed like the item's streams.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SeenWrites(pub(super) Vec<usize>);

impl SeenWrites {
    /// Returns the number of seen writes of one replica.
    pub(super) fn of(&self, replica: usize) -> usize {
        self.0.get(replica).copied().unwrap_or_default()
    }

    pub(super) fn count(&self) -> usize {
        self.0.iter().sum()
    }

    pub(super) fn join(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        for (ours, theirs) in self.0.iter_mut().zip(&other.0) {
            *ours = (*ours).max(*theirs);
        }
    }
}

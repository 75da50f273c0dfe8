//! Most counters have one to three tallies, and the smallest node of a `BTreeMap` takes a kilobyte. So a counter keeps
//! its tallies in a sorted list.

use tombolo_causality::ReplicaId;

use super::Tally;
use crate::memory;

/// One tally for each of some replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tallies(Vec<(ReplicaId, Tally)>);

impl Tallies {
    /// Returns the tally of `replica`.
    pub fn get(&self, replica: &ReplicaId) -> Option<&Tally> {
        Some(&self.0[self.find(replica).ok()?].1)
    }

    /// True if `replica` has a tally.
    pub fn contains(&self, replica: &ReplicaId) -> bool {
        self.find(replica).is_ok()
    }

    /// Returns the tally of `replica` for a change. A missing one is added as zero.
    pub fn entry(&mut self, replica: ReplicaId) -> &mut Tally {
        let at = self.find(&replica).unwrap_or_else(|at| {
            self.0.reserve_exact(1);
            self.0.insert(at, (replica, Tally::default()));
            at
        });
        &mut self.0[at].1
    }

    /// Returns the tallies, ascending by replica.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (ReplicaId, Tally)> {
        self.0.iter().copied()
    }

    pub(super) fn replicas(&self) -> impl Iterator<Item = &ReplicaId> {
        self.0.iter().map(|(replica, _)| replica)
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&ReplicaId, &Tally) -> bool) {
        self.0.retain(|(replica, tally)| keep(replica, tally));
    }

    /// Joins `others`, and skips zeros so that each state has one representation.
    pub(super) fn join(&mut self, others: impl IntoIterator<Item = (ReplicaId, Tally)>) {
        for (replica, tally) in others.into_iter().filter(|(_, tally)| !tally.is_zero()) {
            self.entry(replica).join(tally);
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        memory::allocated(size_of_val(&*self.0))
    }

    fn find(&self, replica: &ReplicaId) -> Result<usize, usize> {
        self.0.binary_search_by(|(other, _)| other.cmp(replica))
    }
}

/// The last tally of each replica counts.
impl FromIterator<(ReplicaId, Tally)> for Tallies {
    fn from_iter<I: IntoIterator<Item = (ReplicaId, Tally)>>(entries: I) -> Self {
        let entries = entries.into_iter();
        let mut tallies = Self(Vec::with_capacity(entries.size_hint().0));
        for (replica, tally) in entries {
            *tallies.entry(replica) = tally;
        }
        tallies
    }
}

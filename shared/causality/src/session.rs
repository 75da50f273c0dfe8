//! A session records a client's writes and reads, so that later reads do not fall behind them.
//!
//! A read needs to record only the item's context. Regions apply changes in causal order, so a region that
//! has the item's latest writes also has their dependencies.
//!
//! "Session Guarantees for Weakly Consistent Replicated Data", Terry et al., 1994.

use std::collections::BTreeMap;

use crate::{Dot, ReplicaId, VersionVector};

/// The changes that a client has written and read, in any region.
///
/// A session drops only changes that are lost or held everywhere. An empty session demands nothing.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Session {
    written: VersionVector,
    read: VersionVector,
}

impl Session {
    /// Creates an empty session.
    pub const fn new() -> Self {
        Self { written: VersionVector::new(), read: VersionVector::new() }
    }

    /// Creates a session from its two vectors.
    pub fn of(written: VersionVector, read: VersionVector) -> Self {
        Self { written, read }
    }

    /// Returns the changes written.
    pub fn written(&self) -> &VersionVector {
        &self.written
    }

    /// Returns the changes read.
    pub fn read(&self) -> &VersionVector {
        &self.read
    }

    /// True if the session records no write or read.
    pub fn is_empty(&self) -> bool {
        self.written.is_empty() && self.read.is_empty()
    }

    /// Records the write of `dot`.
    pub fn wrote(&mut self, dot: Dot) {
        self.written.learn(dot);
    }

    /// Records a read of `context`, which belongs to an item or a whole view.
    pub fn saw(&mut self, context: &VersionVector) {
        if self.read.is_empty() {
            self.read.clone_from(context);
        } else {
            self.read.join(context);
        }
    }

    /// Folds the writes into the reads. The session demands the same of every read in half the space.
    pub fn merge(&mut self) {
        self.read.join(&self.written);
        self.written = VersionVector::new();
    }

    /// Drops the entries that `everywhere` covers, since no region can fall behind them.
    pub fn forget(&mut self, everywhere: &VersionVector) {
        for vector in [&mut self.written, &mut self.read] {
            let left = vector.iter().filter(|(replica, seq)| *seq > everywhere.get(replica));
            *vector = left.collect();
        }
    }

    /// Truncates the session to `ends`, the final sequences of ended streams. Returns how many streams it
    /// shortened.
    pub fn end_at(&mut self, ends: &BTreeMap<ReplicaId, u64>) -> usize {
        let knows_more = |(replica, end): &(&ReplicaId, &u64)| {
            self.written.get(replica).max(self.read.get(replica)) > **end
        };
        let lost = ends.iter().filter(knows_more).count();
        self.written.end_at(ends);
        self.read.end_at(ends);
        lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Incarnation, RegionId, ReplicaId};

    fn replica(region: &str) -> ReplicaId {
        ReplicaId::new(RegionId::new(region).unwrap(), Incarnation(1))
    }

    fn vector(entries: &[(&str, u64)]) -> VersionVector {
        entries.iter().map(|(region, seq)| (replica(region), *seq)).collect()
    }

    #[test]
    fn a_write_is_written_and_what_it_met_is_read() {
        let mut session = Session::new();
        assert!(session.is_empty());
        session.wrote(Dot::new(replica("a"), 7));
        session.saw(&vector(&[("a", 7), ("b", 3)]));
        session.saw(&vector(&[("a", 2), ("c", 1)]));
        assert_eq!(*session.written(), vector(&[("a", 7)]));
        assert_eq!(*session.read(), vector(&[("a", 7), ("b", 3), ("c", 1)]));
    }

    #[test]
    fn merged_it_demands_the_same_of_a_read() {
        let mut session = Session::of(vector(&[("a", 7), ("b", 1)]), vector(&[("b", 3)]));
        session.merge();
        assert_eq!(session, Session::of(VersionVector::new(), vector(&[("a", 7), ("b", 3)])));
    }

    #[test]
    fn what_every_region_holds_is_forgotten_and_nothing_else() {
        let mut session = Session::of(vector(&[("a", 7)]), vector(&[("a", 7), ("b", 3)]));
        session.forget(&vector(&[("a", 6), ("b", 3), ("c", 9)]));
        assert_eq!(session, Session::of(vector(&[("a", 7)]), vector(&[("a", 7)])));
        session.forget(&vector(&[("a", 7)]));
        assert!(session.is_empty());
    }

    #[test]
    fn what_lies_beyond_the_end_of_a_stream_is_forgotten_and_counted() {
        let mut session = Session::of(vector(&[("a", 7), ("b", 2)]), vector(&[("a", 9), ("c", 1)]));
        let ends = [("a", 8), ("b", 2), ("c", 0), ("d", 0)].map(|(name, end)| (replica(name), end));
        assert_eq!(session.end_at(&ends.into()), 2);
        assert_eq!(session, Session::of(vector(&[("a", 7), ("b", 2)]), vector(&[("a", 8)])));
        assert_eq!(session.end_at(&ends.into()), 0);
    }
}

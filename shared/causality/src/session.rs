//! A session records a client's writes and reads, so that later reads do not fall behind them.
//!
//! A read needs to record only the item's context. Regions apply changes in causal order, so a region that
//! has the item's latest writes also has their dependencies.
//!
//! "Session Guarantees for Weakly Consistent Replicated Data", Terry et al., 1994.

use std::collections::BTreeMap;

use crate::{Dot, ReplicaId, StartTags, VersionVector};

/// The changes that a client has written and read, in any region.
///
/// A session drops only changes that are lost or held everywhere. An empty session demands nothing.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Session {
    written: VersionVector,
    read: VersionVector,
    /// The starts of the changes that its token named. Changes of the running request have none yet.
    tags: StartTags,
}

impl Session {
    /// Creates an empty session.
    pub const fn new() -> Self {
        Self { written: VersionVector::new(), read: VersionVector::new(), tags: StartTags::new() }
    }

    /// Creates a session from its two vectors.
    pub fn from_parts(written: VersionVector, read: VersionVector) -> Self {
        Self { written, read, tags: StartTags::new() }
    }

    /// Returns the changes written.
    pub fn written(&self) -> &VersionVector {
        &self.written
    }

    /// Returns the changes read.
    pub fn read(&self) -> &VersionVector {
        &self.read
    }

    /// Returns the changes written or read.
    pub fn seen(&self) -> VersionVector {
        let mut seen = self.read.clone();
        seen.join(&self.written);
        seen
    }

    /// Returns the tags by which a region can tell that a change is lost.
    pub fn tags(&self) -> &StartTags {
        &self.tags
    }

    /// Replaces the tags.
    pub fn set_tags(&mut self, tags: StartTags) {
        self.tags = tags;
    }

    /// True if the session records no write or read.
    pub fn is_empty(&self) -> bool {
        self.written.is_empty() && self.read.is_empty()
    }

    /// Records the write of `dot`.
    pub fn record_write(&mut self, dot: Dot) {
        self.written.learn(dot);
    }

    /// Records a read of `context`, which belongs to an item or a whole view.
    pub fn record_read(&mut self, context: &VersionVector) {
        if self.read.is_empty() {
            self.read.clone_from(context);
        } else {
            self.read.join(context);
        }
    }

    /// Adds the writes and reads of another session.
    pub fn join(&mut self, other: &Self) {
        self.written.join(&other.written);
        self.read.join(&other.read);
        self.tags.join(&other.tags);
    }

    /// Folds the writes into the reads. The session demands the same of every read in half the space.
    pub fn merge(&mut self) {
        self.read.join(&self.written);
        self.written = VersionVector::new();
    }

    /// Drops the entries that `everywhere` covers, since no region can fall behind them.
    pub fn prune(&mut self, everywhere: &VersionVector) {
        for vector in [&mut self.written, &mut self.read] {
            let left = vector.iter().filter(|(replica, seq)| *seq > everywhere.get(replica));
            *vector = left.collect();
        }
    }

    /// Caps each listed stream at its final sequence. Returns how many streams it shortened.
    pub fn truncate(&mut self, final_seqs: &BTreeMap<ReplicaId, u64>) -> usize {
        let knows_more = |(replica, end): &(&ReplicaId, &u64)| {
            self.written.get(replica).max(self.read.get(replica)) > **end
        };
        let lost = final_seqs.iter().filter(knows_more).count();
        self.written.truncate(final_seqs);
        self.read.truncate(final_seqs);
        self.tags
            .retain(|tag| final_seqs.get(&tag.dot.replica).is_none_or(|end| tag.dot.seq <= *end));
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
    fn writes_and_reads_are_recorded_separately() {
        let mut session = Session::new();
        assert!(session.is_empty());
        session.record_write(Dot::new(replica("a"), 7));
        session.record_read(&vector(&[("a", 7), ("b", 3)]));
        session.record_read(&vector(&[("a", 2), ("c", 1)]));
        assert_eq!(*session.written(), vector(&[("a", 7)]));
        assert_eq!(*session.read(), vector(&[("a", 7), ("b", 3), ("c", 1)]));
    }

    #[test]
    fn merging_folds_writes_into_reads() {
        let mut session = Session::from_parts(vector(&[("a", 7), ("b", 1)]), vector(&[("b", 3)]));
        session.merge();
        assert_eq!(
            session,
            Session::from_parts(VersionVector::new(), vector(&[("a", 7), ("b", 3)]))
        );
    }

    #[test]
    fn pruning_drops_only_changes_held_everywhere() {
        let mut session = Session::from_parts(vector(&[("a", 7)]), vector(&[("a", 7), ("b", 3)]));
        session.prune(&vector(&[("a", 6), ("b", 3), ("c", 9)]));
        assert_eq!(session, Session::from_parts(vector(&[("a", 7)]), vector(&[("a", 7)])));
        session.prune(&vector(&[("a", 7)]));
        assert!(session.is_empty());
    }

    #[test]
    fn truncation_counts_the_shortened_streams() {
        let mut session =
            Session::from_parts(vector(&[("a", 7), ("b", 2)]), vector(&[("a", 9), ("c", 1)]));
        let final_seqs =
            [("a", 8), ("b", 2), ("c", 0), ("d", 0)].map(|(name, end)| (replica(name), end));
        assert_eq!(session.truncate(&final_seqs.into()), 2);
        assert_eq!(
            session,
            Session::from_parts(vector(&[("a", 7), ("b", 2)]), vector(&[("a", 8)]))
        );
        assert_eq!(session.truncate(&final_seqs.into()), 0);
    }
}

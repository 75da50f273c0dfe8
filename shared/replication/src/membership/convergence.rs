//! The remaining members converge on the final changes of a removed region.

use std::collections::BTreeMap;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

/// The members' progress in the streams of a removed region.
///
/// No member accepts changes from that region after applying its removal. Each stream therefore ends at the
/// highest sequence that any member has, and the others fetch the rest by relay.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RemovalConvergence {
    /// The last sequence of each stream.
    pub last_seqs: BTreeMap<ReplicaId, u64>,
    /// The members that have not caught up.
    pub behind: Vec<RegionId>,
}

impl RemovalConvergence {
    /// Computes the progress in the streams of `removed` from the members' `vectors`.
    pub fn of(removed: RegionId, vectors: &[(RegionId, VersionVector)]) -> Self {
        let mut last_seqs = BTreeMap::new();
        let left = vectors.iter().flat_map(|(_, vector)| vector.iter());
        for (replica, seq) in left.filter(|(replica, _)| replica.region == removed) {
            let end = last_seqs.entry(replica).or_insert(seq);
            *end = seq.max(*end);
        }
        let lacks = |vector: &VersionVector| last_seqs.iter().any(|(r, seq)| vector.get(r) < *seq);
        let behind = vectors.iter().filter(|(_, vector)| lacks(vector));
        Self { behind: behind.map(|(region, _)| *region).collect(), last_seqs }
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::fixtures::{region, replica_id};

    #[test]
    fn a_removed_stream_ends_at_the_furthest_member() {
        let a = [(replica_id("x", 1), 7), (replica_id("a", 1), 99)].into_iter().collect();
        let b = [(replica_id("x", 1), 9), (replica_id("x", 2), 1)].into_iter().collect();
        let c = [(replica_id("x", 1), 9), (replica_id("x", 2), 1)].into_iter().collect();
        let vectors = [(region("a"), a), (region("b"), b), (region("c"), c)];
        let convergence = RemovalConvergence::of(region("x"), &vectors);
        let last_seqs = [(replica_id("x", 1), 9), (replica_id("x", 2), 1)].into();
        assert_eq!(convergence, RemovalConvergence { last_seqs, behind: vec![region("a")] });
        let converged = RemovalConvergence::of(region("x"), &vectors[1..]);
        assert!(converged.behind.is_empty() && converged.last_seqs.len() == 2);
        assert_eq!(RemovalConvergence::of(region("y"), &vectors), RemovalConvergence::default());
    }
}

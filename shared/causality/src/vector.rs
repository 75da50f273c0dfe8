//! A version vector summarizes the known changes of each replica.

use core::fmt;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Dot, ReplicaId};

/// The highest known sequence per replica. An absent replica counts as 0.
///
/// Entries are sorted and nonzero, so equal vectors have equal bytes. They are few, so a slice beats a tree.
///
/// "Detection of Mutual Inconsistency in Distributed Systems", Parker et al., 1983.
#[derive(Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(ReplicaId, u64)>")]
pub struct VersionVector(Vec<(ReplicaId, u64)>);

impl VersionVector {
    /// Creates an empty vector.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns the highest known sequence of `replica`.
    pub fn get(&self, replica: &ReplicaId) -> u64 {
        self.position(replica).map_or(0, |at| self.0[at].1)
    }

    /// True if the vector covers `dot`.
    pub fn contains(&self, dot: &Dot) -> bool {
        dot.seq <= self.get(&dot.replica)
    }

    /// True if the vector has no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the number of replicas.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Raises the entry of `replica` to at least `seq`.
    pub fn raise(&mut self, replica: ReplicaId, seq: u64) {
        if seq == 0 {
            return;
        }
        match self.position(&replica) {
            Ok(at) => self.0[at].1 = self.0[at].1.max(seq),
            // Most items have one writer, and a growing list would make room for four.
            Err(_) if self.0.is_empty() => self.0 = vec![(replica, seq)],
            Err(at) => self.0.insert(at, (replica, seq)),
        }
    }

    /// Advances the vector to cover `dot`. The caller must rule out gaps.
    pub fn learn(&mut self, dot: Dot) {
        self.raise(dot.replica, dot.seq);
    }

    /// Takes the pointwise maximum with `other`: the least upper bound.
    pub fn join(&mut self, other: &Self) {
        // Both vectors are sorted, so one pass merges them. Equality is cheaper to test than order.
        let mut at = 0;
        for (replica, seq) in other.iter() {
            while self.0.get(at).is_some_and(|(ours, _)| *ours != replica && *ours < replica) {
                at += 1;
            }
            match self.0.get_mut(at) {
                Some((ours, known)) if *ours == replica => *known = seq.max(*known),
                _ => self.0.insert(at, (replica, seq)),
            }
        }
    }

    /// True if this vector covers all of `other`. Equal vectors descend each other.
    pub fn descends(&self, other: &Self) -> bool {
        let mut ours = self.0.iter();
        other.iter().all(|(replica, seq)| {
            let known = ours.find(|(ours, _)| *ours >= replica);
            known.is_some_and(|(ours, known)| *ours == replica && seq <= *known)
        })
    }

    /// Takes the pointwise minimum with `other`: the greatest lower bound.
    pub fn meet(&mut self, other: &Self) {
        self.0.retain_mut(|(replica, seq)| {
            *seq = other.get(replica).min(*seq);
            *seq > 0
        });
    }

    /// Caps each stream listed in `ends` at its final sequence.
    pub fn truncate(&mut self, final_seqs: &BTreeMap<ReplicaId, u64>) {
        self.0.retain_mut(|(replica, seq)| {
            *seq = final_seqs.get(replica).map_or(*seq, |end| (*seq).min(*end));
            *seq > 0
        });
    }

    /// True if this vector covers all of `other`, and more.
    pub fn strictly_descends(&self, other: &Self) -> bool {
        self.descends(other) && self != other
    }

    /// True if neither vector descends the other.
    pub fn is_concurrent_with(&self, other: &Self) -> bool {
        !self.descends(other) && !other.descends(self)
    }

    /// Returns the entries, sorted by replica.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (ReplicaId, u64)> + '_ {
        self.0.iter().copied()
    }

    /// Returns the last known change of each replica, sorted by replica.
    pub fn dots(&self) -> impl ExactSizeIterator<Item = Dot> + '_ {
        self.iter().map(|(replica, seq)| Dot::new(replica, seq))
    }

    fn position(&self, replica: &ReplicaId) -> Result<usize, usize> {
        // Most vectors are this short, and a test for equality costs far less than one for order.
        if self.0.len() <= 8
            && let Some(at) = self.0.iter().position(|(known, _)| known == replica)
        {
            return Ok(at);
        }
        self.0.binary_search_by(|(known, _)| known.cmp(replica))
    }
}

impl FromIterator<(ReplicaId, u64)> for VersionVector {
    fn from_iter<I: IntoIterator<Item = (ReplicaId, u64)>>(entries: I) -> Self {
        let mut vector = Self::new();
        for (replica, seq) in entries {
            vector.raise(replica, seq);
        }
        vector
    }
}

/// Normalizes external entries, which may be unsorted, duplicated or zero.
impl From<Vec<(ReplicaId, u64)>> for VersionVector {
    fn from(entries: Vec<(ReplicaId, u64)>) -> Self {
        let in_order = entries.is_sorted_by(|(before, _), (after, _)| before < after);
        if in_order && entries.iter().all(|(_, seq)| *seq > 0) {
            return Self(entries);
        }
        entries.into_iter().collect()
    }
}

impl fmt::Debug for VersionVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{Incarnation, RegionId};

    fn replica(n: u64) -> ReplicaId {
        ReplicaId::new(RegionId::new("r").unwrap(), Incarnation(n))
    }

    fn vectors() -> impl Strategy<Value = VersionVector> {
        prop::collection::vec((0..4_u64, 0..4_u64), 0..5)
            .prop_map(|entries| entries.into_iter().map(|(r, s)| (replica(r), s)).collect())
    }

    fn joined(a: &VersionVector, b: &VersionVector) -> VersionVector {
        let mut out = a.clone();
        out.join(b);
        out
    }

    proptest! {
        #[test]
        fn join_is_the_least_upper_bound(a in vectors(), b in vectors(), c in vectors()) {
            let ab = joined(&a, &b);
            prop_assert!(ab.descends(&a) && ab.descends(&b));
            prop_assert_eq!(&ab, &joined(&b, &a));
            prop_assert_eq!(joined(&ab, &c), joined(&a, &joined(&b, &c)));
            prop_assert_eq!(&joined(&ab, &ab), &ab);
            if c.descends(&a) && c.descends(&b) {
                prop_assert!(c.descends(&ab));
            }
        }

        #[test]
        fn meet_is_the_greatest_lower_bound(a in vectors(), b in vectors(), c in vectors()) {
            let mut met = a.clone();
            met.meet(&b);
            prop_assert!(a.descends(&met) && b.descends(&met));
            if a.descends(&c) && b.descends(&c) {
                prop_assert!(met.descends(&c));
            }
            prop_assert!(met.iter().all(|(_, seq)| seq > 0));
        }

        #[test]
        fn exactly_one_relation_holds(a in vectors(), b in vectors()) {
            let relations = [
                a == b,
                a.strictly_descends(&b),
                b.strictly_descends(&a),
                a.is_concurrent_with(&b),
            ];
            prop_assert_eq!(relations.iter().filter(|holds| **holds).count(), 1);
        }

        #[test]
        fn insertion_order_does_not_affect_equality(mut entries in
            prop::collection::vec((0..4_u64, 0..4_u64), 0..6)) {
            let build = |entries: &[(u64, u64)]| -> VersionVector {
                entries.iter().map(|(r, s)| (replica(*r), *s)).collect()
            };
            let forwards = build(&entries);
            entries.reverse();
            prop_assert_eq!(forwards, build(&entries));
        }
    }

    #[test]
    fn zero_is_never_an_entry() {
        let mut vector = VersionVector::new();
        vector.raise(replica(1), 0);
        assert!(vector.is_empty());
    }
}

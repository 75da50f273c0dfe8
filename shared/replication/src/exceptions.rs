//! A region quarantines changes that it cannot apply. It announces them and never counts as their holder.
//!
//! A quarantined change is journaled verbatim, its stream continues, and its dependants are applied if
//! possible. Quarantine covers the whole change, which preserves atomicity. It is deterministic, so replay
//! reaches the same decisions. A region quarantines at most [`Exceptions::CHANGES_MAX`] changes and refuses
//! further ones.

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, Dot, VersionVector};

/// The reason why a change cannot be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum QuarantineReason {
    /// A delta's data type differs from its table's.
    WrongType,
    /// The change refers to a write that its author had not seen. Its effect would depend on the order of arrival, so
    /// equal vectors would not imply equal digests. It could also add replicas to a row until that cannot be written.
    Unseen,
    /// The change defines a table or a function beyond their limit.
    TooManyTables,
}

impl QuarantineReason {
    /// All reasons.
    pub const ALL: [Self; 3] = [Self::WrongType, Self::Unseen, Self::TooManyTables];

    /// Its stable name.
    pub fn name(self) -> &'static str {
        match self {
            Self::WrongType => "wrong_type",
            Self::Unseen => "unseen",
            Self::TooManyTables => "too_many_tables",
        }
    }
}

impl fmt::Display for QuarantineReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// A region's quarantined changes. The set only grows.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Exceptions(BTreeMap<Dot, QuarantineReason>);

impl Exceptions {
    /// The maximum number of quarantined changes.
    pub const CHANGES_MAX: usize = 1_000;

    /// Returns true if the limit is reached.
    pub fn is_full(&self) -> bool {
        self.0.len() >= Self::CHANGES_MAX
    }

    /// Adds a change.
    pub fn add(&mut self, dot: Dot, reason: QuarantineReason) {
        self.0.insert(dot, reason);
    }

    /// Returns true if the change is quarantined.
    pub fn contains(&self, dot: &Dot) -> bool {
        self.0.contains_key(dot)
    }

    /// Counts the changes in `within` that are quarantined here or in `theirs`, but not in both.
    pub fn differing(&self, theirs: &[Dot], within: &VersionVector) -> usize {
        let theirs: BTreeSet<&Dot> = theirs.iter().filter(|dot| within.contains(dot)).collect_few();
        let ours: BTreeSet<&Dot> = self.0.keys().filter(|dot| within.contains(dot)).collect_few();
        ours.symmetric_difference(&theirs).count()
    }

    /// Iterates over the dots in ascending order.
    pub fn dots(&self) -> impl ExactSizeIterator<Item = Dot> + '_ {
        self.0.keys().copied()
    }

    /// Iterates over the dots and their reasons in ascending order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (Dot, QuarantineReason)> + '_ {
        self.0.iter().map(|(dot, reason)| (*dot, *reason))
    }

    /// Returns the number of quarantined changes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns true if no change is quarantined.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl FromIterator<(Dot, QuarantineReason)> for Exceptions {
    fn from_iter<I: IntoIterator<Item = (Dot, QuarantineReason)>>(exceptions: I) -> Self {
        Self(exceptions.into_iter().collect_few())
    }
}

/// Truncates each stream of `vector` just before its first dot in `dots`.
pub(crate) fn truncate_before<'a>(
    vector: &VersionVector,
    dots: impl IntoIterator<Item = &'a Dot>,
) -> VersionVector {
    let mut first_seqs = BTreeMap::new();
    for Dot { replica, seq } in dots {
        let first_seq = first_seqs.entry(*replica).or_insert(*seq);
        *first_seq = (*first_seq).min(*seq);
    }
    let truncated = vector.iter().map(|(replica, seq)| {
        let last = first_seqs.get(&replica).map_or(u64::MAX, |first| first.saturating_sub(1));
        (replica, seq.min(last))
    });
    truncated.collect()
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::fixtures::replica;

    #[test]
    fn a_vector_ends_before_the_first_of_each_stream() {
        let [a, b, c] = ["a", "b", "c"].map(replica);
        let vector: VersionVector = [(a, 9), (b, 4), (c, 2)].into_iter().collect();
        let dots = [Dot::new(a, 7), Dot::new(a, 5), Dot::new(b, 1), Dot::new(c, 3)];
        assert_eq!(truncate_before(&vector, &dots), [(a, 4), (c, 2)].into_iter().collect());
        assert_eq!(truncate_before(&vector, &[]), vector);
    }

    #[test]
    fn quarantines_differ_only_within_the_common_vector() {
        let [a, b] = ["a", "b"].map(replica);
        let exceptions = |dots: &[Dot]| -> Exceptions {
            dots.iter().map(|dot| (*dot, QuarantineReason::Unseen)).collect()
        };
        let one = Dot::new(a, 1);
        let two = Dot::new(a, 2);
        let three = Dot::new(b, 7);
        let within: VersionVector = [(a, 2), (b, 6)].into_iter().collect();
        for (ours, theirs, differing) in [
            (&[][..], &[][..], 0),
            (&[one, two], &[one, two], 0),
            (&[one], &[two], 2),
            (&[], &[one], 1),
            (&[one], &[], 1),
            // The other region has not reached this change yet.
            (&[three], &[], 0),
            (&[], &[three], 0),
        ] {
            assert_eq!(
                exceptions(ours).differing(theirs, &within),
                differing,
                "{ours:?} {theirs:?}"
            );
        }
    }

    #[test]
    fn reasons_have_distinct_names() {
        let names = QuarantineReason::ALL.map(QuarantineReason::name);
        assert_eq!(names, ["wrong_type", "unseen", "too_many_tables"]);
    }
}

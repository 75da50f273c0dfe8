//! A region that is put back to a snapshot gives its old sequence numbers to new changes.
//!
//! For example, a client holds the version `{a:7}`. Region `a` is put back to change 5, and writes another change 7.
//! The vector cannot tell the two apart. So each start of a region draws a random id, and a client's token names the
//! start that wrote each of its changes. Kafka's leader epochs work alike (KIP-101).

use core::fmt;
use core::num::NonZeroU32;

use crate::{Dot, ReplicaId, VersionVector};

/// The random id of one start of a replica.
///
/// Only the starts that reuse one sequence number must differ. With 32 bits, a lost write goes unnoticed once in four
/// billion rollbacks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StartId(pub NonZeroU32);

/// A change that a client has seen, with the start that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartTag {
    /// The change.
    pub dot: Dot,
    /// The start, or `None` if the change precedes all of its replica's recorded starts.
    pub start: Option<StartId>,
}

/// The last change that a client has seen of each start. If that one is not lost, no earlier one is.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StartTags(Vec<StartTag>);

/// A version or a position, as a client holds it.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TaggedVector {
    /// The changes.
    pub vector: VersionVector,
    /// Their starts. A vector that has never left the running region needs none.
    pub tags: StartTags,
}

impl StartId {
    /// Makes an id from a random number.
    pub fn from_random(random: u64) -> Self {
        let [a, b, c, d, ..] = random.to_le_bytes();
        Self(NonZeroU32::new(u32::from_le_bytes([a, b, c, d])).unwrap_or(NonZeroU32::MIN))
    }
}

impl fmt::Debug for StartId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0)
    }
}

impl StartTag {
    /// Returns the key by which tags are sorted. No two tags of a token have the same.
    pub fn key(&self) -> (ReplicaId, Option<StartId>) {
        (self.dot.replica, self.start)
    }
}

impl StartTags {
    /// Creates an empty list.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns the tags that a token without ids implies: each change of `vector` precedes all recorded starts.
    pub fn without_ids(vector: &VersionVector) -> Self {
        Self(vector.dots().map(|dot| StartTag { dot, start: None }).collect())
    }

    /// True if there is no tag.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True if a tag names a start.
    pub fn has_id(&self) -> bool {
        self.0.iter().any(|tag| tag.start.is_some())
    }

    /// Returns the tags, sorted by [`StartTag::key`].
    pub fn iter(&self) -> impl ExactSizeIterator<Item = StartTag> + '_ {
        self.0.iter().copied()
    }

    /// Adds `tag`, unless a later change of its start is tagged.
    pub fn add(&mut self, tag: StartTag) {
        match self.0.binary_search_by_key(&tag.key(), StartTag::key) {
            Ok(at) => self.0[at].dot.seq = self.0[at].dot.seq.max(tag.dot.seq),
            Err(at) => self.0.insert(at, tag),
        }
    }

    /// Adds all tags of `other`.
    pub fn join(&mut self, other: &Self) {
        other.iter().for_each(|tag| self.add(tag));
    }

    /// Keeps only the tags that `keeps` accepts.
    pub fn retain(&mut self, keeps: impl FnMut(&StartTag) -> bool) {
        self.0.retain(keeps);
    }
}

impl FromIterator<StartTag> for StartTags {
    fn from_iter<I: IntoIterator<Item = StartTag>>(all: I) -> Self {
        let mut tags = Self::new();
        all.into_iter().for_each(|tag| tags.add(tag));
        tags
    }
}

impl From<VersionVector> for TaggedVector {
    fn from(vector: VersionVector) -> Self {
        Self { vector, tags: StartTags::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Incarnation, RegionId};

    fn tag(seq: u64, start: Option<u64>) -> StartTag {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        StartTag { dot: Dot::new(replica, seq), start: start.map(StartId::from_random) }
    }

    #[test]
    fn a_join_keeps_the_last_change_of_each_start() {
        let mut tags: StartTags = [tag(9, Some(2)), tag(3, None)].into_iter().collect();
        tags.join(&[tag(7, Some(2)), tag(4, None), tag(8, Some(1))].into_iter().collect());
        let expected = [tag(4, None), tag(8, Some(1)), tag(9, Some(2))];
        assert_eq!(tags.iter().collect::<Vec<_>>(), expected);
    }
}

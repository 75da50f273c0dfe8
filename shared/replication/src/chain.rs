//! A running hash identifies the history of a stream in 16 bytes.
//!
//! `h(n) = BLAKE3(h(n-1) ‖ bytes(n))`, truncated to 128 bits, over the author's encoding of each change.
//! Equal hashes at one sequence prove equal histories up to there. Different hashes prove a fork.
//!
//! The hash is no part of a change, where it would add 16 bytes that do not compress. Journal frames, batches and the
//! handshake carry it instead. A batch has the hash before its first change, so a fork is refused where it begins.

use core::fmt;
use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, ReplicaId, VersionVector};

/// The hash of a stream up to some sequence; zero before the first change.
#[derive(Clone, Copy, PartialEq, Eq, Default, Hash)]
pub struct RunningHash(pub [u8; 16]);

impl RunningHash {
    /// The hash after one more change, encoded as `bytes`.
    #[must_use]
    pub fn after(self, bytes: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.0);
        hasher.update(bytes);
        let mut out = [0; 16];
        out.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
        Self(out)
    }
}

impl fmt::Debug for RunningHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// The running hashes before and after one change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashStep {
    /// The hash before the change.
    pub before: RunningHash,
    /// The hash after the change.
    pub after: RunningHash,
}

/// A sequence in a stream, with the hash of the history up to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct StreamPosition {
    /// The last sequence.
    pub seq: u64,
    /// The running hash up to and including it.
    pub hash: RunningHash,
}

impl StreamPosition {
    /// Returns the position after one more change, encoded as `bytes`.
    #[must_use]
    pub fn after(self, bytes: &[u8]) -> Self {
        Self { seq: self.seq + 1, hash: self.hash.after(bytes) }
    }

    /// Returns the further position, or `self` on a tie.
    #[must_use]
    pub fn or_further(self, other: Self) -> Self {
        if other.seq > self.seq { other } else { self }
    }
}

/// A region's position in every stream.
///
/// Entries are sorted by replica. They are few, and each group copies them, so a slice beats a tree.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Streams(Vec<(ReplicaId, StreamPosition)>);

impl Streams {
    /// The maximum number of streams that a region tracks, its own included.
    pub const REPLICAS_MAX: usize = 1024;

    /// Returns the position of `replica`, which is zero for an unknown stream.
    pub fn get(&self, replica: &ReplicaId) -> StreamPosition {
        self.index(replica).map(|at| self.0[at].1).unwrap_or_default()
    }

    /// Sets the position of a stream.
    pub fn set(&mut self, replica: ReplicaId, position: StreamPosition) {
        *self.entry(replica) = position;
    }

    /// Advances the stream of `replica` by one change, encoded as `bytes`.
    pub fn advance(&mut self, replica: ReplicaId, bytes: &[u8]) -> StreamPosition {
        self.advance_with(replica, bytes, None)
    }

    /// Works like [`Self::advance`], but hashes nothing if the change's known `step` starts at the stream's hash.
    pub fn advance_with(
        &mut self,
        replica: ReplicaId,
        bytes: &[u8],
        step: Option<HashStep>,
    ) -> StreamPosition {
        let position = self.entry(replica);
        *position = match step {
            Some(step) if step.before == position.hash => {
                StreamPosition { seq: position.seq + 1, hash: step.after }
            }
            _ => position.after(bytes),
        };
        *position
    }

    /// All streams, by replica.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (ReplicaId, StreamPosition)> + '_ {
        self.0.iter().copied()
    }

    /// Advances each stream in which `other` is ahead.
    pub fn join(&mut self, other: &Self) {
        for (replica, position) in other.iter() {
            if position.seq > self.get(&replica).seq {
                self.set(replica, position);
            }
        }
    }

    /// Returns the sequences without their hashes.
    pub fn vector(&self) -> VersionVector {
        let entries: Vec<_> =
            self.iter().map(|(replica, position)| (replica, position.seq)).collect();
        entries.into()
    }

    fn entry(&mut self, replica: ReplicaId) -> &mut StreamPosition {
        let at = self.index(&replica).unwrap_or_else(|at| {
            self.0.insert(at, (replica, StreamPosition::default()));
            at
        });
        &mut self.0[at].1
    }

    fn index(&self, replica: &ReplicaId) -> Result<usize, usize> {
        self.0.binary_search_by(|(known, _)| known.cmp(replica))
    }
}

impl FromIterator<(ReplicaId, StreamPosition)> for Streams {
    fn from_iter<I: IntoIterator<Item = (ReplicaId, StreamPosition)>>(streams: I) -> Self {
        let sorted: BTreeMap<_, _> = streams.into_iter().collect_few();
        Self(sorted.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::replica;

    #[test]
    fn a_step_from_another_hash_is_ignored() {
        let start = StreamPosition::default();
        let first = start.after(b"x");
        let step = Some(HashStep { before: start.hash, after: first.hash });
        let mut streams = Streams::default();
        assert_eq!(streams.advance_with(replica("a"), b"x", step), first);
        assert_eq!(streams.advance_with(replica("a"), b"x", step), first.after(b"x"));
    }
}

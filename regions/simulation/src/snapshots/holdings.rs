//! A dot may name one change before an image is put back, and another one afterwards. Its running hash names only one.
//!
//! So the oracle keeps the hash of each change on each disk. A change is lost while no region's disk holds it. It
//! returns with an image that holds it, or with a frame that was still on its way.

use core::iter::successors;
use std::collections::BTreeMap;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_protocol::{JournalFrame, JournalRecord, change_dot, decode_position};
use tombolo_replication::RunningHash;

use super::SnapshotWorld;
use crate::invariant::{Invariant, Violation};

/// One change, whatever else has had its dot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ChangeId {
    pub(super) dot: Dot,
    hash: RunningHash,
}

/// The changes on one disk or image: the running hash at each sequence of each stream.
#[derive(Clone, Debug, Default)]
pub(super) struct Holdings(BTreeMap<ReplicaId, Vec<RunningHash>>);

/// The hash before each change that was ever durable. A state transfer names only the last change of a stream.
#[derive(Debug, Default)]
pub(super) struct Predecessors(BTreeMap<[u8; 16], RunningHash>);

impl Predecessors {
    pub(super) fn count(&self) -> u64 {
        self.0.len() as u64
    }
}

impl Holdings {
    /// Adds the changes of a journal frame, unless it has them.
    pub(super) fn learn(
        &mut self,
        payload: &[u8],
        predecessors: &mut Predecessors,
    ) -> Result<(), Violation> {
        let unreadable =
            |error| Invariant::I5.violated(format!("cannot decode a journal frame: {error}"));
        for record in JournalFrame::decode(payload).map_err(unreadable)?.records() {
            match record.map_err(unreadable)? {
                JournalRecord::Change(bytes) => {
                    let dot = change_dot(bytes).map_err(unreadable)?;
                    let stream = self.0.entry(dot.replica).or_default();
                    if dot.seq == stream.len() as u64 + 1 {
                        let before = stream.last().copied().unwrap_or_default();
                        let hash = before.after(bytes);
                        predecessors.0.insert(hash.0, before);
                        stream.push(hash);
                    }
                }
                JournalRecord::Position(bytes) => {
                    let adopted = decode_position(bytes).map_err(unreadable)?;
                    for (replica, end) in adopted.streams.iter() {
                        let stream = self.0.entry(replica).or_default();
                        if end.seq > stream.len() as u64 {
                            let before = |hash: &RunningHash| predecessors.0.get(&hash.0).copied();
                            *stream = successors(Some(end.hash), before).collect();
                            // The hash before the first change names none.
                            stream.pop();
                            stream.reverse();
                        }
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub(super) fn vector(&self) -> VersionVector {
        let streams = self.0.iter().filter(|(_, stream)| !stream.is_empty());
        streams.map(|(replica, stream)| (*replica, stream.len() as u64)).collect()
    }

    /// Returns the streams in which `other` has another change under one of these dots.
    pub(super) fn forks_with(&self, other: &Self) -> Vec<ReplicaId> {
        let differs = |replica: &ReplicaId| {
            let theirs = other.0.get(replica).into_iter().flatten();
            self.0[replica].iter().zip(theirs).any(|(ours, theirs)| ours != theirs)
        };
        self.0.keys().copied().filter(differs).collect()
    }

    fn get(&self, dot: Dot) -> Option<ChangeId> {
        let index = usize::try_from(dot.seq.checked_sub(1)?).ok()?;
        Some(ChangeId { dot, hash: *self.0.get(&dot.replica)?.get(index)? })
    }
}

impl SnapshotWorld {
    /// Returns the change that has `dot` now, on the disk of any region, also a stopped one.
    pub(super) fn change_at(&self, dot: Dot) -> Option<ChangeId> {
        self.sites.iter().find_map(|site| site.holdings.get(dot))
    }

    /// Returns the changes that an answer has just named.
    pub(super) fn identify(
        &self,
        dots: impl Iterator<Item = Dot>,
    ) -> Result<Vec<ChangeId>, Violation> {
        let unknown =
            |dot| Invariant::I3.violated(format!("an answer names {dot}, which no region holds"));
        dots.map(|dot| self.change_at(dot).ok_or_else(|| unknown(dot))).collect()
    }

    pub(super) fn survives(&self, change: &ChangeId) -> bool {
        self.change_at(change.dot) == Some(*change)
    }

    /// Returns those of `changes` that a token must not pass with. Agreed changes have no start ids, and write no item.
    pub(super) fn lost_writes(&self, changes: &[ChangeId]) -> Vec<Dot> {
        let lost = changes.iter().filter(|it| !it.dot.replica.is_agreed() && !self.survives(it));
        lost.map(|change| change.dot).collect()
    }
}

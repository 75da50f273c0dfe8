//! The intake validates each batch before it accepts any of its changes.

use tombolo_causality::ReplicaId;

use super::{Batch, Intake};

/// The reason why a batch was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BatchRefusal {
    /// The stream's history differs from the one known here.
    #[error("the history of replica {origin} has forked at or before change {seq}")]
    Forked {
        /// The stream.
        origin: ReplicaId,
        /// The sequence at which the hashes differ.
        seq: u64,
    },
    /// The sequences in the batch are not consecutive, or of more than one stream.
    #[error("a batch from replica {origin} has a gap or a change of another replica")]
    Malformed {
        /// The stream.
        origin: ReplicaId,
    },
    /// The stream is new, and the stream limit is reached.
    #[error("cannot accept new replica {origin}: the limit of {max} replicas is reached")]
    TooManyStreams {
        /// The stream.
        origin: ReplicaId,
        /// The maximum number of streams.
        max: usize,
    },
    /// The batch holds changes of this very replica that it has not written.
    #[error("received change {seq} of this region's own replica {origin}, which never wrote it")]
    OwnFuture {
        /// This region's own replica, which the batch names as its origin.
        origin: ReplicaId,
        /// The sequence.
        seq: u64,
    },
}

impl BatchRefusal {
    /// Returns true if the stream would be refused from any sender.
    pub(super) fn applies_to_any_sender(&self) -> bool {
        matches!(self, Self::TooManyStreams { .. })
    }
}

impl Intake {
    /// Pauses requests for `origin` after a refusal that applies to any sender, because a relay would lose
    /// its own connection. The stream resumes with its region's next connection.
    pub fn record_refusal(&mut self, now_ms: u64, origin: ReplicaId) {
        self.refused.retain(|_, until_ms| *until_ms > now_ms);
        self.refused.insert(origin, now_ms + self.limits.refused_ms);
    }

    /// Returns true while requests for `origin` are paused.
    pub fn is_refused(&self, now_ms: u64, origin: &ReplicaId) -> bool {
        self.refused.get(origin).is_some_and(|until_ms| *until_ms > now_ms)
    }

    pub(super) fn check(&self, batch: &Batch) -> Result<(), BatchRefusal> {
        let origin = batch.origin;
        let Some(first) = batch.changes.first() else {
            return Err(BatchRefusal::Malformed { origin });
        };
        if first.change.dot.seq.checked_add(batch.changes.len() as u64).is_none() {
            return Err(BatchRefusal::Malformed { origin });
        }
        let max = self.limits.streams_max;
        if self.streams.len() >= max && !self.streams.contains_key(&origin) {
            return Err(BatchRefusal::TooManyStreams { origin, max });
        }
        let mut hash = batch.hash_before;
        let local = self.stream_position(&origin);
        for (seq, sealed) in (first.change.dot.seq..).zip(&batch.changes) {
            let dot = sealed.change.dot;
            if dot.replica != origin || dot.seq != seq || seq == 0 {
                return Err(BatchRefusal::Malformed { origin });
            }
            if seq == local.seq + 1 && hash != local.hash {
                return Err(BatchRefusal::Forked { origin, seq: local.seq });
            }
            if seq <= local.seq {
                hash = hash.after(&sealed.bytes);
            }
            if seq == local.seq && hash != local.hash {
                return Err(BatchRefusal::Forked { origin, seq });
            }
            if origin == self.own && seq > local.seq {
                return Err(BatchRefusal::OwnFuture { origin, seq });
            }
        }
        Ok(())
    }
}

//! The history client compares a peer's running hashes with the local ones.

use core::cmp::Ordering;
use core::time::Duration;

use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_protocol::{Frame, Hello, Welcome};
use tombolo_replication::fork::StartIds;
use tombolo_replication::{RunningHash, StreamPosition};
use tombolo_storage::{LogReader, StorageError, View};

use crate::host;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::peers::endpoint::PeerEndpoint;
use crate::peers::handshake::dial;

/// A connection for history requests. The caller sets their timeouts.
pub(crate) struct HistoryClient {
    pub(crate) peer: RegionId,
    pub(crate) welcome: Welcome,
    /// The requesting replica.
    own: ReplicaId,
    reader: FrameReader,
    writer: FrameWriter,
}

/// Returns every incarnation of `region` in `view`, with its position.
pub(crate) fn incarnations(view: &View, region: RegionId) -> Vec<(ReplicaId, StreamPosition)> {
    view.position().streams.iter().filter(|(replica, _)| replica.region == region).collect()
}

/// Returns the local running hash at `seq` of a stream that ends at `local`.
pub(crate) fn local_hash(
    log: &mut LogReader,
    replica: ReplicaId,
    local: StreamPosition,
    seq: u64,
) -> Result<Option<RunningHash>, StorageError> {
    match seq.cmp(&local.seq) {
        Ordering::Less => log.hash_at(replica, seq),
        Ordering::Equal => Ok(Some(local.hash)),
        Ordering::Greater => Ok(None),
    }
}

impl HistoryClient {
    pub(crate) async fn connect(
        endpoint: &PeerEndpoint,
        hello: Hello,
        peer: RegionId,
        wait: Duration,
    ) -> Result<Self, ConnectionError> {
        let own = hello.replica;
        let (reader, writer, welcome) = dial(endpoint, hello, peer, wait).await?;
        Ok(Self { peer, welcome, own, reader, writer })
    }

    #[cfg(test)]
    pub(super) fn from_connection(
        own: ReplicaId,
        welcome: Welcome,
        reader: FrameReader,
        writer: FrameWriter,
    ) -> Self {
        Self { peer: welcome.replica.region, welcome, own, reader, writer }
    }

    /// Returns the peer's last sequence in a stream.
    pub(crate) fn remote_seq(&self, replica: &ReplicaId) -> u64 {
        let Welcome { vector, dialer_position, .. } = &self.welcome;
        if *replica == self.own { dialer_position.seq } else { vector.get(replica) }
    }

    /// Returns the last sequence that both sides have in a stream.
    pub(crate) fn shared_seq(&self, replica: ReplicaId, local: StreamPosition) -> u64 {
        local.seq.min(self.remote_seq(&replica))
    }

    /// Returns the peer's running hash at each dot, or `None` if its log no longer has it.
    pub(crate) async fn hashes(
        &mut self,
        up_to: &[Dot],
    ) -> Result<Vec<Option<RunningHash>>, ConnectionError> {
        let position = self.welcome.dialer_position;
        let is_in_welcome = |dot: &Dot| *dot == Dot::new(self.own, position.seq);
        for Dot { replica, seq } in up_to.iter().filter(|dot| !is_in_welcome(dot)).copied() {
            self.writer.write(&Frame::RequestHistory { origin: replica, seq }).await?;
        }
        let mut hashes = Vec::with_capacity(up_to.len());
        for dot in up_to {
            if is_in_welcome(dot) {
                hashes.push(Some(position.hash));
                continue;
            }
            match self.reader.read(HELLO_BYTES_MAX, Duration::MAX).await? {
                Frame::History { seq, hash } if seq == dot.seq => hashes.push(hash),
                _ => {
                    return Err(ConnectionError::Unexpected { what: "expected a response" });
                }
            }
        }
        Ok(hashes)
    }

    /// Returns the starts of the requesting region, as the peer knows them. The peer must have start records.
    pub(crate) async fn starts(&mut self) -> Result<StartIds, ConnectionError> {
        self.writer.write(&Frame::RequestStarts).await?;
        match self.reader.read(HELLO_BYTES_MAX, Duration::MAX).await? {
            Frame::Starts(ids) => Ok(ids),
            _ => Err(ConnectionError::Unexpected { what: "expected a response" }),
        }
    }

    /// Returns `log` and a dot at which the peer's history differs, if any. A hash that a log no longer has
    /// is not a difference.
    pub(crate) async fn find_divergence(
        &mut self,
        incarnations: &[(ReplicaId, StreamPosition)],
        log: LogReader,
    ) -> Result<(LogReader, Option<Dot>), ConnectionError> {
        let known = |(replica, local): &(ReplicaId, StreamPosition)| {
            let seq = self.shared_seq(*replica, *local);
            (seq > 0).then_some((*local, Dot::new(*replica, seq)))
        };
        let shared: Vec<_> = incarnations.iter().filter_map(known).collect();
        let up_to: Vec<_> = shared.iter().map(|(_, dot)| *dot).collect();
        let theirs = self.hashes(&up_to).await?;
        let (log, ours) = local_hashes(log, shared).await?;
        Ok((log, first_difference(&ours, &theirs)?.map(|at| up_to[at])))
    }
}

/// Returns the place of the first stream whose hashes differ.
///
/// An answer names only its sequence, so one that is repeated or reordered can pass for another stream's. No two
/// streams share a hash, which tells that from a fork.
fn first_difference(
    ours: &[Option<RunningHash>],
    theirs: &[Option<RunningHash>],
) -> Result<Option<usize>, ConnectionError> {
    let differs = |pair| matches!(pair, (&Some(ours), &Some(theirs)) if ours != theirs);
    match ours.iter().zip(theirs).position(differs) {
        Some(at) if ours.contains(&theirs[at]) => {
            Err(ConnectionError::Unexpected { what: "received the hash of another stream" })
        }
        found => Ok(found),
    }
}

/// Returns the local running hash at each dot, which comes with the end of its stream.
///
/// It may scan whole segments, so it runs off the links' thread. It returns `log`, which keeps its position.
pub(crate) async fn local_hashes(
    mut log: LogReader,
    up_to: Vec<(StreamPosition, Dot)>,
) -> Result<(LogReader, Vec<Option<RunningHash>>), ConnectionError> {
    let search = host::blocking(move || {
        let each = up_to.iter().map(|(end, dot)| local_hash(&mut log, dot.replica, *end, dot.seq));
        each.collect::<Result<_, _>>().map(|hashes| (log, hashes))
    });
    Ok(search.await.map_err(|_| ConnectionError::Stopped)??)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares two streams with the local hashes 1 and 2. A 0 is a hash that the peer no longer has.
    fn compare(theirs: [u8; 2]) -> Result<Option<usize>, ConnectionError> {
        let hash = |byte| (byte > 0).then_some(RunningHash([byte; 16]));
        first_difference(&[1, 2].map(hash), &theirs.map(hash))
    }

    #[test]
    fn only_an_unknown_hash_is_a_fork() {
        let found = [[1, 2], [0, 2], [1, 3], [3, 0]].map(|theirs| compare(theirs).unwrap());
        assert_eq!(found, [None, None, Some(1), Some(0)]);
    }

    #[test]
    fn a_repeated_or_reordered_answer_fails_the_connection() {
        for theirs in [[1, 1], [2, 1], [2, 0], [0, 1]] {
            assert!(
                matches!(compare(theirs), Err(ConnectionError::Unexpected { .. })),
                "{theirs:?}"
            );
        }
    }
}

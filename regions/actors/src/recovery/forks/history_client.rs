//! The history client compares a peer's running hashes with the local ones.

use core::time::Duration;

use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_protocol::{Frame, Hello, Welcome};
use tombolo_replication::incarnation::is_forked;
use tombolo_replication::{RunningHash, StreamPosition};
use tombolo_storage::{LogReader, StorageError, View};

use crate::host;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::peers::endpoint::Endpoint;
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

#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamPositions {
    pub(crate) replica: ReplicaId,
    pub(crate) local: StreamPosition,
    pub(crate) remote: StreamPosition,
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
    if seq == local.seq { Ok(Some(local.hash)) } else { log.hash_at(replica, seq) }
}

impl HistoryClient {
    pub(crate) async fn connect(
        endpoint: &Endpoint,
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
        let (local, up_to): (Vec<_>, Vec<_>) = incarnations.iter().filter_map(known).unzip();
        let theirs = self.hashes(&up_to).await?;
        let positions =
            local.into_iter().zip(up_to).zip(theirs).filter_map(|((local, dot), hash)| {
                let remote = StreamPosition { seq: dot.seq, hash: hash? };
                Some(StreamPositions { replica: dot.replica, local, remote })
            });
        first_forked(log, positions.collect()).await
    }
}

/// Finds the first stream in which the peer has a different or a longer history, and returns the peer's
/// position.
///
/// It may scan whole segments, so it runs off the links' thread. It returns `log`, which keeps its position.
pub(crate) async fn first_forked(
    mut log: LogReader,
    incarnations: Vec<StreamPositions>,
) -> Result<(LogReader, Option<Dot>), ConnectionError> {
    let search = host::blocking(move || {
        for StreamPositions { replica, local, remote } in incarnations {
            let is_local = remote.seq <= local.seq;
            let then =
                if is_local { local_hash(&mut log, replica, local, remote.seq)? } else { None };
            if is_forked(local, remote, then) {
                return Ok((log, Some(Dot::new(replica, remote.seq))));
            }
        }
        Ok::<_, StorageError>((log, None))
    });
    Ok(search.await.map_err(|_| ConnectionError::Stopped)??)
}

//! A link records the changes that its peer holds, and wakes the requests that wait for them.

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_replication::acknowledgements::{PeerContact, PeerProgress};
use tombolo_replication::collection::PeerWatermark;
use tombolo_replication::lag::Lag;
use tombolo_replication::state_transfer::{PeerData, TransferProgress, has_cluster_data};

use super::{Link, Links};
use crate::host::clock::monotonic_ms;
use crate::host::watch;

/// How far the peer and this region have followed each other.
#[derive(Debug)]
pub(crate) struct LinkProgress {
    /// The changes that the peer is known to hold durably and to have applied.
    pub(crate) known: PeerProgress,
    /// The changes that the peer has itself announced and that are applied here too.
    pub(crate) announced: PeerWatermark,
    /// The changes that the peer had when the two regions met. An empty region waits for them.
    pub(crate) at_meeting: PeerData,
    pub(crate) lag: Lag,
    /// The staleness against the peer, by its answers to heartbeats (see `region::staleness`).
    pub(crate) staleness: Lag,
    /// The time at which the last heartbeat that the peer has answered was sent.
    pub(crate) round_trip_began_ms: u64,
    /// The time at which the peer's current incarnation was first seen.
    pub(crate) incarnation_since_ms: u64,
    pub(crate) needs_snapshot: bool,
    /// The progress of the peer's own state transfer, as it has reported on the current connection.
    pub(crate) transfer: Option<TransferProgress>,
}

impl LinkProgress {
    pub(super) fn new() -> Self {
        Self {
            known: PeerProgress::default(),
            announced: PeerWatermark::default(),
            at_meeting: PeerData::Unheard,
            lag: Lag::new(monotonic_ms(), 0),
            staleness: Lag::new(monotonic_ms(), u64::MAX),
            round_trip_began_ms: monotonic_ms(),
            incarnation_since_ms: 0,
            needs_snapshot: false,
            transfer: None,
        }
    }
}

impl Links {
    /// Returns true if a region that began empty may serve the changes `applied`.
    pub(crate) fn has_cluster_data(&self, applied: &VersionVector) -> bool {
        let mut peers = Vec::new();
        for link in self.all() {
            let contact = link.health().contact();
            peers.push((link.progress().at_meeting.clone(), contact));
        }
        has_cluster_data(&peers, applied)
    }

    /// Does [`Link::hurry`] for all peers.
    pub(crate) fn hurry(&self) {
        self.peers.load().values().for_each(|link| link.hurry());
    }
}

impl Link {
    /// Ships the changes that have gathered for the peer at once, because a request waits for them.
    pub(crate) fn hurry(&self) {
        self.hurried.send_replace(());
    }

    pub(crate) fn watch_hurried(&self) -> watch::Receiver<()> {
        self.hurried.subscribe()
    }

    /// Records the peer's vector in a handshake, whichever region has dialled.
    pub(crate) fn record_handshake(&self, vector: &VersionVector) {
        self.progress().at_meeting.record_handshake(vector);
    }

    /// Records the peer's welcome. Its vector is lower than before if it has lost its directory.
    pub(crate) fn record_welcome(&self, replica: ReplicaId, vector: &VersionVector) {
        self.record_handshake(vector);
        self.close_inbound_of_other(replica);
        {
            let mut progress = self.progress();
            if progress.known.replica() != Some(replica) {
                progress.incarnation_since_ms = monotonic_ms();
            }
            progress.known.record_connection(replica, vector);
            progress.transfer = None;
        }
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Records the peer's hello: it is `replica` and holds `vector` durably.
    pub(crate) fn record_hello(&self, replica: ReplicaId, vector: &VersionVector) {
        self.record_handshake(vector);
        self.progress().known.record_hello(replica, vector);
        self.acknowledged.send_modify(|count| *count += 1);
    }

    pub(crate) fn record_quarantined(&self, replica: ReplicaId, dots: &[Dot]) {
        self.progress().known.record_quarantined(replica, dots);
    }

    /// Records that the peer holds `vector` durably.
    pub(crate) fn acknowledge(&self, vector: &VersionVector) {
        let has_grown = self.progress().known.record_ack(vector);
        if has_grown {
            self.acknowledged.send_modify(|count| *count += 1);
        }
    }

    pub(crate) fn record_vetted(&self, incarnations: Vec<ReplicaId>, applied: &VersionVector) {
        self.progress().known.record_vetted(incarnations, applied.clone());
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Records the peer's `vector` from its reply to a heartbeat sent `rtt_us` ago. `applied` is local.
    pub(crate) fn record_heartbeat_reply(
        &self,
        rtt_us: u64,
        vector: VersionVector,
        applied: &VersionVector,
    ) {
        let now_ms = monotonic_ms();
        let ago_ms = rtt_us.div_ceil(1_000);
        {
            let mut progress = self.progress();
            progress.round_trip_began_ms = now_ms.saturating_sub(ago_ms);
            progress.staleness.record_heartbeat(now_ms, ago_ms, vector, applied);
        }
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Records another region's report that this peer is `replica` and holds `vector` durably. Returns true
    /// if that is a new incarnation of an unreachable peer.
    pub(super) fn record_relayed_vector(&self, replica: ReplicaId, vector: &VersionVector) -> bool {
        let (has_grown, is_new_incarnation) = {
            let contact = self.health().contact();
            let mut progress = self.progress();
            let has_grown = progress.known.record_relayed(contact, replica, vector);
            (has_grown, contact == PeerContact::Cut && progress.announced.record_replica(replica))
        };
        if has_grown {
            self.acknowledged.send_modify(|count| *count += 1);
        }
        is_new_incarnation
    }
}

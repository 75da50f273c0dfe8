//! A link holds this region's knowledge of one peer. Connection tasks update it, and other tasks read it.
//!
//! Locks are held briefly and never across a wait. When a member is removed, its link stays valid for its
//! holders and reports that it has ended.

mod breakers;
mod forwarder;
mod impairment;
mod mode;
mod pauses;
mod replacement;
mod replication_handle;
mod reports;
mod state_change;
mod status;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use arc_swap::ArcSwap;
use tokio::sync::{Semaphore, mpsc};
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Protocols, Standing};
use tombolo_replication::acknowledgements::{PeerContact, PeerProgress};
use tombolo_replication::circuit_breaker;
use tombolo_replication::clock_skew::ClockSkew;
use tombolo_replication::collection::PeerWatermark;
use tombolo_replication::lag::Lag;

pub use self::breakers::BreakerStatus;
pub(crate) use self::breakers::{Breakers, RequestPath};
pub use self::forwarder::{ForwardError, ForwardReply, ForwardRequest};
pub(crate) use self::forwarder::{ForwardJob, Forwarder, PROBES_IN_FLIGHT_MAX, ReplySlot};
use self::impairment::PeerImpairment;
use self::mode::LinkMode;
pub(crate) use self::replication_handle::{
    CatalogCall, PauseChanged, PeerConnected, Reconnect, ReplicationHandle, SendCall,
};
use self::state_change::StateChange;
pub use self::status::{LinkState, LinkStatus};
use crate::host::clock::{monotonic_ms, wall_ms};
use crate::host::watch;
use crate::peers::connection::ConnectionError;
use crate::peers::endpoint::Endpoint;

/// The capacity of one peer's queue of control frames.
pub(crate) const OUTBOX_FRAMES_MAX: usize = 256;

/// The limit of one peer's concurrent table and membership calls.
pub(crate) const CALLS_MAX: usize = 64;

#[derive(Debug)]
pub(crate) struct Links {
    own: RegionId,
    peers: ArcSwap<BTreeMap<RegionId, Arc<Link>>>,
    /// Signals when a peer's vector grows, a heartbeat is answered, or a peer is added or removed.
    acknowledged: watch::Sender<u64>,
    /// Serializes the writes to the file of paused links.
    pause_file: Mutex<()>,
}

#[derive(Debug)]
pub(crate) struct Link {
    own: RegionId,
    pub(crate) peer: RegionId,
    pub(crate) endpoint: Endpoint,
    /// The change that added the peer, or `None` for a founding member.
    pub(crate) since: Option<Dot>,
    facts: Mutex<PeerFacts>,
    pub(crate) breakers: Arc<Breakers>,
    /// Signals when the link is paused here, resumed, or ended.
    mode: watch::Sender<LinkMode>,
    /// The peer's replication actor, once the region is open.
    replication: OnceLock<ReplicationHandle>,
    /// The queue of forwarded requests, once the region is open.
    forwarder: OnceLock<Forwarder>,
    /// The permits for the peer's table and membership calls.
    pub(crate) calls: Arc<Semaphore>,
    acknowledged: watch::Sender<u64>,
    forward_connections: watch::Sender<u64>,
    verify_connections: watch::Sender<u64>,
    transfer_connections: watch::Sender<u64>,
}

/// The mutable knowledge of a peer.
#[derive(Debug)]
pub(crate) struct PeerFacts {
    pub(crate) breaker: circuit_breaker::BreakerState,
    /// The reason why the link is not up.
    pub(crate) reason: Option<String>,
    pub(crate) paused_by_peer: bool,
    pub(crate) needs_snapshot: bool,
    /// True if the peer knows a different history of this region.
    pub(crate) is_forked: bool,
    /// The peer's incarnation that has confirmed the histories of this region's earlier incarnations.
    pub(crate) confirmed_by: Option<ReplicaId>,
    pub(crate) lag: Lag,
    /// The staleness against the peer, by its answers to heartbeats (see `region::staleness`).
    pub(crate) staleness: Lag,
    /// The last time that the peer sent data, or that its data was still waiting for the intake.
    pub(crate) last_heard_ms: Option<u64>,
    /// The last time that data arrived from the peer.
    pub(crate) last_received_ms: Option<u64>,
    pub(crate) rtt_us: Option<u64>,
    pub(crate) clock_skew: ClockSkew,
    /// The changes that the peer is known to hold durably and to have applied.
    pub(crate) known: PeerProgress,
    /// The time at which the peer's current incarnation was first seen.
    pub(crate) incarnation_since_ms: u64,
    /// The changes that the peer has itself announced and that are applied here too.
    pub(crate) announced: PeerWatermark,
    /// The sequencer in the peer's settings, as last reported.
    pub(crate) sequencer: Option<RegionId>,
    /// The protocol version of the last handshake.
    pub(crate) protocol: Option<u8>,
    pub(crate) in_flight_bytes: u64,
    pub(crate) bytes_sent: u64,
    pub(crate) bytes_received: u64,
    pub(crate) batches_sent: u64,
    /// The time at which the peer's identity check was answered, until it connects.
    pub(crate) identified_at_ms: Option<u64>,
    /// The obstacles that the peer reports or that the connections show.
    impairment: PeerImpairment,
    /// The number and the send queue of the inbound connection.
    outbox: Option<(u64, mpsc::Sender<Frame>)>,
    connections: u64,
    state_change: StateChange,
}

impl Links {
    pub(crate) fn new(own: RegionId) -> Self {
        Self {
            own,
            peers: ArcSwap::default(),
            acknowledged: watch::Sender::new(0),
            pause_file: Mutex::default(),
        }
    }

    /// Adds a link to `peer`, replacing any earlier one.
    pub(crate) fn add(
        &self,
        peer: RegionId,
        (host, port): (String, u16),
        since: Option<Dot>,
        paused: bool,
    ) -> Arc<Link> {
        let link = Arc::new(Link {
            own: self.own,
            peer,
            endpoint: Endpoint::new(&host, port),
            since,
            facts: Mutex::new(PeerFacts::new()),
            breakers: Arc::new(Breakers::new(peer)),
            mode: watch::Sender::new(LinkMode::from_paused(paused)),
            replication: OnceLock::new(),
            forwarder: OnceLock::new(),
            calls: Arc::new(Semaphore::new(CALLS_MAX)),
            acknowledged: self.acknowledged.clone(),
            forward_connections: watch::Sender::new(0),
            verify_connections: watch::Sender::new(0),
            transfer_connections: watch::Sender::new(0),
        });
        self.change(|peers| {
            peers.insert(peer, Arc::clone(&link));
        });
        link
    }

    pub(crate) fn remove(&self, peer: RegionId) -> Option<Arc<Link>> {
        let link = self.get(&peer)?;
        self.change(|peers| {
            peers.remove(&peer);
        });
        link.mode.send_replace(LinkMode::Ended);
        Some(link)
    }

    /// Updates the map. Only one thread does so, hence no update is lost.
    fn change(&self, change: impl FnOnce(&mut BTreeMap<RegionId, Arc<Link>>)) {
        let mut peers = BTreeMap::clone(&self.peers.load());
        change(&mut peers);
        self.peers.store(Arc::new(peers));
        self.acknowledged.send_modify(|count| *count += 1);
    }

    pub(crate) fn own(&self) -> RegionId {
        self.own
    }

    pub(crate) fn get(&self, peer: &RegionId) -> Option<Arc<Link>> {
        self.peers.load().get(peer).cloned()
    }

    /// Returns the standing of `peer`. `may_vote` decides it if there is no link.
    pub(crate) fn standing(&self, peer: RegionId, may_vote: impl FnOnce() -> bool) -> Standing {
        match self.get(&peer) {
            Some(link) if link.is_paused() => Standing::Paused,
            Some(_) => Standing::Linked,
            None if may_vote() => Standing::Voter,
            None => Standing::Unknown,
        }
    }

    /// Returns the current links, sorted by peer.
    pub(crate) fn all(&self) -> Vec<Arc<Link>> {
        self.peers.load().values().cloned().collect()
    }

    /// Returns the other peers' vectors to pass on to `to`.
    pub(crate) fn vectors_to_relay(&self, to: RegionId) -> Vec<(ReplicaId, VersionVector)> {
        let vectors = self.all().into_iter().filter(|link| link.peer != to);
        vectors.filter_map(|link| link.facts().known.report_to_relay()).collect()
    }

    /// Records the vectors that a peer reports for other regions.
    pub(crate) fn record_relayed_vectors(&self, vectors: &[(ReplicaId, VersionVector)]) {
        for (replica, vector) in vectors {
            // Skip this region itself, and members that only the reporter knows.
            if let Some(link) = self.get(&replica.region)
                && link.record_relayed_vector(*replica, vector)
            {
                self.reset_announcements();
            }
        }
    }

    /// Discards all announced vectors, because a starting region may have lost data. They no longer count
    /// towards the collection horizon.
    pub(crate) fn reset_announcements(&self) {
        self.all().iter().for_each(|link| link.facts().announced.reset());
    }

    /// Changes whenever a peer's vector grows, and with each answer to a heartbeat.
    pub(crate) fn watch_acknowledged(&self) -> watch::Receiver<u64> {
        self.acknowledged.subscribe()
    }
}

impl PeerFacts {
    fn new() -> Self {
        Self {
            breaker: circuit_breaker::BreakerState::Open { until_ms: 0 },
            reason: None,
            paused_by_peer: false,
            needs_snapshot: false,
            is_forked: false,
            confirmed_by: None,
            lag: Lag::new(monotonic_ms(), 0),
            staleness: Lag::new(monotonic_ms(), u64::MAX),
            last_heard_ms: None,
            last_received_ms: None,
            rtt_us: None,
            clock_skew: ClockSkew::default(),
            known: PeerProgress::default(),
            incarnation_since_ms: 0,
            announced: PeerWatermark::default(),
            sequencer: None,
            protocol: None,
            in_flight_bytes: 0,
            bytes_sent: 0,
            bytes_received: 0,
            batches_sent: 0,
            identified_at_ms: None,
            impairment: PeerImpairment::new(),
            outbox: None,
            connections: 0,
            state_change: StateChange::new(wall_ms()),
        }
    }

    pub(crate) fn record_activity(&mut self) {
        self.last_received_ms = Some(monotonic_ms());
        self.last_heard_ms = self.last_received_ms;
    }

    pub(crate) fn contact(&self) -> PeerContact {
        self.breaker.into()
    }

    /// Returns true if an inbound connection is open.
    pub(crate) fn is_connected(&self) -> bool {
        self.outbox.is_some()
    }
}

impl Link {
    /// Locks the facts. Release the guard promptly.
    pub(crate) fn facts(&self) -> MutexGuard<'_, PeerFacts> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns true if the peer is known to run a release without agreement.
    pub(crate) fn lacks_agreement(&self) -> bool {
        self.facts().protocol.is_some_and(|protocol| protocol < Protocols::WITH_AGREEMENT)
    }

    pub(crate) fn is_paused(&self) -> bool {
        *self.mode.borrow() == LinkMode::Paused
    }

    /// Returns true if the link is paused here or has ended.
    pub(crate) fn is_closed(&self) -> bool {
        *self.mode.borrow() != LinkMode::Open
    }

    /// Returns true if the peer is no longer a member.
    pub(crate) fn has_ended(&self) -> bool {
        *self.mode.borrow() == LinkMode::Ended
    }

    /// Pauses or resumes the link, unless it has ended.
    pub(crate) fn set_paused(&self, paused: bool) {
        self.mode.send_if_modified(|mode| {
            let is_other = *mode != LinkMode::Ended && *mode != LinkMode::from_paused(paused);
            if is_other {
                *mode = LinkMode::from_paused(paused);
            }
            is_other
        });
    }

    /// Waits until the link is paused or ends. Returns the error that closes its connections.
    pub(crate) async fn closed(&self) -> ConnectionError {
        let mut mode = self.mode.subscribe();
        // The sender lives as long as the link.
        let closed = mode.wait_for(|mode| *mode != LinkMode::Open).await;
        closed.map_or(ConnectionError::Stopped, |mode| mode.refusal(self.own))
    }

    pub(crate) async fn ended(&self) {
        let mut mode = self.mode.subscribe();
        // The sender lives as long as the link.
        mode.wait_for(|mode| *mode == LinkMode::Ended).await.ok();
    }

    /// Attaches the replication actor and the forwarder, once the region is open.
    pub(crate) fn attach(&self, replication: ReplicationHandle, forwarder: Forwarder) {
        self.replication.get_or_init(|| replication);
        self.forwarder.get_or_init(|| forwarder);
    }

    pub(crate) fn replication(&self) -> Option<&ReplicationHandle> {
        self.replication.get()
    }

    pub(crate) fn forwarder(&self) -> Option<&Forwarder> {
        self.forwarder.get()
    }

    /// Returns true if the link is connected and not paused, and the peer is not silent.
    pub(crate) fn is_usable(&self, silence_ms_max: u64) -> bool {
        let now_ms = monotonic_ms();
        let facts = self.facts();
        let heard =
            facts.last_heard_ms.is_some_and(|at| now_ms.saturating_sub(at) <= silence_ms_max);
        let closed = facts.breaker == circuit_breaker::BreakerState::Closed;
        heard && closed && !facts.paused_by_peer && !self.is_closed()
    }

    /// Records the peer's welcome. Its vector is lower than before if it has lost its directory.
    pub(crate) fn record_welcome(&self, replica: ReplicaId, vector: &VersionVector) {
        {
            let mut facts = self.facts();
            if facts.known.replica() != Some(replica) {
                facts.incarnation_since_ms = monotonic_ms();
            }
            facts.known.record_connection(replica, vector);
        }
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Records the peer's hello: it is `replica` and holds `vector` durably.
    pub(crate) fn record_hello(&self, replica: ReplicaId, vector: &VersionVector) {
        self.facts().known.record_hello(replica, vector);
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Returns true if the peer's settings and the local ones, which name `ours`, disagree on whether the
    /// peer is the sequencer.
    pub(crate) fn disagrees_on_sequencer(&self, ours: RegionId) -> bool {
        let theirs = self.facts().sequencer;
        theirs.is_some_and(|theirs| (theirs == self.peer) != (ours == self.peer))
    }

    /// Registers a new inbound connection in place of the previous one. Returns its number and its send
    /// queue.
    pub(crate) fn open_outbox(&self) -> (u64, mpsc::Receiver<Frame>) {
        let (sender, receiver) = mpsc::channel(OUTBOX_FRAMES_MAX);
        let mut facts = self.facts();
        facts.connections += 1;
        facts.identified_at_ms = None;
        let connection = facts.connections;
        facts.outbox = Some((connection, sender));
        facts.record_inbound_connection();
        (connection, receiver)
    }

    /// Closes the inbound connection, if any.
    pub(crate) fn close_inbound(&self) {
        let (connection, _) = self.open_outbox();
        self.close_outbox(connection);
    }

    pub(crate) fn close_outbox(&self, connection: u64) {
        let mut facts = self.facts();
        if facts.outbox.as_ref().is_some_and(|(open, _)| *open == connection) {
            facts.outbox = None;
            facts.record_directions();
        }
    }

    /// Queues a frame on the inbound connection. Returns false if there is none or its queue is full.
    pub(crate) fn try_send(&self, frame: Frame) -> bool {
        let outbox = self.facts().outbox.as_ref().map(|(_, sender)| sender.clone());
        outbox.is_some_and(|sender| sender.try_send(frame).is_ok())
    }
}

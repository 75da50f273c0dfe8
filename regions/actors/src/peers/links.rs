//! A link holds this region's knowledge of one peer. Connection tasks update it, and other tasks read it.
//!
//! Health, progress, fork state and traffic each have a lock. Hold one at a time, briefly, and never across a
//! wait. When a member is removed, its link stays valid for its holders and reports that it has ended.

mod breakers;
mod cadence;
mod clocks;
mod forwarder;
mod health;
mod inbound;
mod pauses;
mod progress;
mod replication_handle;
mod status;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{PeerRelation, RefusalCode};
use tombolo_settings::{Settings, SpaceIdentity};
use tombolo_storage::Lease;
use tombolo_tls::Tls;

pub use self::breakers::BreakerStatus;
pub(crate) use self::breakers::{Breakers, RequestPath};
use self::cadence::Cadence;
pub(crate) use self::cadence::CadenceState;
pub use self::forwarder::{ForwardError, ForwardRequest};
pub(crate) use self::forwarder::{ForwardJob, Forwarder, PROBES_IN_FLIGHT_MAX, ReplySlot};
use self::health::LinkHealth;
use self::progress::LinkProgress;
pub(crate) use self::replication_handle::{
    PauseChanged, PeerConnected, PeerRestarted, Reconnect, ReplicationHandle,
};
pub use self::status::{LinkState, LinkStatus};
use crate::host::watch;
use crate::peers::connection::ConnectionError;
use crate::peers::endpoint::PeerEndpoint;
use crate::peers::pubsub::PubSub;

#[derive(Debug)]
pub(crate) struct Links {
    own: RegionId,
    pub(crate) tls: Tls,
    pub(crate) space: Option<SpaceIdentity>,
    /// The lease, if the storage is a database. Nothing is sent while it is lapsed.
    pub(crate) lease: Option<Arc<Lease>>,
    pub(crate) pubsub: PubSub,
    pub(crate) cadence: Cadence,
    is_collection_held: AtomicBool,
    /// The last time of this region's clock that a vote with all peers has left standing.
    undisputed_at_ms: AtomicU64,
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
    pub(crate) endpoint: PeerEndpoint,
    /// The change that added the peer, or `None` for a founding member.
    pub(crate) since: Option<Dot>,
    health: Mutex<LinkHealth>,
    progress: Mutex<LinkProgress>,
    fork: Mutex<ForkState>,
    traffic: Mutex<LinkTraffic>,
    pub(crate) breakers: Arc<Breakers>,
    /// Signals when the link is paused here, resumed, or ended.
    mode: watch::Sender<LinkMode>,
    /// The peer's replication actor, once the region is open.
    replication: OnceLock<ReplicationHandle>,
    /// The queue of forwarded requests, once the region is open.
    forwarder: OnceLock<Forwarder>,
    acknowledged: watch::Sender<u64>,
    /// Signals when a request waits for the peer to receive this region's changes.
    hurried: watch::Sender<()>,
    inbound_silences: watch::Sender<u64>,
    padded_connections: watch::Sender<u64>,
    forward_connections: watch::Sender<u64>,
    verify_connections: watch::Sender<u64>,
    transfer_connections: watch::Sender<u64>,
}

/// The result of comparing this region's history with the peer's knowledge of it.
#[derive(Debug, Default)]
pub(crate) struct ForkState {
    /// True if the peer knows a different history of this region.
    pub(crate) is_forked: bool,
    /// The peer's incarnation that has confirmed the histories of this region's earlier incarnations.
    pub(crate) confirmed_by: Option<ReplicaId>,
}

/// The counters of a link, over all its connections.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LinkTraffic {
    pub(crate) in_flight_bytes: u64,
    pub(crate) bytes_sent: u64,
    pub(crate) bytes_received: u64,
    pub(crate) batches_sent: u64,
}

impl Links {
    pub(crate) fn new(own: RegionId, tls: Tls) -> Self {
        Self {
            own,
            tls,
            space: None,
            lease: None,
            pubsub: PubSub::new(own),
            cadence: Cadence::default(),
            is_collection_held: AtomicBool::new(false),
            undisputed_at_ms: AtomicU64::new(u64::MAX),
            peers: ArcSwap::default(),
            acknowledged: watch::Sender::new(0),
            pause_file: Mutex::default(),
        }
    }

    /// Returns the links of a region without TLS.
    #[cfg(test)]
    pub(crate) fn plain(own: RegionId) -> Self {
        let settings = Settings::for_region(own, "/unused");
        Self::new(own, Tls::load(&settings).unwrap())
    }

    /// Begins or ends a hold, during which this region's vector does not count for the collection horizon.
    pub(crate) fn hold_collection(&self, is_held: bool) {
        self.is_collection_held.store(is_held, Ordering::Release);
    }

    /// Returns true during a hold. Call it before loading the view that it applies to.
    pub(crate) fn is_collection_held(&self) -> bool {
        self.is_collection_held.load(Ordering::Acquire)
    }

    pub(crate) fn in_space(self, settings: &Settings) -> Self {
        Self { space: settings.space, ..self }
    }

    pub(crate) fn with_lease(self, lease: Option<Arc<Lease>>) -> Self {
        Self { lease, ..self }
    }

    pub(crate) fn endpoint(&self, host: &str, port: u16) -> PeerEndpoint {
        let mut endpoint = PeerEndpoint::new(host, port, self.tls.clone()).in_space(self.space);
        endpoint.lease.clone_from(&self.lease);
        endpoint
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
            endpoint: self.endpoint(&host, port),
            since,
            health: Mutex::new(LinkHealth::new()),
            progress: Mutex::new(LinkProgress::new()),
            fork: Mutex::default(),
            traffic: Mutex::default(),
            breakers: Arc::new(Breakers::new(peer)),
            mode: watch::Sender::new(LinkMode::from_paused(paused)),
            replication: OnceLock::new(),
            forwarder: OnceLock::new(),
            acknowledged: self.acknowledged.clone(),
            hurried: watch::Sender::default(),
            inbound_silences: watch::Sender::new(0),
            padded_connections: watch::Sender::new(0),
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

    /// Returns the relation of `peer` to this region. `may_vote` decides it if there is no link.
    pub(crate) fn relation(&self, peer: RegionId, may_vote: impl FnOnce() -> bool) -> PeerRelation {
        match self.get(&peer) {
            Some(link) if link.is_paused() => PeerRelation::Paused,
            Some(_) => PeerRelation::Linked,
            None if may_vote() => PeerRelation::Voter,
            None => PeerRelation::Unknown,
        }
    }

    /// Returns the current links, sorted by peer.
    pub(crate) fn all(&self) -> Vec<Arc<Link>> {
        self.peers.load().values().cloned().collect()
    }

    pub(crate) fn count(&self) -> usize {
        self.peers.load().len()
    }

    /// Records the vectors that a peer reports for other regions.
    pub(crate) fn record_relayed_vectors(&self, vectors: &[(ReplicaId, VersionVector)]) {
        for (replica, vector) in vectors {
            // Skip this region itself, and members that only the reporter knows.
            if let Some(link) = self.get(&replica.region)
                && link.record_relayed_vector(*replica, vector)
            {
                link.close_silent_inbound_of_other(*replica);
                self.reset_announcements();
            }
        }
    }

    /// Discards all announced vectors, because a starting region may have lost data. They no longer count
    /// towards the collection horizon.
    pub(crate) fn reset_announcements(&self) {
        self.all().iter().for_each(|link| link.progress().announced.reset());
    }

    /// Changes whenever a peer's vector grows, and with each answer to a heartbeat.
    pub(crate) fn watch_acknowledged(&self) -> watch::Receiver<u64> {
        self.acknowledged.subscribe()
    }
}

impl Link {
    pub(crate) fn health(&self) -> MutexGuard<'_, LinkHealth> {
        self.health.lock()
    }

    pub(crate) fn progress(&self) -> MutexGuard<'_, LinkProgress> {
        self.progress.lock()
    }

    pub(crate) fn fork(&self) -> MutexGuard<'_, ForkState> {
        self.fork.lock()
    }

    pub(crate) fn traffic(&self) -> MutexGuard<'_, LinkTraffic> {
        self.traffic.lock()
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
}

/// Decides whether a link carries traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LinkMode {
    Open,
    /// An operator has paused it here.
    Paused,
    /// The peer is no longer a member. This is final: a re-added peer gets a new link.
    Ended,
}

impl LinkMode {
    fn from_paused(paused: bool) -> Self {
        if paused { Self::Paused } else { Self::Open }
    }

    /// Returns the error that makes the region `own` close a connection.
    fn refusal(self, own: RegionId) -> ConnectionError {
        match self {
            Self::Open | Self::Paused => {
                let detail = "the link is paused".to_owned();
                ConnectionError::Refusing { code: RefusalCode::Paused, detail }
            }
            // Do not send `Removed`, which is final: the peer may have been added again. The next handshake
            // sees its vector and decides.
            Self::Ended => {
                let detail = format!("{own} closed the link");
                ConnectionError::Refusing { code: RefusalCode::Unavailable, detail }
            }
        }
    }
}

/// A peer has one connection for each purpose. A new one replaces the one before.
impl Link {
    /// Counts a replication connection that waits for its padding.
    pub(crate) fn replace_padded_connection(&self) -> watch::Receiver<u64> {
        replace(&self.padded_connections)
    }

    pub(crate) fn replace_forward_connection(&self) -> watch::Receiver<u64> {
        replace(&self.forward_connections)
    }

    pub(crate) fn replace_verify_connection(&self) -> watch::Receiver<u64> {
        replace(&self.verify_connections)
    }

    pub(crate) fn replace_transfer_connection(&self) -> watch::Receiver<u64> {
        replace(&self.transfer_connections)
    }
}

/// Counts a new connection, which signals the previous one. The receiver fires at the next replacement.
fn replace(connections: &watch::Sender<u64>) -> watch::Receiver<u64> {
    connections.send_modify(|connections| *connections += 1);
    connections.subscribe()
}

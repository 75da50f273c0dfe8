//! What is known of each peer: shared by the tasks of its connections and whoever looks.
//!
//! Locks are held for a few instructions and never across a wait. Which peers there are changes as
//! members are added and removed: whoever holds a link keeps it, and learns that it has ended.

mod breakers;
mod forwarder;
mod passage;
mod replacing;
mod replication_handle;
mod state_change;
mod status;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use arc_swap::ArcSwap;
use tokio::sync::{Semaphore, mpsc};
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Protocols};
use tombolo_replication::acknowledgements::{Contact, Known};
use tombolo_replication::circuit_breaker;
use tombolo_replication::clock_skew::ClockSkew;
use tombolo_replication::collection::Said;
use tombolo_replication::lag::Lag;

pub use self::breakers::BreakerStatus;
pub(crate) use self::breakers::{Breakers, Path};
pub(crate) use self::forwarder::{Caller, Forwarder, Job, PROBES_IN_FLIGHT_MAX};
pub use self::forwarder::{ForwardError, ForwardReply, ForwardRequest};
use self::passage::Passage;
pub(crate) use self::replication_handle::{
    Ask, ConnectAnew, PauseChanged, PeerCalled, Question, ReplicationHandle,
};
use self::state_change::StateChange;
pub use self::status::{LinkState, LinkStatus};
use crate::clock::{monotonic_ms, wall_ms};
use crate::connection::ConnectionError;
use crate::watch;

/// Frames that may wait to be sent to one peer beside its batches.
pub(crate) const OUTBOX_FRAMES_MAX: usize = 256;

/// Calls about tables and members of one peer that may wait to be decided.
pub(crate) const CALLS_MAX: usize = 64;

/// All peers of a region.
#[derive(Debug)]
pub(crate) struct Links {
    own: RegionId,
    peers: ArcSwap<BTreeMap<RegionId, Arc<Link>>>,
    /// Told whenever a peer's vector has grown or a heartbeat is answered, and when a peer has come or gone.
    acknowledged: watch::Sender<u64>,
}

/// One peer.
#[derive(Debug)]
pub(crate) struct Link {
    own: RegionId,
    pub(crate) peer: RegionId,
    /// Where it is dialled.
    pub(crate) address: (String, u16),
    /// The change that added it, where one has.
    pub(crate) since: Option<Dot>,
    facts: Mutex<Facts>,
    pub(crate) breakers: Arc<Breakers>,
    /// Told when the link is paused here, no longer is, or has ended.
    passage: watch::Sender<Passage>,
    /// What keeps the connection to the peer, once the region is open.
    replication: OnceLock<ReplicationHandle>,
    /// What has it answer requests, once the region is open.
    forwarder: OnceLock<Forwarder>,
    /// The right to have a call decided here.
    pub(crate) calls: Arc<Semaphore>,
    acknowledged: watch::Sender<u64>,
    /// Told when the peer has a new connection for forwarding.
    forwarding: watch::Sender<u64>,
    /// Told when the peer has a new connection for comparing.
    verifying: watch::Sender<u64>,
    /// Told when the peer has a new connection for catching up.
    catching_up: watch::Sender<u64>,
}

/// What is known of a peer.
#[derive(Debug)]
pub(crate) struct Facts {
    pub(crate) breaker: circuit_breaker::State,
    /// Why it is not up.
    pub(crate) reason: Option<String>,
    pub(crate) paused_by_peer: bool,
    pub(crate) needs_snapshot: bool,
    /// Whether the peer knows another history of this very replica.
    pub(crate) is_forked: bool,
    /// The life of the peer that has said that it knows the earlier lives of this region as they are.
    pub(crate) confirmed_by: Option<ReplicaId>,
    pub(crate) lag: Lag,
    /// The staleness against the peer, by its answers to heartbeats (see `region::staleness`).
    pub(crate) answered: Lag,
    /// When it was last heard, or what it had said before still waited to be taken in.
    pub(crate) last_heard_ms: Option<u64>,
    /// When anything of it has last arrived.
    pub(crate) last_spoke_ms: Option<u64>,
    pub(crate) rtt_us: Option<u64>,
    pub(crate) clock_skew: ClockSkew,
    /// What the peer is known to have, durably, and to show.
    pub(crate) known: Known,
    /// Since when it has been the life that it is.
    pub(crate) lives_since_ms: u64,
    /// What of that it has said itself, and is shown here as well.
    pub(crate) said: Said,
    /// Who orders tables and members by its settings, as it has last said.
    pub(crate) orderer: Option<RegionId>,
    /// The protocol of its last greeting.
    pub(crate) protocol: Option<u8>,
    pub(crate) in_flight_bytes: u64,
    pub(crate) bytes_sent: u64,
    pub(crate) bytes_received: u64,
    pub(crate) batches_sent: u64,
    /// When a process of the peer was told that it may go on, where it has not connected since.
    pub(crate) let_go_on_ms: Option<u64>,
    /// To the connection on which the peer ships to us.
    outbox: Option<(u64, mpsc::Sender<Frame>)>,
    connections: u64,
    state_change: StateChange,
}

impl Links {
    /// The links of `own`, of which there are none yet.
    pub(crate) fn new(own: RegionId) -> Self {
        Self { own, peers: ArcSwap::default(), acknowledged: watch::Sender::new(0) }
    }

    /// A link with `peer`, in the place of one that there was.
    pub(crate) fn add(
        &self,
        peer: RegionId,
        address: (String, u16),
        since: Option<Dot>,
        paused: bool,
    ) -> Arc<Link> {
        let link = Arc::new(Link {
            own: self.own,
            peer,
            address,
            since,
            facts: Mutex::new(Facts::new()),
            breakers: Arc::new(Breakers::new(peer)),
            passage: watch::Sender::new(Passage::of(paused)),
            replication: OnceLock::new(),
            forwarder: OnceLock::new(),
            calls: Arc::new(Semaphore::new(CALLS_MAX)),
            acknowledged: self.acknowledged.clone(),
            forwarding: watch::Sender::new(0),
            verifying: watch::Sender::new(0),
            catching_up: watch::Sender::new(0),
        });
        self.change(|peers| {
            peers.insert(peer, Arc::clone(&link));
        });
        link
    }

    /// Takes the link with `peer` out and ends it.
    pub(crate) fn remove(&self, peer: RegionId) -> Option<Arc<Link>> {
        let link = self.get(&peer)?;
        self.change(|peers| {
            peers.remove(&peer);
        });
        link.passage.send_replace(Passage::Ended);
        Some(link)
    }

    /// One thread changes the links, so nothing is lost between reading and writing.
    fn change(&self, change: impl FnOnce(&mut BTreeMap<RegionId, Arc<Link>>)) {
        let mut peers = BTreeMap::clone(&self.peers.load());
        change(&mut peers);
        self.peers.store(Arc::new(peers));
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// The region at this end.
    pub(crate) fn own(&self) -> RegionId {
        self.own
    }

    pub(crate) fn get(&self, peer: &RegionId) -> Option<Arc<Link>> {
        self.peers.load().get(peer).cloned()
    }

    /// All that there are now.
    pub(crate) fn all(&self) -> Vec<Arc<Link>> {
        self.peers.load().values().cloned().collect()
    }

    /// What `to` may be told of the other peers, by replica.
    pub(crate) fn others(&self, to: RegionId) -> Vec<(ReplicaId, VersionVector)> {
        let others = self.all().into_iter().filter(|link| link.peer != to);
        others.filter_map(|link| link.facts().known.to_pass_on()).collect()
    }

    /// A peer tells what it knows of others.
    pub(crate) fn are_said(&self, others: &[(ReplicaId, VersionVector)]) {
        for (replica, vector) in others {
            // Of this region nobody needs to be told, and others may have members of their own.
            if let Some(link) = self.get(&replica.region)
                && link.is_said(*replica, vector)
            {
                self.somebody_begins();
            }
        }
    }

    /// A region begins, and perhaps has forgotten something: what any of them has said
    /// before counts no more towards forgetting removals.
    pub(crate) fn somebody_begins(&self) {
        self.all().iter().for_each(|link| link.facts().said.forget());
    }

    /// Changes whenever a peer's vector grows, and with each answer to a heartbeat.
    pub(crate) fn watch_acknowledged(&self) -> watch::Receiver<u64> {
        self.acknowledged.subscribe()
    }
}

impl Facts {
    fn new() -> Self {
        Self {
            breaker: circuit_breaker::State::Open { until_ms: 0 },
            reason: None,
            paused_by_peer: false,
            needs_snapshot: false,
            is_forked: false,
            confirmed_by: None,
            lag: Lag::new(monotonic_ms(), 0),
            answered: Lag::new(monotonic_ms(), u64::MAX),
            last_heard_ms: None,
            last_spoke_ms: None,
            rtt_us: None,
            clock_skew: ClockSkew::default(),
            known: Known::default(),
            lives_since_ms: 0,
            said: Said::default(),
            orderer: None,
            protocol: None,
            in_flight_bytes: 0,
            bytes_sent: 0,
            bytes_received: 0,
            batches_sent: 0,
            let_go_on_ms: None,
            outbox: None,
            connections: 0,
            state_change: StateChange::new(wall_ms()),
        }
    }

    /// Something of the peer has arrived.
    pub(crate) fn hears(&mut self) {
        self.last_spoke_ms = Some(monotonic_ms());
        self.last_heard_ms = self.last_spoke_ms;
    }

    /// Whether the peer speaks for itself.
    pub(crate) fn contact(&self) -> Contact {
        self.breaker.into()
    }

    /// Whether there is a connection on which the peer ships to us.
    pub(crate) fn is_connected(&self) -> bool {
        self.outbox.is_some()
    }
}

impl Link {
    /// The facts, for a moment.
    pub(crate) fn facts(&self) -> MutexGuard<'_, Facts> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the peer is known to run a release without agreement.
    pub(crate) fn lacks_agreement(&self) -> bool {
        self.facts().protocol.is_some_and(|protocol| protocol < Protocols::WITH_AGREEMENT)
    }

    pub(crate) fn is_paused(&self) -> bool {
        *self.passage.borrow() == Passage::Paused
    }

    /// Whether nothing may pass: it is paused here, or has ended.
    pub(crate) fn is_closed(&self) -> bool {
        *self.passage.borrow() != Passage::Open
    }

    /// Whether the peer is no longer a member.
    pub(crate) fn has_ended(&self) -> bool {
        *self.passage.borrow() == Passage::Ended
    }

    /// Pauses or resumes it; one that has ended stays so.
    pub(crate) fn set_paused(&self, paused: bool) {
        self.passage.send_if_modified(|passage| {
            let is_other = *passage != Passage::Ended && *passage != Passage::of(paused);
            if is_other {
                *passage = Passage::of(paused);
            }
            is_other
        });
    }

    /// Ends when nothing may pass any more, with the reason that a connection is closed for.
    pub(crate) async fn closed(&self) -> ConnectionError {
        let mut passage = self.passage.subscribe();
        // The sender lives as long as the link.
        let closed = passage.wait_for(|passage| *passage != Passage::Open).await;
        closed.map_or(ConnectionError::Stopped, |passage| passage.refusal(self.peer))
    }

    /// Ends when the peer is no longer a member.
    pub(crate) async fn ended(&self) {
        let mut passage = self.passage.subscribe();
        // The sender lives as long as the link.
        passage.wait_for(|passage| *passage == Passage::Ended).await.ok();
    }

    /// What keeps the connection, and what has requests answered: made once the region is open.
    pub(crate) fn is_served_by(&self, replication: ReplicationHandle, forwarder: Forwarder) {
        self.replication.get_or_init(|| replication);
        self.forwarder.get_or_init(|| forwarder);
    }

    pub(crate) fn replication(&self) -> Option<&ReplicationHandle> {
        self.replication.get()
    }

    pub(crate) fn forwarder(&self) -> Option<&Forwarder> {
        self.forwarder.get()
    }

    /// Whether the peer can be asked something: connected both ways, and heard lately.
    pub(crate) fn is_usable(&self, silence_ms_max: u64) -> bool {
        let now_ms = monotonic_ms();
        let facts = self.facts();
        let heard =
            facts.last_heard_ms.is_some_and(|at| now_ms.saturating_sub(at) <= silence_ms_max);
        let closed = facts.breaker == circuit_breaker::State::Closed;
        heard && closed && !facts.paused_by_peer && !self.is_closed()
    }

    /// The peer says at the beginning of a connection who it is and what it has: less than before,
    /// where it has lost its directory.
    pub(crate) fn begin_from(&self, replica: ReplicaId, vector: &VersionVector) {
        {
            let mut facts = self.facts();
            if facts.known.replica() != Some(replica) {
                facts.lives_since_ms = monotonic_ms();
            }
            facts.known.begins(replica, vector);
        }
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// The peer calls as `replica`, and has `vector`, durably.
    pub(crate) fn greet(&self, replica: ReplicaId, vector: &VersionVector) {
        self.facts().known.greets(replica, vector);
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Whether the peer orders by its own settings and not by those here, by which `ours` does, or the other way
    /// round.
    pub(crate) fn disagrees(&self, ours: RegionId) -> bool {
        let theirs = self.facts().orderer;
        theirs.is_some_and(|theirs| (theirs == self.peer) != (ours == self.peer))
    }

    /// The peer, as `replica`, has set these changes aside.
    pub(crate) fn sets_aside(&self, replica: ReplicaId, dots: &[Dot]) {
        self.facts().known.sets_aside(replica, dots);
    }

    /// The peer acknowledges `vector`: it has it, durably.
    pub(crate) fn acknowledge(&self, vector: &VersionVector) {
        let is_news = self.facts().known.says(vector);
        if is_news {
            self.acknowledged.send_modify(|count| *count += 1);
        }
    }

    /// The peer has answered a heartbeat that was sent `rtt_us` ago, with the `vector` that it shows. This
    /// region shows `shown`.
    pub(crate) fn answers(&self, rtt_us: u64, vector: VersionVector, shown: &VersionVector) {
        let (now_ms, ago_ms) = (monotonic_ms(), rtt_us.div_ceil(1_000));
        self.facts().answered.heard(now_ms, ago_ms, vector, shown);
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Another peer says that this one is `replica` and has `vector`, durably. Answers whether that is a
    /// life that began where it cannot be heard.
    fn is_said(&self, replica: ReplicaId, vector: &VersionVector) -> bool {
        let (is_news, begins_anew) = {
            let mut facts = self.facts();
            let contact = facts.contact();
            let is_news = facts.known.is_said(contact, replica, vector);
            (is_news, contact == Contact::Cut && facts.said.lives_as(replica))
        };
        if is_news {
            self.acknowledged.send_modify(|count| *count += 1);
        }
        begins_anew
    }

    /// A connection takes the place of the one before; answers its number and what is to be sent
    /// on it.
    pub(crate) fn open_outbox(&self) -> (u64, mpsc::Receiver<Frame>) {
        let (sender, receiver) = mpsc::channel(OUTBOX_FRAMES_MAX);
        let mut facts = self.facts();
        facts.connections += 1;
        facts.let_go_on_ms = None;
        let connection = facts.connections;
        facts.outbox = Some((connection, sender));
        (connection, receiver)
    }

    /// Ends the connection on which the peer ships to us, where there is one.
    pub(crate) fn hang_up(&self) {
        let (connection, _) = self.open_outbox();
        self.close_outbox(connection);
    }

    /// The connection of that number has ended.
    pub(crate) fn close_outbox(&self, connection: u64) {
        let mut facts = self.facts();
        if facts.outbox.as_ref().is_some_and(|(open, _)| *open == connection) {
            facts.outbox = None;
        }
    }

    /// Sends a frame on the connection on which the peer ships to us; false where there is none or
    /// too much waits on it.
    pub(crate) fn try_send(&self, frame: Frame) -> bool {
        let outbox = self.facts().outbox.as_ref().map(|(_, sender)| sender.clone());
        outbox.is_some_and(|sender| sender.try_send(frame).is_ok())
    }
}

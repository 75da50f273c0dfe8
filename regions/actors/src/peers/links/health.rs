//! A link's health tells whether its peer is connected and heard, and what the last handshake showed.

use tokio::sync::mpsc;
use tombolo_causality::RegionId;
use tombolo_protocol::Frame;
use tombolo_replication::acknowledgements::PeerContact;
use tombolo_replication::circuit_breaker::BreakerState;
use tombolo_replication::clock_skew::ClockSkew;

use super::Link;
use super::impairment::PeerImpairment;
use super::state_change::StateChange;
use crate::host::clock::{monotonic_ms, wall_ms};

/// The capacity of one peer's queue of control frames.
const OUTBOX_FRAMES_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct LinkHealth {
    pub(crate) breaker: BreakerState,
    /// The reason why the link is not up.
    pub(crate) reason: Option<String>,
    pub(crate) paused_by_peer: bool,
    /// The last time that the peer sent data, or that its data was still waiting for the intake.
    pub(crate) last_heard_ms: Option<u64>,
    /// The last time that data arrived from the peer.
    pub(crate) last_received_ms: Option<u64>,
    pub(crate) rtt_us: Option<u64>,
    pub(crate) clock_skew: ClockSkew,
    /// The sequencer in the peer's settings, as last reported.
    pub(crate) sequencer: Option<RegionId>,
    /// The protocol of the last handshake, even if it was refused as too old.
    pub(crate) protocol: Option<u8>,
    /// True if the last dial has found a release that is too old for a link.
    pub(crate) is_too_old: bool,
    /// The time at which the peer's identity check was answered, until it connects.
    pub(crate) identified_at_ms: Option<u64>,
    /// The obstacles that the peer reports or that the connections show.
    pub(super) impairment: PeerImpairment,
    pub(super) state_change: StateChange,
    /// The number and the send queue of the inbound connection.
    outbox: Option<(u64, mpsc::Sender<Frame>)>,
    connections: u64,
}

impl LinkHealth {
    pub(super) fn new() -> Self {
        Self {
            breaker: BreakerState::Open { until_ms: 0 },
            reason: None,
            paused_by_peer: false,
            last_heard_ms: None,
            last_received_ms: None,
            rtt_us: None,
            clock_skew: ClockSkew::default(),
            sequencer: None,
            protocol: None,
            is_too_old: false,
            identified_at_ms: None,
            impairment: PeerImpairment::new(),
            state_change: StateChange::new(wall_ms()),
            outbox: None,
            connections: 0,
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
    /// Returns true if the peer is known to run: it is connected, or it answers with a release that is too old.
    pub(crate) fn is_peer_running(&self) -> bool {
        let is_dialled = !self.is_closed();
        let health = self.health();
        health.is_connected() || health.is_too_old && is_dialled
    }

    /// Returns true if the link is connected and not paused, and the peer is not silent.
    pub(crate) fn is_usable(&self, silence_ms_max: u64) -> bool {
        let now_ms = monotonic_ms();
        let health = self.health();
        let heard =
            health.last_heard_ms.is_some_and(|at| now_ms.saturating_sub(at) <= silence_ms_max);
        let closed = health.breaker == BreakerState::Closed;
        heard && closed && !health.paused_by_peer && !self.is_closed()
    }

    /// Returns true if the peer's settings and the local ones, which name `ours`, disagree on whether the
    /// peer is the sequencer.
    pub(crate) fn disagrees_on_sequencer(&self, ours: RegionId) -> bool {
        let theirs = self.health().sequencer;
        theirs.is_some_and(|theirs| (theirs == self.peer) != (ours == self.peer))
    }

    /// Registers a new inbound connection in place of the previous one. Returns its number and its send
    /// queue.
    pub(crate) fn open_outbox(&self) -> (u64, mpsc::Receiver<Frame>) {
        let (sender, receiver) = mpsc::channel(OUTBOX_FRAMES_MAX);
        let mut health = self.health();
        health.connections += 1;
        health.identified_at_ms = None;
        let connection = health.connections;
        health.outbox = Some((connection, sender));
        health.record_inbound_connection();
        (connection, receiver)
    }

    /// Closes the inbound connection, if any.
    pub(crate) fn close_inbound(&self) {
        let (connection, _) = self.open_outbox();
        self.close_outbox(connection);
    }

    pub(crate) fn close_outbox(&self, connection: u64) {
        let mut health = self.health();
        if health.outbox.as_ref().is_some_and(|(open, _)| *open == connection) {
            health.outbox = None;
            health.record_directions();
        }
    }

    /// Queues a frame on the inbound connection. Returns false if there is none or its queue is full.
    pub(crate) fn try_send(&self, frame: Frame) -> bool {
        let outbox = self.health().outbox.as_ref().map(|(_, sender)| sender.clone());
        outbox.is_some_and(|sender| sender.try_send(frame).is_ok())
    }
}

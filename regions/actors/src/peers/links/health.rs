//! A link's health tells whether its peer is connected and heard, and what the last handshake showed.

use tokio::sync::mpsc;
use tombolo_causality::RegionId;
use tombolo_protocol::Frame;
use tombolo_replication::acknowledgements::PeerContact;
use tombolo_replication::circuit_breaker::BreakerState;
use tombolo_replication::clock_skew::ClockSkew;
use tombolo_replication::state_transfer::coordinator::STALL_MS_MAX;

use super::Link;
use super::status::StateChange;
use crate::error::Impairment;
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

    /// Call this after either connection has begun or ended.
    pub(crate) fn record_directions(&mut self) {
        let is_two_way = self.is_connected() && self.breaker == BreakerState::Closed;
        let since_ms = &mut self.impairment.disconnected_since_ms;
        *since_ms = (!is_two_way).then(|| since_ms.unwrap_or_else(monotonic_ms));
    }

    /// A peer that connects anew after it said that it stops has restarted.
    fn record_inbound_connection(&mut self) {
        self.impairment.notice.take_if(|notice| notice.impairment == Impairment::Stopping);
        self.record_directions();
    }

    /// Records what the peer says of itself. That holds for `valid_ms`.
    pub(crate) fn record_impairment(&mut self, impairment: Option<Impairment>, valid_ms: u64) {
        let now_ms = monotonic_ms();
        let before = self.notice();
        self.impairment.notice = impairment.map(|impairment| {
            // A peer reports a stall only after it has lasted that long.
            let lasted_ms = if impairment == Impairment::DiskStalled { valid_ms } else { 0 };
            let since_ms = before.map_or(now_ms.saturating_sub(lasted_ms), |it| it.since_ms);
            ImpairmentNotice { impairment, since_ms, until_ms: now_ms + valid_ms }
        });
    }

    fn notice(&self) -> Option<ImpairmentNotice> {
        self.impairment.notice.filter(|notice| monotonic_ms() <= notice.until_ms)
    }

    /// Returns the impairment that the peer reports, and its duration in ms.
    pub(crate) fn impairment(&self) -> Option<(Impairment, u64)> {
        self.notice().map(|it| (it.impairment, monotonic_ms().saturating_sub(it.since_ms)))
    }

    /// Returns the time for which a direction has been missing, or `None` if both are connected.
    pub(crate) fn disconnected_ms(&self) -> Option<u64> {
        self.impairment.disconnected_since_ms.map(|since| monotonic_ms().saturating_sub(since))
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

    /// Returns true if the peer's log may still arrive: its connection is open, has just ended, or is only paused.
    pub(crate) fn may_ship(&self) -> bool {
        let health = self.health();
        let has_just_ended = health.disconnected_ms().is_some_and(|ms| ms < STALL_MS_MAX);
        health.is_connected() || has_just_ended || health.paused_by_peer || self.is_paused()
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

/// A peer that is heard may still be unfit as a home: it says so, or only one of the two can dial.
///
/// All times are monotonic ms.
#[derive(Debug)]
pub(super) struct PeerImpairment {
    /// Set while the connection of either direction is missing.
    disconnected_since_ms: Option<u64>,
    notice: Option<ImpairmentNotice>,
}

/// A peer's report of its own impairment. It expires unless the peer repeats it.
#[derive(Clone, Copy, Debug)]
struct ImpairmentNotice {
    impairment: Impairment,
    since_ms: u64,
    until_ms: u64,
}

impl PeerImpairment {
    pub(super) fn new() -> Self {
        Self { disconnected_since_ms: Some(monotonic_ms()), notice: None }
    }
}

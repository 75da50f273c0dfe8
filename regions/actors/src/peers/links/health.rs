//! A link's health tells whether its peer is connected and heard, and what the last handshake showed.

use core::time::Duration;

use tombolo_causality::{RegionId, ReplicaId};
use tombolo_replication::acknowledgements::PeerContact;
use tombolo_replication::circuit_breaker::BreakerState;
use tombolo_replication::clock_skew::ClockSkew;
use tombolo_replication::state_transfer::coordinator::STALL_MS_MAX;
use tombolo_replication::timeouts;

use super::Link;
use super::inbound::OpenInbound;
use super::status::StateChange;
use crate::error::Impairment;
use crate::host::clock::{monotonic_ms, wall_ms};

/// The time after an outage until a dial that had begun in it gets through. TCP repeats its first packet once a second.
const REDIAL_MS: u64 = 1_000;

/// The time after a breaker has opened in which TCP usually repairs a loss.
const REPAIR_MS: u64 = 3_000;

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
    /// The dials in a row that reached the peer's machine, and then timed out.
    pub(crate) handshake_timeouts: u32,
    /// True while the padding of the peer's latest connection is overdue.
    pub(crate) is_padding_overdue: bool,
    /// The end of the latest check of the path.
    pub(crate) path_check_until_ms: u64,
    /// The last time that a check of the path saw the end of an outage.
    path_returned_ms: Option<u64>,
    /// The obstacles that the peer reports or that the connections show.
    pub(super) impairment: PeerImpairment,
    pub(super) state_change: StateChange,
    pub(super) inbound: Option<OpenInbound>,
    /// The number of the latest inbound connection.
    pub(super) connections: u64,
    /// The replica that the peer's latest hello for replication has named.
    pub(super) dialer: Option<ReplicaId>,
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
            handshake_timeouts: 0,
            is_padding_overdue: false,
            path_check_until_ms: 0,
            path_returned_ms: None,
            impairment: PeerImpairment::new(),
            state_change: StateChange::new(wall_ms()),
            inbound: None,
            connections: 0,
            dialer: None,
        }
    }

    pub(crate) fn record_activity(&mut self) {
        self.last_received_ms = Some(monotonic_ms());
        self.last_heard_ms = self.last_received_ms;
    }

    pub(crate) fn contact(&self) -> PeerContact {
        self.breaker.into()
    }

    /// Returns true if an inbound connection is open, and not silent.
    pub(crate) fn is_connected(&self) -> bool {
        self.inbound.as_ref().is_some_and(|inbound| !inbound.is_silent)
    }

    /// Call this after either connection has begun, fallen silent or ended.
    pub(crate) fn record_directions(&mut self) {
        let works = [self.is_connected(), self.breaker == BreakerState::Closed];
        for (since_ms, works) in self.impairment.missing_since_ms.iter_mut().zip(works) {
            *since_ms = (!works).then(|| since_ms.unwrap_or_else(monotonic_ms));
        }
    }

    pub(crate) fn record_path_return(&mut self) {
        self.path_returned_ms = Some(monotonic_ms());
    }

    fn queue_allowance_ms(&self) -> u64 {
        timeouts::queue_allowance_ms(self.rtt_us.unwrap_or(0) / 1_000)
    }

    /// Returns the part of a silence or a disconnection that neither a queue nor an outage that has ended explains. A
    /// queue closes no connection.
    pub(crate) fn unexplained_ms(&self, lasted_ms: u64) -> u64 {
        let allowance_ms = if self.inbound.is_some() { self.queue_allowance_ms() } else { 0 };
        let since_return = |at_ms| monotonic_ms().saturating_sub(at_ms + REDIAL_MS);
        lasted_ms
            .saturating_sub(allowance_ms)
            .min(self.path_returned_ms.map_or(u64::MAX, since_return))
    }

    /// A peer that connects anew after it said that it stops has restarted.
    pub(super) fn record_inbound_connection(&mut self) {
        self.identified_at_ms = None;
        self.is_padding_overdue = false;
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
        let since_ms = self.impairment.missing_since_ms.into_iter().flatten().min()?;
        Some(monotonic_ms().saturating_sub(since_ms))
    }
}

impl Link {
    /// Lengthens a time limit for the queue that the last round trip has shown.
    pub(crate) fn with_queue_allowance(&self, limit: Duration) -> Duration {
        limit + Duration::from_millis(self.health().queue_allowance_ms())
    }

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

    /// Returns true if the link is usable, or its connection is open and has been silent no longer than TCP may need
    /// to repair a loss.
    pub(crate) fn may_be_receiving(&self, silence_ms_max: u64) -> bool {
        let is_repairing = {
            let health = self.health();
            let failed_ms = health.disconnected_ms().map(|ms| health.unexplained_ms(ms));
            health.inbound.is_some() && failed_ms.is_some_and(|ms| ms < REPAIR_MS)
        };
        is_repairing || self.is_usable(silence_ms_max)
    }

    /// Returns true if the peer's log may still arrive: its connection works, has just failed, or is only paused.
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
}

/// A peer that is heard may still be unfit as a home: it says so, or only one of the two can dial.
///
/// All times are monotonic ms.
#[derive(Debug)]
pub(super) struct PeerImpairment {
    /// For the inbound and the outbound connection, the time since which it is missing or silent.
    missing_since_ms: [Option<u64>; 2],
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
        Self { missing_since_ms: [Some(monotonic_ms()); 2], notice: None }
    }
}

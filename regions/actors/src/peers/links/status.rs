//! The link status describes a link to operators.

use core::fmt;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_replication::circuit_breaker::BreakerState;
use tombolo_replication::clock_skew::WrongClock;

use super::{BreakerStatus, Link};
use crate::error::Impairment;
use crate::host::clock::{monotonic_ms, wall_ms};
use crate::peers::connection::LARGE_PACKETS_LOST;

/// The health of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LinkState {
    /// The peer's changes arrive with about the network's latency.
    Up,
    /// The link is connected, but the peer's changes arrive late.
    Lagging,
    /// An operator has paused it, here or there.
    Paused,
    /// The peer is silent or disconnected.
    Down,
    /// The peer needs changes that the journal no longer holds.
    NeedsSnapshot,
}

impl fmt::Display for LinkState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Up => "up",
            Self::Lagging => "lagging",
            Self::Paused => "paused",
            Self::Down => "down",
            Self::NeedsSnapshot => "needs_snapshot",
        })
    }
}

/// A link at one moment.
#[derive(Clone, Debug)]
pub struct LinkStatus {
    /// The region at its other end.
    pub peer: RegionId,
    /// Its state.
    pub state: LinkState,
    /// The time at which that state began, in ms since 1970.
    pub since_ms: u64,
    /// The reason why the link is not up.
    pub reason: Option<String>,
    /// The impairment that the peer reports.
    pub impairment: Option<Impairment>,
    /// The state of the replication breaker.
    pub breaker: BreakerState,
    /// The breakers of replication, forwarding and quorums.
    pub breakers: [BreakerStatus; 3],
    /// This region's lag behind the peer, in ms.
    pub inbound_lag_ms: u64,
    /// The time since the peer was last active, in ms.
    pub last_heard_ms: Option<u64>,
    /// The local changes that the peer has not acknowledged. All count if it has been silent since the start.
    pub outbound_pending_changes: u64,
    /// The approximate size of the local changes that the peer has not acknowledged.
    pub outbound_pending_bytes: u64,
    /// Sent and not yet acknowledged, in bytes.
    pub in_flight_bytes: u64,
    /// The last round trip, in ms.
    pub rtt_ms: Option<f64>,
    /// The peer's wall clock minus this region's, in ms, if known.
    pub clock_skew_ms: Option<i64>,
    /// The clock at fault, if the skew exceeds the limit.
    pub wrong_clock: Option<WrongClock>,
    /// The total of bytes sent.
    pub bytes_sent: u64,
    /// The total of bytes received.
    pub bytes_received: u64,
    /// The total of batches sent.
    pub batches_sent: u64,
}

/// The lag above which a link counts as lagging. It allows for the latency and a few heartbeats.
pub(super) const LAGGING_MS: u64 = 1_000;

impl Link {
    /// Returns the current status. `visible` is this region's vector, and `bytes_after` gives the size of a
    /// local stream after a sequence.
    pub(crate) fn status(
        &self,
        visible: &VersionVector,
        silence_ms_max: u64,
        bytes_after: impl Fn(&ReplicaId, u64) -> u64,
    ) -> LinkStatus {
        let now_ms = monotonic_ms();
        let paused = self.is_paused();
        let mut progress = self.progress();
        progress.lag.record_visible(visible);
        let inbound_lag_ms = progress.lag.at(now_ms);
        let needs_snapshot = progress.needs_snapshot;
        let own = visible.iter().filter(|(replica, _)| replica.region == self.own);
        let own = own.map(|(own, seq)| (own, seq, progress.known.direct().get(&own)));
        let pending: Vec<_> = own.filter(|(_, seq, acknowledged)| acknowledged < seq).collect();
        drop(progress);
        let bytes = pending.iter().map(|(own, _, acknowledged)| bytes_after(own, *acknowledged));
        let outbound_pending_bytes = bytes.sum();
        let traffic = *self.traffic();
        let mut health = self.health();
        let last_heard_ms = health.last_heard_ms.map(|at| now_ms.saturating_sub(at));
        let silent = last_heard_ms.is_none_or(|ago| ago > silence_ms_max);
        let (state, reason) = if paused {
            (LinkState::Paused, Some("paused here".to_owned()))
        } else if health.paused_by_peer {
            (LinkState::Paused, Some(format!("paused by {}", self.peer)))
        } else if needs_snapshot {
            let reason = "the peer needs changes that are no longer in the journal";
            (LinkState::NeedsSnapshot, Some(reason.to_owned()))
        } else if silent || health.breaker != BreakerState::Closed {
            let reason =
                health.reason.clone().unwrap_or_else(|| "no messages from the peer".to_owned());
            (LinkState::Down, Some(reason))
        } else if health.disconnected_ms().is_some_and(|ms| ms > silence_ms_max) {
            let reason = format!("{} cannot connect to this region", self.peer);
            let with_cause = || format!("{reason}: {LARGE_PACKETS_LOST}");
            (LinkState::Down, Some(if health.is_padding_overdue { with_cause() } else { reason }))
        } else if inbound_lag_ms > LAGGING_MS {
            (
                LinkState::Lagging,
                Some("the peer's latest changes are not applied here yet".to_owned()),
            )
        } else {
            (LinkState::Up, None)
        };
        let breakers = self.breakers.status(health.breaker);
        let wall_ms = wall_ms();
        let heard_at_ms = last_heard_ms.map(|ago| wall_ms.saturating_sub(ago));
        let breaker_since_ms = breakers[0].history.since_ms();
        LinkStatus {
            peer: self.peer,
            state,
            since_ms: health.state_change.observe(state, wall_ms, heard_at_ms, breaker_since_ms),
            reason,
            impairment: health.impairment().map(|(impairment, _)| impairment),
            breaker: health.breaker,
            breakers,
            inbound_lag_ms,
            last_heard_ms,
            outbound_pending_changes: pending.iter().map(|(_, seq, known)| seq - known).sum(),
            outbound_pending_bytes,
            in_flight_bytes: traffic.in_flight_bytes,
            #[expect(clippy::cast_precision_loss, reason = "a round trip has few digits")]
            rtt_ms: health.rtt_us.map(|us| us as f64 / 1_000.0),
            // The caller fills these two in, because they need all links.
            clock_skew_ms: None,
            wrong_clock: None,
            bytes_sent: traffic.bytes_sent,
            bytes_received: traffic.bytes_received,
            batches_sent: traffic.batches_sent,
        }
    }
}

/// The time at which a link entered its state. All times are wall times, in ms since 1970.
///
/// The state is derived on demand, so a change is dated when it is first observed.
#[derive(Debug)]
pub(super) struct StateChange {
    state: LinkState,
    at_ms: u64,
    breaker_since_ms: u64,
}

impl StateChange {
    /// A new link starts down.
    pub(super) fn new(now_ms: u64) -> Self {
        Self { state: LinkState::Down, at_ms: now_ms, breaker_since_ms: now_ms }
    }

    /// Records `state` and returns when it began. An outage begins when the peer was last heard.
    pub(super) fn observe(
        &mut self,
        state: LinkState,
        now_ms: u64,
        heard_at_ms: Option<u64>,
        breaker_since_ms: u64,
    ) -> u64 {
        // The replication breaker reveals changes between two observations.
        let has_switched = breaker_since_ms != self.breaker_since_ms;
        let has_changed = state != self.state;
        let at_ms = match (state, heard_at_ms) {
            (LinkState::Down, Some(heard_at_ms)) if has_changed || has_switched => heard_at_ms,
            (LinkState::Up, _) if has_switched => breaker_since_ms,
            _ if has_changed => now_ms,
            _ => self.at_ms,
        };
        *self = Self { state, at_ms, breaker_since_ms };
        at_ms
    }
}

#[cfg(test)]
mod tests {
    use super::LinkState::{Down, Lagging, Paused, Up};
    use super::*;

    #[test]
    fn a_link_state_keeps_the_time_at_which_it_began() {
        let mut change = StateChange::new(1);
        for (state, now_ms, heard_at_ms, breaker_since_ms, expected) in [
            (Down, 10, None, 2, 1),
            (Up, 20, Some(19), 15, 15),
            (Up, 30, Some(29), 15, 15),
            (Up, 40, Some(39), 35, 35),
            (Lagging, 50, Some(49), 35, 50),
            (Down, 60, Some(52), 58, 52),
            (Down, 70, Some(69), 58, 52),
            (Paused, 80, Some(69), 58, 80),
            (Paused, 90, Some(69), 81, 80),
        ] {
            let since_ms = change.observe(state, now_ms, heard_at_ms, breaker_since_ms);
            assert_eq!(since_ms, expected, "at {now_ms}");
        }
    }
}

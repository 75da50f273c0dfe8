//! A peer that is heard may still be unfit as a home: it says so, or only one of the two can dial.

use tombolo_replication::circuit_breaker::BreakerState;

use super::LinkHealth;
use crate::host::clock::monotonic_ms;
use crate::status::health::Impairment;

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

impl LinkHealth {
    /// Call this after either connection has begun or ended.
    pub(crate) fn record_directions(&mut self) {
        let is_two_way = self.is_connected() && self.breaker == BreakerState::Closed;
        let since_ms = &mut self.impairment.disconnected_since_ms;
        *since_ms = (!is_two_way).then(|| since_ms.unwrap_or_else(monotonic_ms));
    }

    /// A peer that connects anew after it said that it stops has restarted.
    pub(super) fn record_inbound_connection(&mut self) {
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

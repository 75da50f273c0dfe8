//! The cadence holds all that the heartbeats of a region's links have in common.
//!
//! A wake-up costs more than a frame. So heartbeats and periodic checks share the ticks of the agreement.
//! Bounded reads and quick failovers depend on frequent heartbeats, and keep the links at the full rate.

use core::time::Duration;

use tokio::time::Instant;

use super::status::LAGGING_MS;
use crate::host::clock::monotonic_ms;
use crate::host::watch;

/// The time for which a bounded read keeps the links at the full rate.
const BOUNDED_READ_MS: u64 = 60_000;

/// Signals when idle links must return to the full rate.
#[derive(Debug, Default)]
pub(crate) struct Cadence(watch::Sender<CadenceState>);

#[derive(Debug, Default)]
pub(crate) struct CadenceState {
    /// The time from which the ticks count.
    origin: Option<Instant>,
    /// The shortest delay of any table's automatic failover.
    failover_after_ms: Option<u64>,
    full_rate_until_ms: u64,
    has_idle_links: bool,
    /// The last time that a bounded read woke idle links.
    woken_at_ms: Option<u64>,
}

impl Cadence {
    /// Changes the state, and wakes no link.
    fn update(&self, change: impl FnOnce(&mut CadenceState)) {
        self.0.send_if_modified(|state| {
            change(state);
            false
        });
    }

    pub(crate) fn set_origin(&self, origin: Option<Instant>) {
        self.update(|state| state.origin = origin);
    }

    /// Returns the next multiple of `period` since the origin.
    pub(crate) fn next_tick(&self, period: Duration) -> Instant {
        let now = Instant::now();
        let passed = now - self.0.borrow().origin.unwrap_or(now);
        let phase = u64::try_from(passed.as_nanos() % period.as_nanos().max(1)).unwrap_or(0);
        now + period.saturating_sub(Duration::from_nanos(phase))
    }

    pub(crate) fn set_failover_after_ms(&self, after_ms: Option<u64>) {
        self.update(|state| state.failover_after_ms = after_ms);
    }

    /// Returns the shortest silence that shows a link as lagging or begins a failover.
    pub(crate) fn silence_ms_max(&self) -> u64 {
        self.0.borrow().failover_after_ms.unwrap_or(u64::MAX).min(LAGGING_MS)
    }

    /// Registers an idle link. Returns false if bounded reads need the full rate.
    pub(crate) fn try_idle(&self) -> bool {
        let mut may_idle = false;
        self.update(|state| {
            may_idle = monotonic_ms() >= state.full_rate_until_ms;
            state.has_idle_links |= may_idle;
        });
        may_idle
    }

    /// Keeps the links at the full rate. Idle ones send a heartbeat at once.
    pub(crate) fn record_bounded_read(&self) {
        let now_ms = monotonic_ms();
        self.0.send_if_modified(|state| {
            state.full_rate_until_ms = now_ms + BOUNDED_READ_MS;
            if state.has_idle_links {
                state.woken_at_ms = Some(now_ms);
            }
            core::mem::take(&mut state.has_idle_links)
        });
    }

    pub(crate) fn woken_at_ms(&self) -> Option<u64> {
        self.0.borrow().woken_at_ms
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<CadenceState> {
        self.0.subscribe()
    }
}

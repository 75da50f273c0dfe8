//! A request breaker guards one kind of request to one peer.
//!
//! Only a closed breaker admits requests. The trial of a half-open breaker is a health check, never a
//! client's request: a failed trial would leave a write's outcome unknown.

use super::{BreakerFault, BreakerState};

/// The number of consecutive failed requests that opens a breaker.
pub const FAILURES_MAX: u32 = 5;

/// The time that an open breaker waits before a trial.
const COOLDOWN_MS: u64 = 500;

/// The state while the link is down. No trial is due until the link returns.
const LINK_DOWN: BreakerState = BreakerState::Open { until_ms: u64::MAX };

/// The circuit breaker for one kind of request to one peer.
#[derive(Debug)]
pub struct RequestBreaker {
    state: BreakerState,
    fault: Option<BreakerFault>,
    failures: u32,
}

impl Default for RequestBreaker {
    fn default() -> Self {
        Self { state: BreakerState::Closed, fault: None, failures: 0 }
    }
}

impl RequestBreaker {
    /// The present state.
    pub fn state(&self) -> BreakerState {
        self.state
    }

    /// The fault, unless the breaker is closed.
    pub fn fault(&self) -> Option<&BreakerFault> {
        self.fault.as_ref()
    }

    /// Records a successful request.
    pub fn succeeded(&mut self) {
        self.failures = 0;
    }

    /// A request failed. Requests that end while the breaker is open do not delay its trial.
    pub fn failed(&mut self, now_ms: u64, fault: BreakerFault) {
        if self.state == BreakerState::Closed {
            self.failures = self.failures.saturating_add(1);
            if self.failures >= FAILURES_MAX {
                self.trip(now_ms, fault);
            }
        }
    }

    /// The connection or a health check failed: the breaker opens at once.
    pub fn trip(&mut self, now_ms: u64, fault: BreakerFault) {
        if self.state != LINK_DOWN {
            self.state = BreakerState::Open { until_ms: now_ms.saturating_add(COOLDOWN_MS) };
            self.fault = Some(fault);
        }
    }

    /// A health check was sent. After the cooldown it is the trial.
    pub fn check_sent(&mut self, now_ms: u64) {
        if matches!(self.state, BreakerState::Open { until_ms } if until_ms <= now_ms) {
            self.state = BreakerState::HalfOpen;
        }
    }

    /// The health check was answered in time. The count of failures stays until a request succeeds, so
    /// a peer that passes checks and fails requests is cut off again by the next failure.
    pub fn check_passed(&mut self) {
        if self.state == BreakerState::HalfOpen {
            (self.state, self.fault) = (BreakerState::Closed, None);
        }
    }

    /// The replication link to the peer went down.
    pub fn link_down(&mut self, fault: BreakerFault) {
        (self.state, self.fault) = (LINK_DOWN, Some(fault));
    }

    /// The replication link completed a handshake, or its silence has ended.
    pub fn link_up(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::super::Cause;
    use super::*;

    fn fail(breaker: &mut RequestBreaker, now_ms: u64, times: u32) -> BreakerState {
        (0..times).for_each(|_| breaker.failed(now_ms, BreakerFault::new(Cause::Errors, "500")));
        breaker.state()
    }

    #[test]
    fn only_consecutive_failures_open_a_breaker() {
        let mut breaker = RequestBreaker::default();
        assert_eq!(fail(&mut breaker, 0, FAILURES_MAX - 1), BreakerState::Closed);
        breaker.succeeded();
        assert_eq!(fail(&mut breaker, 0, FAILURES_MAX - 1), BreakerState::Closed);
        assert_eq!(fail(&mut breaker, 0, 1), BreakerState::Open { until_ms: 500 });
        assert_eq!(fail(&mut breaker, 400, 1), BreakerState::Open { until_ms: 500 });
    }

    #[test]
    fn a_check_after_the_cooldown_closes_it_and_the_next_failure_reopens_it() {
        let mut breaker = RequestBreaker::default();
        fail(&mut breaker, 0, FAILURES_MAX);
        breaker.check_sent(499);
        breaker.check_passed();
        assert_eq!(breaker.state(), BreakerState::Open { until_ms: 500 });
        breaker.check_sent(500);
        assert_eq!(breaker.state(), BreakerState::HalfOpen);
        breaker.check_passed();
        assert_eq!((breaker.state(), breaker.fault()), (BreakerState::Closed, None));
        assert_eq!(fail(&mut breaker, 600, 1), BreakerState::Open { until_ms: 1_100 });
    }

    #[test]
    fn it_keeps_the_fault_of_the_link_until_the_link_returns() {
        let mut breaker = RequestBreaker::default();
        let silence = BreakerFault::new(Cause::Silence, "");
        breaker.link_down(silence.clone());
        breaker.trip(0, BreakerFault::new(Cause::Slowness, ""));
        breaker.check_sent(10_000);
        breaker.check_passed();
        assert_eq!(breaker.fault(), Some(&silence));
        breaker.link_up();
        assert_eq!((breaker.state(), breaker.fault()), (BreakerState::Closed, None));
    }
}

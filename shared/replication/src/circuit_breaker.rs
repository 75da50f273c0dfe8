//! A circuit breaker stops using an unresponsive link and retries it with jittered backoff.
//!
//! A connection alone does not prove health. The breaker judges a link by the peer's messages and refusals,
//! because a peer may connect and then refuse every batch. A closed breaker is in use, an open one waits, and
//! a half-open one has an attempt in progress.

mod history;
mod requests;

use core::fmt;

pub use self::history::{
    BreakerFault, BreakerHistory, Cause, REASON_CHARS_MAX, TRANSITIONS_MAX, Transition,
};
pub use self::requests::{FAILURES_MAX, RequestBreaker};

/// Bounds of a breaker.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The wait after the first failure.
    pub backoff_ms_min: u64,
    /// The longest wait. A link that stays up this long counts as healthy.
    pub backoff_ms_max: u64,
}

/// The state of a breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BreakerState {
    /// The link is in use.
    Closed,
    /// The link waits for its next attempt.
    Open {
        /// The earliest time of that attempt, in monotonic ms.
        until_ms: u64,
    },
    /// An attempt is under way.
    HalfOpen,
}

impl fmt::Display for BreakerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Closed => "closed",
            Self::Open { .. } => "open",
            Self::HalfOpen => "half_open",
        })
    }
}

/// The circuit breaker of one replication link.
#[derive(Debug)]
pub struct CircuitBreaker {
    limits: Limits,
    state: BreakerState,
    /// The number of failures since the peer last responded.
    failures: u32,
    /// The number of links that ended in a refusal since the last healthy one.
    refusals: u32,
    last_message_ms: u64,
}

impl CircuitBreaker {
    /// A breaker that lets the first attempt pass.
    pub fn new(limits: Limits) -> Self {
        let state = BreakerState::Open { until_ms: 0 };
        Self { limits, state, failures: 0, refusals: 0, last_message_ms: 0 }
    }

    /// Returns the current state.
    pub fn state(&self) -> BreakerState {
        self.state
    }

    /// Returns the time of the next attempt, or `None` unless the breaker is open.
    pub fn attempt_at_ms(&self) -> Option<u64> {
        match self.state {
            BreakerState::Open { until_ms } => Some(until_ms),
            BreakerState::Closed | BreakerState::HalfOpen => None,
        }
    }

    /// Records the start of an attempt.
    pub fn attempt(&mut self) {
        self.state = BreakerState::HalfOpen;
    }

    /// Records a message from the peer, which closes the breaker.
    pub fn record_message(&mut self, now_ms: u64) {
        self.state = BreakerState::Closed;
        self.failures = 0;
        self.last_message_ms = now_ms;
    }

    /// Records a refusal that a retry would repeat. Each one lengthens the backoff until a link proves
    /// healthy.
    pub fn refused(&mut self) {
        if self.state == BreakerState::Closed {
            self.refusals = self.refusals.saturating_add(1);
        }
    }

    /// Records a failed attempt or link. `jitter` is any random number.
    ///
    /// The backoff doubles with each failure. The wait is drawn from its upper half, so that peers that lost
    /// a region together do not reconnect together.
    pub fn failed(&mut self, now_ms: u64, jitter: u64) {
        let up_ms = now_ms.saturating_sub(self.last_message_ms);
        if self.state == BreakerState::Closed && up_ms >= self.limits.backoff_ms_max {
            self.refusals = 0;
        }
        let doublings = self.failures.saturating_add(self.refusals.saturating_sub(1)).min(16);
        let doubled = self.limits.backoff_ms_min.saturating_mul(1 << doublings);
        let wait = doubled.min(self.limits.backoff_ms_max).max(1);
        self.failures = self.failures.saturating_add(1);
        let until_ms = now_ms + wait / 2 + jitter % (wait / 2 + 1);
        self.state = BreakerState::Open { until_ms };
    }

    /// Resets the backoff and allows an immediate attempt.
    pub fn try_now(&mut self, now_ms: u64) {
        (self.failures, self.refusals) = (0, 0);
        if let BreakerState::Open { .. } = self.state {
            self.state = BreakerState::Open { until_ms: now_ms };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits { backoff_ms_min: 100, backoff_ms_max: 1_000 };

    #[test]
    fn backoff_doubles_to_its_bound_and_a_message_resets_it() {
        let mut breaker = CircuitBreaker::new(LIMITS);
        assert_eq!(breaker.attempt_at_ms(), Some(0));
        let mut waits = Vec::new();
        for _ in 0..6 {
            breaker.attempt();
            assert_eq!(breaker.state(), BreakerState::HalfOpen);
            breaker.failed(0, 0);
            waits.push(breaker.attempt_at_ms().unwrap());
        }
        assert_eq!(waits, [50, 100, 200, 400, 500, 500]);
        breaker.record_message(7);
        assert_eq!(breaker.state(), BreakerState::Closed);
        breaker.failed(10, 0);
        assert_eq!(breaker.attempt_at_ms(), Some(60));
    }

    #[test]
    fn refusals_lengthen_the_backoff_but_disconnections_do_not() {
        let mut breaker = CircuitBreaker::new(LIMITS);
        let mut ends_after = |up_ms, is_refused| {
            breaker.attempt();
            breaker.record_message(10_000);
            if is_refused {
                breaker.refused();
            }
            breaker.failed(10_000 + up_ms, 0);
            breaker.attempt_at_ms().unwrap() - 10_000 - up_ms
        };
        assert_eq!([999; 6].map(|up_ms| ends_after(up_ms, false)), [50; 6]);
        let waits = [999; 6].map(|up_ms| ends_after(up_ms, true));
        assert_eq!(waits, [50, 100, 200, 400, 500, 500]);
        // A link that stays up resets the backoff.
        assert_eq!([1_000, 999, 999].map(|up_ms| ends_after(up_ms, true)), [50, 50, 100]);
    }

    #[test]
    fn jitter_stays_within_the_upper_half_of_the_wait() {
        for jitter in 0..500 {
            let mut breaker = CircuitBreaker::new(LIMITS);
            breaker.failed(1_000, jitter);
            let at = breaker.attempt_at_ms().unwrap();
            assert!((1_050..=1_100).contains(&at), "{at}");
        }
    }

    #[test]
    fn an_open_breaker_can_be_told_to_try_at_once() {
        let mut breaker = CircuitBreaker::new(LIMITS);
        breaker.failed(1_000, 3);
        breaker.try_now(1_001);
        assert_eq!(breaker.attempt_at_ms(), Some(1_001));
    }
}

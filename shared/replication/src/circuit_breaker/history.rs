//! A breaker's history records when and why it opened and closed.
//!
//! Failed retries are not recorded, so a long outage does not evict its own beginning.

use core::fmt;
use std::collections::VecDeque;

/// The number of transitions that a history keeps.
pub const TRANSITIONS_MAX: usize = 16;

/// The longest reason that is kept. A reason may quote a peer.
pub const REASON_CHARS_MAX: usize = 256;

/// The kind of fault that opened a breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The peer does not answer.
    Silence,
    /// Connections or requests fail.
    Errors,
    /// The peer answers too late.
    Slowness,
    /// An operator paused the link.
    Paused,
}

impl Cause {
    /// Every cause.
    pub const ALL: [Self; 4] = [Self::Silence, Self::Errors, Self::Slowness, Self::Paused];
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Silence => "silence",
            Self::Errors => "errors",
            Self::Slowness => "slowness",
            Self::Paused => "paused",
        })
    }
}

/// The reason why a breaker is open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BreakerFault {
    /// The kind, for programs.
    pub cause: Cause,
    /// The details, for people.
    pub reason: String,
}

impl BreakerFault {
    /// A fault whose reason is cut to [`REASON_CHARS_MAX`].
    pub fn new(cause: Cause, reason: &str) -> Self {
        Self { cause, reason: reason.chars().take(REASON_CHARS_MAX).collect() }
    }
}

/// A breaker opened, closed, or stayed open for another cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    /// Wall time, in ms since 1970.
    pub at_ms: u64,
    /// The fault, or `None` if the breaker closed.
    pub fault: Option<BreakerFault>,
}

/// The present fault of one breaker and its latest transitions.
#[derive(Clone, Debug)]
pub struct BreakerHistory {
    fault: Option<BreakerFault>,
    since_ms: u64,
    transitions: VecDeque<Transition>,
    openings: [u64; Cause::ALL.len()],
}

impl BreakerHistory {
    /// The history of a breaker that starts with `fault`, or closed.
    pub fn new(wall_ms: u64, fault: Option<BreakerFault>) -> Self {
        Self { fault, since_ms: wall_ms, transitions: VecDeque::new(), openings: [0; _] }
    }

    /// Records the breaker's present fault. Returns whether that is a transition.
    pub fn record(&mut self, wall_ms: u64, fault: Option<&BreakerFault>) -> bool {
        let before = core::mem::replace(&mut self.fault, fault.cloned());
        match (before, fault) {
            (None, None) => return false,
            (Some(before), Some(fault)) if before.cause == fault.cause => return false,
            (Some(_), Some(_)) => {}
            (Some(_), None) => self.since_ms = wall_ms,
            (None, Some(fault)) => {
                self.since_ms = wall_ms;
                self.openings[fault.cause as usize] += 1;
            }
        }
        self.transitions.truncate(TRANSITIONS_MAX - 1);
        self.transitions.push_front(Transition { at_ms: wall_ms, fault: fault.cloned() });
        true
    }

    /// The latest fault, unless the breaker is closed.
    pub fn fault(&self) -> Option<&BreakerFault> {
        self.fault.as_ref()
    }

    /// The wall time at which the breaker last opened or closed.
    pub fn since_ms(&self) -> u64 {
        self.since_ms
    }

    /// The latest transitions, newest first.
    pub fn transitions(&self) -> impl Iterator<Item = &Transition> {
        self.transitions.iter()
    }

    /// Returns the number of times that `cause` has opened the breaker.
    pub fn openings(&self, cause: Cause) -> u64 {
        self.openings[cause as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(history: &BreakerHistory) -> Vec<u64> {
        history.transitions().map(|transition| transition.at_ms).collect()
    }

    #[test]
    fn an_outage_is_one_opening_however_often_retries_fail() {
        let mut history = BreakerHistory::new(0, None);
        for (at_ms, cause) in [(1, Cause::Silence), (2, Cause::Silence), (3, Cause::Errors)] {
            history.record(at_ms, Some(&BreakerFault::new(cause, "why")));
        }
        assert_eq!((history.since_ms(), times(&history)), (1, vec![3, 1]));
        assert_eq!(Cause::ALL.map(|cause| history.openings(cause)), [1, 0, 0, 0]);
        assert_eq!([4, 5].map(|at_ms| history.record(at_ms, None)), [true, false]);
        assert_eq!((history.since_ms(), history.fault()), (4, None));
    }

    #[test]
    fn a_history_keeps_the_latest_transitions_and_short_reasons() {
        let fault = BreakerFault::new(Cause::Errors, &"é".repeat(1_000));
        assert_eq!(fault.reason.chars().count(), REASON_CHARS_MAX);
        let mut history = BreakerHistory::new(0, None);
        for at_ms in 0..100 {
            history.record(at_ms, (at_ms % 2 == 0).then_some(&fault));
        }
        assert_eq!(times(&history), (84..100).rev().collect::<Vec<_>>());
        assert_eq!(history.openings(Cause::Errors), 50);
    }
}

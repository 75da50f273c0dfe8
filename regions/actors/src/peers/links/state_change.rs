//! A link records when it entered its state.
//!
//! The state is derived on demand, so a change is dated when it is first observed.

use super::LinkState;

/// The latest observed change. All times are wall times, in ms since 1970.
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

//! A round copies all that the source had at its start. That is less than all writes if the source is a replica, and it
//! is not yet everywhere if the target has other regions.
//!
//! So a round counts from the time up to which its source was complete, and only once all regions have its writes.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::commands::import::replication::{Gap, ReplicationState};

/// The rounds that wait for other regions. Beyond this, the latest one replaces the one before.
const WAITING_ROUNDS_MAX: usize = 100;
/// A server that holds the lag back for this time is named.
const UNEXPLAINED_LAG_MAX: Duration = Duration::from_secs(2);

struct Round {
    source_complete_at: Option<Instant>,
    ended_at: Instant,
    /// The target's state after the round's writes.
    target: ReplicationState,
}

#[derive(Default)]
pub(super) struct LagMeter {
    waiting: VecDeque<Round>,
    /// The servers that held the lag back in the latest round.
    causes: Vec<String>,
}

/// The findings of a round.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LagReading {
    /// All regions of the target have the writes from before this time. `None` if the round has no news of that.
    pub(super) current_at: Option<Instant>,
    /// The servers that have begun to hold the lag back.
    pub(super) new_causes: Vec<String>,
}

impl LagMeter {
    /// Takes the source's state at the start of a round, and the target's at its end, `now`.
    pub(super) fn end_round(
        &mut self,
        source: ReplicationState,
        target: ReplicationState,
        now: Instant,
    ) -> LagReading {
        let source = source.trusting_master();
        let mut current_at = None;
        while let Some(round) =
            self.waiting.pop_front_if(|round| target.unreplicated(&round.target).is_empty())
        {
            current_at = round.source_complete_at.or(current_at);
        }
        let overdue_at = now.checked_sub(UNEXPLAINED_LAG_MAX).unwrap_or(now);
        let overdue = self.waiting.front().filter(|round| round.ended_at < overdue_at);
        let mut gaps = overdue.map(|round| target.unreplicated(&round.target)).unwrap_or_default();
        let source_complete_at = source.complete_at();
        if target.is_replicated() {
            current_at = source_complete_at.or(current_at);
        } else {
            self.waiting.truncate(WAITING_ROUNDS_MAX - 1);
            self.waiting.push_back(Round { source_complete_at, ended_at: now, target });
        }
        gaps.extend(source.unreceived_for(UNEXPLAINED_LAG_MAX));
        LagReading { current_at, new_causes: self.replace_causes(gaps) }
    }

    fn replace_causes(&mut self, gaps: Vec<Gap>) -> Vec<String> {
        let causes: Vec<_> = gaps.into_iter().map(|gap| gap.cause).collect();
        let new = causes.iter().filter(|cause| !self.causes.contains(cause)).cloned().collect();
        self.causes = causes;
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::import::info::ServerInfo;

    #[test]
    fn a_round_counts_from_the_sources_staleness_once_all_regions_have_its_writes() {
        let began = Instant::now();
        let at = |ms| began + Duration::from_millis(ms);
        let mut meter = LagMeter::default();
        let mut round = |now_ms, written: u64, received: u64| {
            let state =
                |name, info: &str| ReplicationState::of(name, &ServerInfo::parse(info), at(now_ms));
            let source = state("the source", "peer0:region=ap,connected=1,staleness_ms=100");
            let line =
                format!("lacking0:region=eu,replica=us,written={written},received={received}");
            let target = state("the target", if received < written { &line } else { "" });
            let reading = meter.end_round(source, target, at(now_ms));
            (reading.current_at, reading.new_causes.join("; "))
        };
        assert_eq!(round(1_000, 5, 0), (None, String::new()));
        assert_eq!(round(2_000, 9, 5), (Some(at(900)), String::new()));
        assert_eq!(round(5_000, 9, 5), (None, "the region eu lacks writes of the target".into()));
        assert_eq!(round(6_000, 9, 5), (None, String::new()));
        assert_eq!(round(7_000, 9, 9), (Some(at(6_900)), String::new()));
    }
}

//! The report counts the recent requests that were refused for lack of room.

use core::time::Duration;
use std::collections::{BTreeMap, VecDeque};

use tokio::time::Instant;
use tombolo_bodies::capacity::RefusalsBody;

use super::INTERVAL;
use crate::problem::Shortage;
use crate::telemetry::metrics::ApplicationCounts;

const WINDOW: Duration = Duration::from_mins(5);

/// The counts at each sample within the window, oldest first.
#[derive(Debug)]
pub(super) struct RefusalHistory {
    /// The counts at the start of the window.
    before: ApplicationCounts,
    samples: VecDeque<(Instant, ApplicationCounts)>,
}

impl RefusalHistory {
    pub(super) fn new() -> Self {
        Self { before: ApplicationCounts::default(), samples: VecDeque::new() }
    }

    pub(super) fn push(&mut self, now: Instant, counts: ApplicationCounts) {
        while let Some((_, oldest)) = self.samples.pop_front_if(|(at, _)| now - *at >= WINDOW) {
            self.before = oldest;
        }
        self.samples.push_back((now, counts));
    }

    pub(super) fn until(&self, latest: ApplicationCounts) -> RefusalsBody {
        let mut codes = BTreeMap::new();
        for (index, code) in Shortage::CODES.into_iter().enumerate() {
            if let refused @ 1.. = latest.refused[index].saturating_sub(self.before.refused[index])
            {
                codes.insert(code.to_owned(), refused);
            }
        }
        RefusalsBody {
            window_s: WINDOW.as_secs(),
            requests: latest.requests.saturating_sub(self.before.requests),
            refused: codes.values().sum(),
            refusing_s: self.refusing_time().as_secs(),
            codes,
        }
    }

    /// Adds up the intervals between samples in which something was refused.
    fn refusing_time(&self) -> Duration {
        let mut time = Duration::ZERO;
        let mut previous = self.before.refused;
        for (_, counts) in &self.samples {
            if counts.refused != previous {
                time += INTERVAL;
            }
            previous = counts.refused;
        }
        time
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_leave_the_report_after_five_minutes() {
        let start = Instant::now();
        let mut history = RefusalHistory::new();
        let mut report_at = |s: u64| {
            let refused = [s.min(100), 0, 0, 0, 0];
            let counts = ApplicationCounts { requests: 10 * s, errors: 0, refused };
            history.push(start + Duration::from_secs(s), counts);
            history.until(counts)
        };
        let expected = |requests, refused, refusing_s| {
            let codes =
                [("overloaded".to_owned(), refused)].into_iter().filter(|_| refused > 0).collect();
            RefusalsBody { window_s: 300, requests, refused, refusing_s, codes }
        };
        assert_eq!(report_at(60), expected(600, 60, 5));
        assert_eq!(report_at(100), expected(1_000, 100, 10));
        assert_eq!(report_at(360), expected(3_000, 40, 5));
        assert_eq!(report_at(400), expected(3_000, 0, 0));
    }
}

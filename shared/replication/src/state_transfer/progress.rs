//! The progress of a state transfer tells an operator how far it is, and how long it will take.
//!
//! The time left follows from the rate at which the remaining work has shrunk lately. If 1,000 changes a second
//! are applied while 600 arrive, a backlog of 4,000 takes ten seconds.

use std::collections::VecDeque;

use tombolo_causality::RegionId;

/// The time between two samples.
const SAMPLE_INTERVAL_MS: u64 = 1_000;

/// The number of samples from which the rate is taken.
const SAMPLES: usize = 30;

/// A phase of a state transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferPhase {
    /// The region copies items and idempotency records.
    Copying,
    /// The region applies the changes that were made during the copy.
    Replaying,
}

impl TransferPhase {
    /// Returns its name in answers and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Copying => "copying",
            Self::Replaying => "replaying",
        }
    }
}

/// The progress of the current phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferProgress {
    /// The region whose state is copied.
    pub donor: RegionId,
    /// The phase.
    pub phase: TransferPhase,
    /// The items and records that are copied, or the changes that are applied.
    pub done: u64,
    /// Their estimated total, if it is known yet.
    pub total: Option<u64>,
    /// The estimated time until the phase ends. It is unknown unless the remaining work shrinks.
    pub left_ms: Option<u64>,
}

/// The samples of one attempt's progress.
#[derive(Debug, Default)]
pub(super) struct ProgressMeter {
    /// The times and the work that remained then, oldest first.
    samples: VecDeque<(u64, u64)>,
    sampled_at_ms: u64,
    latest: Option<TransferProgress>,
}

impl ProgressMeter {
    pub(super) fn latest(&self) -> Option<TransferProgress> {
        self.latest
    }

    /// Takes a sample, if one is due, and fills in its time left.
    pub(super) fn record(&mut self, now_ms: u64, mut progress: TransferProgress) {
        if self.latest.is_none_or(|latest| latest.phase != progress.phase) {
            self.samples.clear();
        } else if now_ms < self.sampled_at_ms + SAMPLE_INTERVAL_MS {
            return;
        }
        self.sampled_at_ms = now_ms;
        progress.total = progress.total.map(|total| total.max(progress.done));
        if let Some(total) = progress.total {
            let remaining = total - progress.done;
            progress.left_ms = self.forecast_ms(now_ms, remaining);
            if self.samples.len() == SAMPLES {
                self.samples.pop_front();
            }
            self.samples.push_back((now_ms, remaining));
        }
        self.latest = Some(progress);
    }

    fn forecast_ms(&self, now_ms: u64, remaining: u64) -> Option<u64> {
        let (then_ms, remained) = self.samples.front()?;
        let shrunk = remained.checked_sub(remaining)?;
        remaining.saturating_mul(now_ms - then_ms).checked_div(shrunk)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::region;

    fn progress(phase: TransferPhase, done: u64, total: Option<u64>) -> TransferProgress {
        TransferProgress { donor: region("a"), phase, done, total, left_ms: None }
    }

    #[test]
    fn the_time_left_follows_the_rate_at_which_the_remaining_work_shrinks() {
        let mut meter = ProgressMeter::default();
        let mut left_ms = |now_ms, phase, done, total| {
            meter.record(now_ms, progress(phase, done, total));
            meter.latest().unwrap().left_ms
        };
        assert_eq!(left_ms(0, TransferPhase::Copying, 0, None), None);
        assert_eq!(left_ms(1_000, TransferPhase::Copying, 100, Some(1_000)), None);
        assert_eq!(left_ms(2_000, TransferPhase::Copying, 200, Some(1_000)), Some(8_000));
        assert_eq!(left_ms(2_999, TransferPhase::Copying, 900, Some(1_000)), Some(8_000));
        // The estimate was too low.
        assert_eq!(left_ms(3_000, TransferPhase::Copying, 1_100, Some(1_000)), Some(0));

        assert_eq!(left_ms(3_001, TransferPhase::Replaying, 0, Some(4_400)), None);
        assert_eq!(left_ms(4_001, TransferPhase::Replaying, 1_000, Some(5_000)), Some(10_000));
        // The writes outrun the replay.
        assert_eq!(left_ms(5_001, TransferPhase::Replaying, 2_000, Some(9_000)), None);
    }

    #[test]
    fn a_stalled_transfer_loses_its_time_left() {
        let mut meter = ProgressMeter::default();
        meter.record(0, progress(TransferPhase::Copying, 0, Some(10)));
        for second in 1..=SAMPLES as u64 {
            meter.record(second * 1_000, progress(TransferPhase::Copying, 5, Some(10)));
            assert_eq!(meter.latest().unwrap().left_ms, Some(second * 1_000));
        }
        meter.record(60_000, progress(TransferPhase::Copying, 5, Some(10)));
        assert_eq!(meter.latest().unwrap().left_ms, None);
    }
}

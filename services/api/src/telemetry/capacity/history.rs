//! A history keeps the recent samples of one number, and estimates its growth.
//!
//! A disk grows by a step when a backup is written, and rises and falls with each collection. Neither will fill
//! it. So the growth is the lower of the rates in the two halves of the period: a single step lies in only one.
#![expect(clippy::cast_precision_loss, reason = "rates need few digits")]

use core::time::Duration;
use std::collections::VecDeque;

use tokio::time::Instant;

/// The time for which samples are kept.
pub(super) const KEPT: Duration = Duration::from_mins(30);
/// A shorter period gives no growth.
const GROWTH_PERIOD_MIN: Duration = Duration::from_secs(10);

/// The samples, oldest first.
#[derive(Debug, Default)]
pub(super) struct History(VecDeque<Sample>);

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) at: Instant,
    pub(super) value: u64,
}

impl Sample {
    fn rate_until(self, later: Self) -> f64 {
        (later.value as f64 - self.value as f64) / (later.at - self.at).as_secs_f64()
    }
}

impl History {
    pub(super) fn push(&mut self, sample: Sample) {
        while self.0.pop_front_if(|oldest| sample.at - oldest.at > KEPT).is_some() {}
        self.0.push_back(sample);
    }

    /// Returns the age of the oldest sample.
    pub(super) fn age(&self, now: Instant) -> Duration {
        self.0.front().map_or(Duration::ZERO, |oldest| now - oldest.at)
    }

    /// Iterates over the samples of the last `period`, oldest first.
    pub(super) fn within(&self, now: Instant, period: Duration) -> impl Iterator<Item = Sample> {
        self.0.iter().copied().skip_while(move |sample| now - sample.at > period)
    }

    /// Returns the growth per second in the `period` before `latest`. It is negative for a steady fall.
    pub(super) fn growth(&self, latest: Sample, period: Duration) -> Option<f64> {
        let first = self.within(latest.at, period).next()?;
        let covered = latest.at - first.at;
        if covered < GROWTH_PERIOD_MIN {
            return None;
        }
        let between = self.0.iter().filter(|sample| first.at < sample.at && sample.at < latest.at);
        let middle = between.min_by_key(|sample| (sample.at - first.at).abs_diff(covered / 2))?;
        let earlier = first.rate_until(*middle);
        let later = middle.rate_until(latest);
        Some(if earlier * later <= 0.0 {
            0.0
        } else if earlier.abs() < later.abs() {
            earlier
        } else {
            later
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Samples `value` every five seconds, and returns its growth at `end_s`.
    fn growth_of(end_s: u64, value: impl Fn(u64) -> u64) -> Option<f64> {
        let start = Instant::now();
        let sample = |s| Sample { at: start + Duration::from_secs(s), value: value(s) };
        let mut history = History::default();
        for s in (0..end_s).step_by(5) {
            history.push(sample(s));
        }
        assert!(history.0.len() <= 361);
        history.growth(sample(end_s), KEPT)
    }

    #[test]
    fn a_steady_change_is_known_after_ten_seconds() {
        assert_eq!(growth_of(9, |s| 3 * s), None);
        assert_eq!(growth_of(10, |s| 3 * s), Some(3.0));
        assert_eq!(growth_of(60, |s| 1_000 - 2 * s), Some(-2.0));
    }

    #[test]
    fn a_step_and_a_cycle_are_no_growth() {
        for end_s in (3_000..3_600).step_by(35) {
            assert_eq!(growth_of(end_s, |s| if s < 2_400 { 0 } else { 1 << 30 }), Some(0.0));
            assert_eq!(growth_of(end_s, |s| s % 600), Some(0.0), "at {end_s} s");
        }
    }

    #[test]
    fn regular_steps_are_growth_until_they_end() {
        assert_eq!(growth_of(7_200, |s| s / 60 * 120), Some(2.0));
        assert_eq!(growth_of(7_200, |s| s.min(6_000) / 60 * 120), Some(0.0));
    }
}

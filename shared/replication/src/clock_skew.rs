//! The skew estimator finds the interval in which a peer's wall clock lies.
//!
//! The peer reads its clock at some moment of a round trip, and nobody knows which. If a queue delays the answer by 4 s,
//! the middle is 2 s off. So a sample is an interval as wide as its round trip, and the estimate is the intersection of
//! the samples (Marzullo, 1984). No write waits for a sample.

mod vote;

use tombolo_causality::RegionId;

pub use self::vote::{ClockVote, WrongClock};

/// The most by which a stored time may be ahead before it counts as the work of a wrong clock.
const FUTURE_TOLERANCE_MS: u64 = 60_000;

/// Returns true if only a wrong clock can have given the time `time_ms` to what exists at `now_ms`.
pub fn is_in_future(time_ms: u64, now_ms: u64) -> bool {
    time_ms > present_end_ms(now_ms)
}

/// Returns the last time that is not [in the future](is_in_future) at `now_ms`.
pub fn present_end_ms(now_ms: u64) -> u64 {
    now_ms.saturating_add(FUTURE_TOLERANCE_MS)
}

/// One round trip that sampled the peer's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoundTrip {
    /// The duration on the monotonic clock, in µs.
    pub rtt_us: u64,
    /// The peer's wall clock when it answered, in µs since 1970.
    pub peer_wall_us: u64,
    /// The arrival time on the monotonic clock, in µs.
    pub now_us: u64,
}

/// The bounds of a clock's reading, in ms since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockInterval {
    /// The clock has reached this time.
    pub earliest_ms: u64,
    /// The clock has not passed this time.
    pub latest_ms: u64,
}

impl ClockInterval {
    fn middle_ms(self) -> u64 {
        self.earliest_ms.midpoint(self.latest_ms)
    }

    /// Returns the least difference that the two clocks can have.
    fn gap_ms(self, other: Self) -> u64 {
        self.earliest_ms.max(other.earliest_ms).saturating_sub(self.latest_ms.min(other.latest_ms))
    }
}

/// Two clocks may drift apart by one part in this many. That is NTP's limit of 500 ppm.
const DRIFT_ONE_IN: u64 = 2_000;

/// The skew estimator for one peer.
#[derive(Debug, Default)]
pub struct ClockSkew(Option<ClockBounds>);

/// The bounds of the peer's wall clock at the local monotonic time `at_us`.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_field_names, reason = "each name ends in its unit")]
struct ClockBounds {
    earliest_us: u64,
    latest_us: u64,
    at_us: u64,
}

impl ClockSkew {
    /// Records a sample. One that contradicts the estimate replaces it, because the peer's clock has been set.
    pub fn record(&mut self, RoundTrip { rtt_us, peer_wall_us, now_us }: RoundTrip) {
        let latest_us = peer_wall_us.saturating_add(rtt_us);
        let sample = ClockBounds { earliest_us: peer_wall_us, latest_us, at_us: now_us };
        self.0 = self.0.and_then(|known| known.narrowed_by(sample)).or(Some(sample));
    }

    /// Returns the peer's wall clock at the monotonic time `now_us`, or `None` before the first sample. The local wall
    /// clock does not affect the result.
    pub fn peer_clock(&self, now_us: u64) -> Option<ClockInterval> {
        let known = self.0?;
        let passed_us = now_us.saturating_sub(known.at_us);
        Some(ClockInterval {
            earliest_ms: known.earliest_us.saturating_add(passed_us) / 1_000,
            latest_ms: known.latest_us.saturating_add(passed_us) / 1_000,
        })
    }
}

impl ClockBounds {
    /// Returns the intersection with a later `sample`, unless it is empty.
    fn narrowed_by(self, sample: Self) -> Option<Self> {
        let passed_us = sample.at_us.saturating_sub(self.at_us);
        let drift_us = passed_us / DRIFT_ONE_IN;
        let earliest_us = self.earliest_us.saturating_add(passed_us - drift_us);
        let latest_us = self.latest_us.saturating_add(passed_us).saturating_add(drift_us);
        let narrowed = Self {
            earliest_us: earliest_us.max(sample.earliest_us),
            latest_us: latest_us.min(sample.latest_us),
            at_us: sample.at_us,
        };
        (narrowed.earliest_us <= narrowed.latest_us).then_some(narrowed)
    }
}

/// The times that the clocks of several regions had reached at one moment. Two correct clocks outvote a wrong one.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Clocks {
    /// Each region's time in ms since 1970, ascending by region.
    readings: Vec<(RegionId, u64)>,
    /// True if the region has no peers to confirm its clock.
    is_alone: bool,
}

impl Clocks {
    /// Collects the local clock and the known peer clocks, in ms since 1970. A region without peers
    /// `is_alone`.
    pub fn new(readings: impl IntoIterator<Item = (RegionId, u64)>, is_alone: bool) -> Self {
        let mut readings: Vec<_> = readings.into_iter().collect();
        readings.sort_unstable();
        Self { readings, is_alone }
    }

    /// Returns the readings, ascending by region.
    pub fn readings(&self) -> &[(RegionId, u64)] {
        &self.readings
    }

    /// Returns true if the region had no peers.
    pub fn is_alone(&self) -> bool {
        self.is_alone
    }

    /// Returns the ms since `then`: the lower median over the clocks known at both moments. Returns `None` if
    /// the region has peers but only one clock qualifies.
    pub fn elapsed_since(&self, then: &Self) -> Option<u64> {
        let passed = self.readings.iter().filter_map(|(region, now_ms)| {
            let at = then.readings.binary_search_by_key(region, |(region, _)| *region).ok()?;
            Some(now_ms.saturating_sub(then.readings[at].1))
        });
        let passed: Vec<_> = passed.collect();
        if passed.len() < 2 && !self.is_alone { None } else { lower_median(passed) }
    }

    /// Returns the time that a majority of clocks has reached, in ms since 1970. Returns `None` if the region
    /// has peers but knows only its own clock.
    pub fn reached_ms(&self) -> Option<u64> {
        if self.readings.len() < 2 && !self.is_alone {
            return None;
        }
        lower_median(self.readings.iter().map(|(_, reading_ms)| *reading_ms).collect())
    }
}

fn lower_median(mut values: Vec<u64>) -> Option<u64> {
    values.sort_unstable();
    values.get(values.len().saturating_sub(1) / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clocks(readings: &[u64]) -> Clocks {
        let named = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap()).into_iter();
        Clocks::new(named.zip(readings.iter().copied()), false)
    }

    #[test]
    fn elapsed_time_follows_the_majority_of_clocks() {
        let then = clocks(&[5, 100, 200]);
        assert_eq!(clocks(&[15, 110, 210]).elapsed_since(&then), Some(10));
        assert_eq!(clocks(&[9_000, 110, 0]).elapsed_since(&then), Some(10));
        assert_eq!(clocks(&[9_000, 110]).elapsed_since(&then), Some(10));
        assert_eq!(clocks(&[15]).elapsed_since(&then), None);
        assert_eq!(clocks(&[15, 110]).elapsed_since(&clocks(&[5])), None);
    }

    #[test]
    fn a_time_is_reached_when_a_peer_agrees_or_there_is_none() {
        assert_eq!(clocks(&[900, 6, 5]).reached_ms(), Some(6));
        assert_eq!(clocks(&[900, 6]).reached_ms(), Some(6));
        assert_eq!(clocks(&[900]).reached_ms(), None);
        assert_eq!(Clocks { is_alone: true, ..clocks(&[900]) }.reached_ms(), Some(900));
    }

    const NOW_MS: u64 = 1_764_000_000_000;

    /// Samples a clock once a second, by round trips of (outbound delay, return delay, true skew) in ms. Returns the
    /// least and the greatest skew that remain possible.
    fn estimated(trips: &[(u64, u64, i64)]) -> Option<(i64, i64)> {
        let mut skew = ClockSkew::default();
        let mut now_ms = 0;
        for (there_ms, back_ms, skew_ms) in trips {
            now_ms += 1_000;
            let peer_ms = (NOW_MS + now_ms - back_ms).saturating_add_signed(*skew_ms);
            let rtt_us = (there_ms + back_ms) * 1_000;
            skew.record(RoundTrip {
                rtt_us,
                peer_wall_us: peer_ms * 1_000,
                now_us: now_ms * 1_000,
            });
        }
        let clock = skew.peer_clock((now_ms + 500) * 1_000)?;
        let ahead_ms = |ms: u64| ms.checked_signed_diff(NOW_MS + now_ms + 500).unwrap();
        Some((ahead_ms(clock.earliest_ms), ahead_ms(clock.latest_ms)))
    }

    #[test]
    fn skew_is_unknown_before_the_first_sample() {
        assert_eq!(estimated(&[]), None);
    }

    #[test]
    fn a_sample_is_as_wide_as_its_round_trip_and_contains_the_truth() {
        assert_eq!(estimated(&[(40, 40, 1_500)]), Some((1_460, 1_540)));
        assert_eq!(estimated(&[(10, 90, 500)]), Some((410, 510)));
        assert_eq!(estimated(&[(4_000, 10, -500)]), Some((-510, 3_500)));
    }

    #[test]
    fn a_queue_widens_the_estimate_only_by_the_possible_drift() {
        let mut trips = vec![(40, 40, 7)];
        trips.extend([(40, 4_000, 7); 100]);
        assert_eq!(estimated(&trips), Some((-83, 47)));
    }

    #[test]
    fn the_estimate_follows_a_clock_step_at_once() {
        assert_eq!(estimated(&[(1, 1, 0), (50, 50, 3_000)]), Some((2_950, 3_050)));
    }

    #[test]
    fn an_extreme_sample_saturates() {
        let mut skew = ClockSkew::default();
        for now_us in [0, u64::MAX] {
            skew.record(RoundTrip { rtt_us: u64::MAX, peer_wall_us: u64::MAX, now_us });
        }
        let last_ms = u64::MAX / 1_000;
        let expected = ClockInterval { earliest_ms: last_ms, latest_ms: last_ms };
        assert_eq!(skew.peer_clock(u64::MAX), Some(expected));
    }
}

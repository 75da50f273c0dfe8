//! The skew estimator measures how far a peer's wall clock is ahead of this region's.
//!
//! It follows NTP (RFC 5905, sections 8 and 10). The peer reads its clock in the middle of a round trip. The
//! shortest of the last eight round trips gives the estimate, because extra delay is usually asymmetric. The
//! error is at most half of that round trip. Only reporting and expiry use the estimate: a wrong clock never
//! blocks writes.

use std::collections::VecDeque;

use tombolo_causality::RegionId;

/// One round trip that sampled the peer's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoundTrip {
    /// The duration on the monotonic clock, in µs.
    pub rtt_us: u64,
    /// The peer's wall clock when it answered, in µs since 1970.
    pub peer_wall_us: u64,
    /// This region's wall clock when the answer arrived, in µs since 1970.
    pub wall_us: u64,
    /// The arrival time on the monotonic clock, in µs.
    pub now_us: u64,
}

/// The skew estimator for one peer.
#[derive(Debug, Default)]
pub struct ClockSkew {
    /// Round trip and skew, in µs, the oldest first.
    samples: VecDeque<(u64, i64)>,
    /// The peer's wall time and the local monotonic time at the last sample, in µs.
    last: Option<(u64, u64)>,
}

/// The size of NTP's clock filter. The estimate follows a clock step within this many heartbeats.
const SAMPLES: usize = 8;

impl ClockSkew {
    /// Records a sample.
    pub fn record(&mut self, RoundTrip { rtt_us, peer_wall_us, wall_us, now_us }: RoundTrip) {
        self.last = Some((peer_wall_us.saturating_add(rtt_us / 2), now_us));
        let peer_now_us = i128::from(peer_wall_us) + i128::from(rtt_us / 2);
        let skew_us = peer_now_us - i128::from(wall_us);
        // A peer may claim any time, so saturate on overflow.
        let furthest = if skew_us < 0 { i64::MIN } else { i64::MAX };
        if self.samples.len() == SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back((rtt_us, i64::try_from(skew_us).unwrap_or(furthest)));
    }

    /// Estimates the peer's wall time at the monotonic time `now_us`, in ms since 1970. The local wall clock
    /// does not affect the result.
    pub fn peer_ms(&self, now_us: u64) -> Option<u64> {
        let (wall_us, sampled_us) = self.last?;
        Some(wall_us.saturating_add(now_us.saturating_sub(sampled_us)) / 1_000)
    }

    /// Returns the peer's wall time minus this region's, in ms, or `None` before the first sample.
    pub fn ms(&self) -> Option<i64> {
        // Reverse the samples so that the latest wins a tie.
        let shortest = self.samples.iter().rev().min_by_key(|(rtt_us, _)| *rtt_us);
        shortest.map(|(_, skew_us)| skew_us / 1_000)
    }
}

/// The clocks of several regions at one moment. Two correct clocks outvote a wrong one.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Clocks {
    /// In ms since 1970, ascending by region.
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

    /// Returns the reading of `own`, or the median if a majority of clocks disputes it by more than
    /// `skew_ms_max`.
    pub fn undisputed_ms(&self, own: RegionId, skew_ms_max: u64) -> u64 {
        let readings = || self.readings.iter().map(|(_, reading_ms)| *reading_ms);
        let has_majority = |clock_ms: &u64| {
            2 * readings().filter(|it| it.abs_diff(*clock_ms) <= skew_ms_max).count()
                > self.readings.len()
        };
        let own_ms = self.readings.iter().find(|(region, _)| *region == own).map_or(0, |it| it.1);
        if has_majority(&own_ms) {
            return own_ms;
        }
        self.reached_ms().filter(has_majority).unwrap_or(own_ms)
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

/// The clock at fault when the skew to a peer exceeds the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WrongClock {
    /// This region's: most others agree with the peer.
    Own,
    /// The peer's: most others agree with this region.
    Peer,
    /// Either clock: no majority decides.
    Either,
}

impl WrongClock {
    /// Judges a peer that is ahead by `skew_ms`. `all_ms` lists the known skews of all peers, including this
    /// one. Returns `None` if the skew is within `skew_ms_max`.
    pub fn find(skew_ms: i64, all_ms: &[i64], skew_ms_max: u64) -> Option<Self> {
        let agree = |one: i64, other: i64| one.abs_diff(other) <= skew_ms_max;
        if agree(skew_ms, 0) {
            return None;
        }
        let clocks = || all_ms.iter().copied().chain([0]);
        let has_majority =
            |clock| 2 * clocks().filter(|other| agree(clock, *other)).count() > clocks().count();
        Some(match (has_majority(0), has_majority(skew_ms)) {
            (true, false) => Self::Peer,
            (false, true) => Self::Own,
            _ => Self::Either,
        })
    }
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

    #[test]
    fn the_clock_that_most_disagree_with_is_wrong() {
        let find = |skew_ms, others: &[i64]| {
            let skews: Vec<_> = others.iter().copied().chain([skew_ms]).collect();
            WrongClock::find(skew_ms, &skews, 1_000)
        };
        assert_eq!(find(1_000, &[]), None);
        assert_eq!(find(-1_001, &[]), Some(WrongClock::Either));
        assert_eq!(find(5_000, &[3]), Some(WrongClock::Peer));
        assert_eq!(find(5_000, &[4_900]), Some(WrongClock::Own));
        assert_eq!(find(5_000, &[-5_000]), Some(WrongClock::Either));
        assert_eq!(find(i64::MIN, &[i64::MAX, 0]), Some(WrongClock::Either));
        assert_eq!(find(i64::MIN, &[i64::MAX, 0, 0]), Some(WrongClock::Peer));
    }

    const NOW_US: u64 = 1_764_000_000_000_000;

    /// Returns the estimate after round trips of (outbound delay, return delay, true skew), in ms.
    fn estimated(trips: &[(u64, u64, i64)]) -> Option<i64> {
        let mut skew = ClockSkew::default();
        for (there_ms, back_ms, skew_ms) in trips {
            let rtt_us = (there_ms + back_ms) * 1_000;
            let back_us = back_ms * 1_000;
            let peer_wall_us = (NOW_US - back_us).saturating_add_signed(skew_ms * 1_000);
            skew.record(RoundTrip { rtt_us, peer_wall_us, wall_us: NOW_US, now_us: 0 });
        }
        skew.ms()
    }

    #[test]
    fn skew_is_unknown_before_the_first_sample() {
        assert_eq!(estimated(&[]), None);
    }

    #[test]
    fn symmetric_delays_give_an_exact_estimate() {
        assert_eq!(estimated(&[(40, 40, 0)]), Some(0));
        assert_eq!(estimated(&[(40, 40, 1_500)]), Some(1_500));
        assert_eq!(estimated(&[(40, 40, -1_500)]), Some(-1_500));
    }

    #[test]
    fn the_error_is_half_of_the_delay_asymmetry() {
        assert_eq!(estimated(&[(10, 90, 500)]), Some(460));
        assert_eq!(estimated(&[(90, 10, 500)]), Some(540));
    }

    #[test]
    fn the_latest_shortest_round_trip_wins() {
        assert_eq!(estimated(&[(300, 40, 7), (40, 40, 7), (40, 900, 7)]), Some(7));
        assert_eq!(estimated(&[(40, 40, 7), (40, 40, 9)]), Some(9));
    }

    #[test]
    fn the_estimate_follows_a_clock_step_after_eight_samples() {
        let mut trips = vec![(1, 1, 0)];
        trips.extend([(50, 50, 3_000); SAMPLES - 1]);
        assert_eq!(estimated(&trips), Some(0));
        trips.push((50, 50, 3_000));
        assert_eq!(estimated(&trips), Some(3_000));
    }

    #[test]
    fn a_local_clock_step_does_not_move_the_peer_time() {
        let mut skew = ClockSkew::default();
        assert_eq!(skew.peer_ms(0), None);
        for wall_us in [NOW_US, 0] {
            skew.record(RoundTrip { rtt_us: 80_000, peer_wall_us: NOW_US, wall_us, now_us: 500 });
            assert_eq!(skew.peer_ms(1_000_500), Some(NOW_US / 1_000 + 1_040));
        }
    }

    #[test]
    fn extreme_skew_saturates() {
        let mut skew = ClockSkew::default();
        let trip = RoundTrip { rtt_us: u64::MAX, peer_wall_us: u64::MAX, wall_us: 0, now_us: 0 };
        skew.record(trip);
        assert_eq!(skew.ms(), Some(i64::MAX / 1_000));
        skew.record(RoundTrip { rtt_us: 0, peer_wall_us: 0, wall_us: u64::MAX, now_us: 0 });
        assert_eq!(skew.ms(), Some(i64::MIN / 1_000));
    }
}

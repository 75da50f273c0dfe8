//! A region compares its clock with those of its peers, and a majority outvotes a wrong one.
//!
//! Two clocks disagree only if their whole intervals do. So a queue in front of a region, which widens the intervals of
//! all its peers alike, cannot outvote a correct clock. Stamps, expiry and reports all use this comparison.

use smallvec::SmallVec;
use tombolo_causality::RegionId;

use super::{ClockInterval, Clocks};

/// A region's clock and the known clocks of its peers, at one moment.
#[derive(Clone, Debug)]
pub struct ClockVote {
    /// The region itself.
    pub own: RegionId,
    /// Its wall clock, in ms since 1970.
    pub own_ms: u64,
    /// The peers whose clocks have been sampled.
    pub peers: SmallVec<[(RegionId, ClockInterval); 4]>,
    /// True if the region has no peers to confirm its clock.
    pub is_alone: bool,
}

/// The clock at fault when the skew to a peer exceeds the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WrongClock {
    /// This region's: most others agree with the peer.
    Own,
    /// The peer's: most others agree with this region.
    Peer,
    /// Either clock may be wrong, because no majority decides.
    Either,
}

impl ClockVote {
    /// Returns the times that the clocks have certainly reached.
    pub fn reached(&self) -> Clocks {
        let peers = self.peers.iter().map(|(peer, clock)| (*peer, clock.earliest_ms));
        Clocks::new(peers.chain([(self.own, self.own_ms)]), self.is_alone)
    }

    /// Returns the region's own time, or the median if a majority disputes it by more than `skew_ms_max`.
    pub fn undisputed_ms(&self, skew_ms_max: u64) -> u64 {
        if self.has_majority(self.own_clock(), skew_ms_max) {
            return self.own_ms;
        }
        let mut clocks: Vec<_> = self.clocks().collect();
        clocks.sort_unstable_by_key(|clock| clock.middle_ms());
        let median = clocks[(clocks.len() - 1) / 2];
        if self.has_majority(median, skew_ms_max) { median.middle_ms() } else { self.own_ms }
    }

    /// Returns the estimate of the clock of `peer` minus this region's, in ms.
    pub fn skew_ms(&self, peer: RegionId) -> Option<i64> {
        let peer_ms = self.clock_of(peer)?.middle_ms();
        // A peer may claim any time.
        let furthest = if peer_ms < self.own_ms { i64::MIN } else { i64::MAX };
        Some(peer_ms.checked_signed_diff(self.own_ms).unwrap_or(furthest))
    }

    /// Returns the clock at fault, if that of `peer` certainly differs from this region's by more than `skew_ms_max`.
    pub fn wrong_clock(&self, peer: RegionId, skew_ms_max: u64) -> Option<WrongClock> {
        let ours = self.own_clock();
        let theirs = self.clock_of(peer).filter(|theirs| theirs.gap_ms(ours) > skew_ms_max)?;
        Some(match [ours, theirs].map(|clock| self.has_majority(clock, skew_ms_max)) {
            [true, false] => WrongClock::Peer,
            [false, true] => WrongClock::Own,
            _ => WrongClock::Either,
        })
    }

    fn own_clock(&self) -> ClockInterval {
        ClockInterval { earliest_ms: self.own_ms, latest_ms: self.own_ms }
    }

    fn clock_of(&self, peer: RegionId) -> Option<ClockInterval> {
        self.peers.iter().find(|(region, _)| *region == peer).map(|(_, clock)| *clock)
    }

    fn clocks(&self) -> impl Iterator<Item = ClockInterval> {
        self.peers.iter().map(|(_, clock)| *clock).chain([self.own_clock()])
    }

    fn has_majority(&self, clock: ClockInterval, skew_ms_max: u64) -> bool {
        let agreeing = self.clocks().filter(|other| other.gap_ms(clock) <= skew_ms_max);
        2 * agreeing.count() > self.clocks().count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_000_000;

    fn region(name: &str) -> RegionId {
        RegionId::new(name).unwrap()
    }

    /// Returns the vote of `a`, whose peers `b`, `c` and `d` are ahead by at least and at most so many ms.
    fn vote(ahead_ms: &[(i64, i64)]) -> ClockVote {
        let interval = |(least, most): &(i64, i64)| ClockInterval {
            earliest_ms: NOW_MS.saturating_add_signed(*least),
            latest_ms: NOW_MS.saturating_add_signed(*most),
        };
        let peers = ["b", "c", "d"].map(region).into_iter().zip(ahead_ms.iter().map(interval));
        ClockVote { own: region("a"), own_ms: NOW_MS, peers: peers.collect(), is_alone: false }
    }

    #[test]
    fn the_clock_that_most_disagree_with_is_wrong() {
        let find = |skews_ms: &[i64]| {
            let exact: Vec<_> = skews_ms.iter().map(|ms| (*ms, *ms)).collect();
            vote(&exact).wrong_clock(region("b"), 1_000)
        };
        assert_eq!(find(&[]), None);
        assert_eq!(find(&[1_000]), None);
        assert_eq!(find(&[-1_001]), Some(WrongClock::Either));
        assert_eq!(find(&[5_000, 3]), Some(WrongClock::Peer));
        assert_eq!(find(&[5_000, 4_900]), Some(WrongClock::Own));
        assert_eq!(find(&[5_000, -5_000]), Some(WrongClock::Either));
        assert_eq!(find(&[i64::MIN, i64::MAX, 0]), Some(WrongClock::Either));
        assert_eq!(find(&[i64::MIN, 0, 0]), Some(WrongClock::Peer));
    }

    #[test]
    fn two_peers_behind_one_queue_do_not_outvote_a_correct_clock() {
        let queued = vote(&[(-4_075, 75), (-4_075, 75)]);
        assert_eq!(queued.undisputed_ms(1_000), NOW_MS);
        assert_eq!(queued.wrong_clock(region("b"), 1_000), None);
        assert_eq!(queued.reached().reached_ms(), Some(NOW_MS - 4_075));
    }

    #[test]
    fn peers_outvote_a_clock_if_their_whole_intervals_do() {
        let outvoted = vote(&[(1_001, 5_001), (1_001, 5_001)]);
        assert_eq!(outvoted.undisputed_ms(1_000), NOW_MS + 3_001);
        assert_eq!(outvoted.wrong_clock(region("b"), 1_000), Some(WrongClock::Own));
        assert_eq!(vote(&[(1_000, 5_000), (1_001, 5_001)]).undisputed_ms(1_000), NOW_MS);
        assert_eq!(vote(&[(-5_000, -5_000), (5_000, 5_000)]).undisputed_ms(1_000), NOW_MS);
    }

    #[test]
    fn the_skew_is_that_of_the_middle_and_saturates() {
        assert_eq!(vote(&[]).skew_ms(region("b")), None);
        assert_eq!(vote(&[(-300, -100)]).skew_ms(region("b")), Some(-200));
        let ahead = ClockVote { own_ms: u64::MAX, ..vote(&[(0, 0)]) };
        assert_eq!(ahead.skew_ms(region("b")), Some(i64::MIN));
    }
}

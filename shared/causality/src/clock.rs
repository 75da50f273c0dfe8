//! The hybrid logical clock combines wall time with a counter.
//!
//! The clock follows the stamps that it observes, as in "Logical Physical Clocks" (Kulkarni et al., 2014),
//! but stays within a bound of the wall clock. So a wrong clock skews others by at most that bound, and the
//! effect fades once it is corrected.
//!
//! The price is that one clock's stamps can decrease. Order within an item comes from [`HybridClock::stamp`],
//! which exceeds the stamp passed to it. Order between items comes from `deps`, never from stamps.

use core::fmt;

/// The authority under which an item was written. A later epoch outranks every time of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Epoch {
    /// The reign of the table's home; 0 for a table that never had a home.
    pub reign: u32,
    /// The term of the consensus leader that granted a global claim; 0 without a claim.
    pub claim: u32,
}

impl Epoch {
    /// The epoch of plain multi-leader writes.
    pub const NONE: Self = Self { reign: 0, claim: 0 };
}

/// An epoch, then 48 bits of milliseconds since 1970, then 16 bits of counter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct HybridTimestamp {
    epoch: Epoch,
    time: u64,
}

const COUNTER_BITS: u32 = 16;
const MILLIS_MAX: u64 = (1 << 48) - 1;

impl HybridTimestamp {
    /// The smallest stamp.
    pub const ZERO: Self = Self::from_bits(0);

    /// The largest stamp.
    pub const MAX: Self = Self::from_wide_bits(u128::MAX);

    /// Creates a stamp from `millis` since 1970, clamped to 48 bits, and `counter`.
    pub const fn new(millis: u64, counter: u16) -> Self {
        let millis = if millis > MILLIS_MAX { MILLIS_MAX } else { millis };
        Self::from_bits(millis << COUNTER_BITS | counter as u64)
    }

    /// Returns the milliseconds since 1970.
    pub const fn millis(self) -> u64 {
        self.time >> COUNTER_BITS
    }

    /// Returns the time as one number, without the epoch.
    pub const fn to_bits(self) -> u64 {
        self.time
    }

    /// The inverse of [`Self::to_bits`].
    pub const fn from_bits(bits: u64) -> Self {
        Self { epoch: Epoch::NONE, time: bits }
    }

    /// Packs the stamp into a number that sorts like it. Equals [`Self::to_bits`] if there is no epoch.
    pub const fn to_wide_bits(self) -> u128 {
        (self.epoch.reign as u128) << 96 | (self.epoch.claim as u128) << 64 | self.time as u128
    }

    /// The inverse of [`Self::to_wide_bits`].
    #[expect(clippy::cast_possible_truncation, reason = "each cast takes its own bits")]
    pub const fn from_wide_bits(bits: u128) -> Self {
        let epoch = Epoch { reign: (bits >> 96) as u32, claim: (bits >> 64) as u32 };
        Self { epoch, time: bits as u64 }
    }

    /// Returns the epoch.
    pub const fn epoch(self) -> Epoch {
        self.epoch
    }

    /// Moves the stamp to `epoch`, unless its own epoch is later.
    #[must_use]
    pub fn in_epoch(self, epoch: Epoch) -> Self {
        Self { epoch: self.epoch.max(epoch), ..self }
    }

    /// Strips the epoch. Epochs order only the writes of one item.
    #[must_use]
    pub const fn time(self) -> Self {
        Self::from_bits(self.time)
    }

    /// Returns the next stamp, saturating at the largest time. A full counter carries into the milliseconds.
    #[must_use]
    pub const fn next(self) -> Self {
        Self { time: self.time.saturating_add(1), ..self }
    }
}

impl fmt::Debug for HybridTimestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.epoch != Epoch::NONE {
            write!(f, "{}.{}/", self.epoch.reign, self.epoch.claim)?;
        }
        write!(f, "{}.{}", self.millis(), self.time & 0xffff)
    }
}

/// Issues stamps near the wall clock.
#[derive(Debug, Clone)]
pub struct HybridClock {
    last: HybridTimestamp,
    ahead_ms_max: u64,
}

impl HybridClock {
    /// The default limit on the clock's lead over the wall clock.
    pub const AHEAD_MS_MAX_DEFAULT: u64 = 1_000;

    /// Resumes a clock from `floor`, the largest stamp in the recovered log.
    pub const fn resume(floor: HybridTimestamp) -> Self {
        Self { last: floor, ahead_ms_max: Self::AHEAD_MS_MAX_DEFAULT }
    }

    /// Sets the limit on the clock's lead over the wall clock.
    #[must_use]
    pub const fn with_ahead_max(self, ahead_ms_max: u64) -> Self {
        Self { ahead_ms_max, ..self }
    }

    /// Issues a stamp at wall time `now_ms` that exceeds both the clock and `seen`.
    ///
    /// The clock does not follow `seen`, so a wrong stamp stays confined to its item.
    pub fn stamp(&mut self, now_ms: u64, seen: Option<HybridTimestamp>) -> HybridTimestamp {
        self.last = self.at(now_ms).next().max(HybridTimestamp::new(now_ms, 0));
        seen.map_or(self.last, |seen| seen.next().max(self.last.in_epoch(seen.epoch)))
    }

    /// Observes the stamp of another region's change.
    pub fn observe(&mut self, stamp: HybridTimestamp) {
        self.last = self.last.max(stamp.time());
    }

    /// Returns the time up to which the clock follows other stamps at wall time `now_ms`.
    pub fn latest_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_add(self.ahead_ms_max)
    }

    /// Returns the clock's reading, clamped to its bound at wall time `now_ms`.
    fn at(&self, now_ms: u64) -> HybridTimestamp {
        let latest_ms = self.latest_ms(now_ms);
        if self.last.millis() > latest_ms { HybridTimestamp::new(latest_ms, 0) } else { self.last }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn stamps_grow_while_the_wall_clock_stalls_or_slips_back() {
        let mut clock = HybridClock::resume(HybridTimestamp::ZERO);
        let stamps: Vec<_> = [1_000, 1_000, 10, 1_001].map(|now| clock.stamp(now, None)).into();
        assert_eq!(stamps[0], HybridTimestamp::new(1_000, 0));
        assert_eq!(stamps[1], HybridTimestamp::new(1_000, 1));
        assert_eq!(stamps[2], HybridTimestamp::new(1_000, 2));
        assert_eq!(stamps[3], HybridTimestamp::new(1_001, 0));
    }

    #[test]
    fn a_full_counter_carries_into_the_milliseconds() {
        let mut clock = HybridClock::resume(HybridTimestamp::new(7, u16::MAX));
        assert_eq!(clock.stamp(7, None), HybridTimestamp::new(8, 0));
    }

    #[test]
    fn a_clock_that_saw_the_far_future_stays_within_its_bound() {
        let month_ms = 30 * 86_400_000;
        let mut clock = HybridClock::resume(HybridTimestamp::new(month_ms, 7)).with_ahead_max(500);
        assert_eq!(clock.stamp(1_000, None), HybridTimestamp::new(1_500, 1));
        assert_eq!(clock.stamp(1_000, None), HybridTimestamp::new(1_500, 2));
        clock.observe(HybridTimestamp::new(month_ms, 9));
        assert_eq!(clock.stamp(1_100, None), HybridTimestamp::new(1_600, 1));
        assert_eq!(clock.stamp(1_700, None), HybridTimestamp::new(1_700, 0));
    }

    #[test]
    fn a_stamp_exceeds_its_items_stamp_without_advancing_the_clock() {
        let mut clock = HybridClock::resume(HybridTimestamp::ZERO);
        let seen = HybridTimestamp::new(9_000_000, 3);
        assert_eq!(clock.stamp(1_000, Some(seen)), HybridTimestamp::new(9_000_000, 4));
        assert_eq!(clock.stamp(1_000, None), HybridTimestamp::new(1_000, 1));
        let last = HybridTimestamp::from_bits(u64::MAX);
        assert_eq!(clock.stamp(1_000, Some(last)), last);
    }

    #[test]
    fn an_epoch_outranks_every_time_and_stays_with_its_item() {
        let epoch = Epoch { reign: 2, claim: 7 };
        let seen = HybridTimestamp::new(5, 0).in_epoch(epoch);
        assert!(seen > HybridTimestamp::from_bits(u64::MAX).in_epoch(Epoch { reign: 1, claim: 9 }));
        assert_eq!(HybridTimestamp::from_wide_bits(seen.to_wide_bits()), seen);
        let mut clock = HybridClock::resume(HybridTimestamp::ZERO);
        clock.observe(seen);
        assert_eq!(clock.stamp(9, Some(seen)), HybridTimestamp::new(9, 0).in_epoch(epoch));
        assert_eq!(clock.stamp(9, None), HybridTimestamp::new(9, 1));
    }

    proptest! {
        #[test]
        fn near_the_wall_clock_a_stamp_exceeds_all_observed_and_issued(events in
            prop::collection::vec((any::<bool>(), 0..100_u64, any::<u16>()), 1..50)) {
            let mut clock = HybridClock::resume(HybridTimestamp::ZERO);
            let mut largest = HybridTimestamp::ZERO;
            for (observes, millis, counter) in events {
                if observes {
                    let stamp = HybridTimestamp::new(millis, counter);
                    clock.observe(stamp);
                    largest = largest.max(stamp);
                } else {
                    let stamp = clock.stamp(millis, None);
                    prop_assert!(stamp > largest);
                    largest = stamp;
                }
            }
        }

        #[test]
        fn a_stamp_is_never_further_ahead_than_the_bound(now_ms in 0..1_u64 << 40,
            floor in any::<u64>(), ahead_ms_max in 0..3_600_000_u64) {
            let floor = HybridTimestamp::from_bits(floor);
            let mut clock = HybridClock::resume(floor).with_ahead_max(ahead_ms_max);
            prop_assert!(clock.stamp(now_ms, None).millis() <= now_ms + ahead_ms_max + 1);
        }
    }
}

//! A simulated wall clock has an offset, drifts, and sometimes jumps.

use crate::Random;

const DAY_MS: u64 = 86_400_000;

/// The wall clock when every world begins: 2026-01-01, in ms since 1970.
pub(crate) const EPOCH_MS: u64 = 1_767_225_600_000;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SimulatedClock {
    /// The offset from true time, in ms.
    pub(crate) offset_ms: i64,
    pub(crate) drift_ppm: i64,
}

impl SimulatedClock {
    /// Draws a clock that is a day to a month ahead.
    pub(crate) fn far_ahead(random: &mut Random) -> Self {
        let ahead_ms = DAY_MS + random.below(29 * DAY_MS);
        Self { offset_ms: ahead_ms.cast_signed(), drift_ppm: 0 }
    }

    /// Returns the clock's reading, in ms since 1970.
    pub(crate) fn now_ms(&self, now_us: u64) -> u64 {
        let passed_ms = i64::try_from(now_us / 1_000).unwrap_or(i64::MAX);
        let gained_ms = passed_ms.saturating_mul(self.drift_ppm) / 1_000_000;
        let passed_ms = passed_ms.saturating_add(gained_ms).saturating_add(self.offset_ms);
        EPOCH_MS.saturating_add_signed(passed_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_includes_offset_and_drift() {
        let clock = SimulatedClock { offset_ms: -250, drift_ppm: 100 };
        assert_eq!(clock.now_ms(0), EPOCH_MS - 250);
        assert_eq!(clock.now_ms(100_000_000), EPOCH_MS - 250 + 100_000 + 10);
    }
}

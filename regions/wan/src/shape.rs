//! A shape sets a path's delay, jitter and bandwidth.
//!
//! [`LinkShape::check`] validates it once, so later arithmetic cannot overflow. The relay's buffer limits
//! derive from it.

use std::num::NonZeroU64;
use std::time::Duration;

/// The limit for delay and jitter, far beyond any real link.
const TIME_MAX: Duration = Duration::from_mins(1);

const CHUNK_BYTES_MAX: u64 = 64 * 1024;
/// The smallest read limit, however slow the path: about one Ethernet packet.
const CHUNK_BYTES_MIN: u64 = 1_460;
/// The transmission time of a chunk under limited bandwidth, short so that its first byte does not wait long
/// for its last.
const CHUNK_TIME_MS: u64 = 2;

/// The window per direction of a connection if bandwidth is unlimited.
const WINDOW_BYTES_UNLIMITED: u64 = 4 * 1024 * 1024;
/// The bounds of the window if bandwidth is limited.
const WINDOW_BYTES_MIN: u64 = 64 * 1024;
const WINDOW_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The longest queueing delay under limited bandwidth, like a router's buffer.
const QUEUE_TIME: Duration = Duration::from_millis(50);

/// The delay, jitter and bandwidth of a path. The default adds no delay and no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkShape {
    /// The mean one-way delay.
    pub delay: Duration,
    /// The standard deviation of the delay, which is normally distributed and clamped at three deviations and
    /// at twice the mean.
    pub jitter: Duration,
    /// The bandwidth that all connections share. `None` means unlimited.
    pub bandwidth_bytes_per_s: Option<NonZeroU64>,
}

/// The reason that a [`LinkShape`] is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ShapeError {
    /// The delay exceeds the limit.
    #[error("a delay of {delay:?} exceeds the maximum of {max:?}")]
    DelayTooLong {
        /// The requested delay.
        delay: Duration,
        /// The limit.
        max: Duration,
    },
    /// The jitter exceeds the limit.
    #[error("a jitter of {jitter:?} exceeds the maximum of {max:?}")]
    JitterTooLarge {
        /// The requested jitter.
        jitter: Duration,
        /// The limit.
        max: Duration,
    },
}

impl LinkShape {
    /// Returns a shape with this one-way delay, no jitter and unlimited bandwidth.
    #[must_use]
    pub const fn with_delay(delay: Duration) -> Self {
        Self { delay, jitter: Duration::ZERO, bandwidth_bytes_per_s: None }
    }

    /// Sets the standard deviation of the delay.
    #[must_use]
    pub const fn jitter(self, jitter: Duration) -> Self {
        Self { jitter, ..self }
    }

    /// Sets the bandwidth.
    #[must_use]
    pub const fn bandwidth(self, bytes_per_s: NonZeroU64) -> Self {
        Self { bandwidth_bytes_per_s: Some(bytes_per_s), ..self }
    }

    /// Returns the shortest possible delay: the mean minus three standard deviations.
    #[must_use]
    pub const fn delay_min(&self) -> Duration {
        self.delay.saturating_sub(self.jitter.saturating_mul(3))
    }

    /// Refuses times that are out of range.
    pub fn check(&self) -> Result<(), ShapeError> {
        if self.delay > TIME_MAX {
            return Err(ShapeError::DelayTooLong { delay: self.delay, max: TIME_MAX });
        }
        if self.jitter > TIME_MAX {
            return Err(ShapeError::JitterTooLarge { jitter: self.jitter, max: TIME_MAX });
        }
        Ok(())
    }

    /// Returns the transmission time of `bytes`, rounded up so that the bandwidth is never exceeded.
    pub(crate) fn transmission(&self, bytes: usize) -> Duration {
        self.bandwidth_bytes_per_s.map_or(Duration::ZERO, |bandwidth| {
            let nanos = (bytes as u128 * 1_000_000_000).div_ceil(u128::from(bandwidth.get()));
            Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
        })
    }

    /// Returns the size limit for one socket read.
    pub(crate) fn chunk_bytes(&self) -> usize {
        let bytes = self.bandwidth_bytes_per_s.map_or(CHUNK_BYTES_MAX, |bandwidth| {
            (bandwidth.get() / 1000)
                .saturating_mul(CHUNK_TIME_MS)
                .clamp(CHUNK_BYTES_MIN, CHUNK_BYTES_MAX)
        });
        saturating_usize(bytes)
    }

    /// Returns the bytes that one direction buffers before backpressure: bandwidth × delay plus a short
    /// queue.
    pub(crate) fn window_bytes(&self) -> usize {
        let bytes = self.bandwidth_bytes_per_s.map_or(WINDOW_BYTES_UNLIMITED, |bandwidth| {
            let time = self.delay + self.jitter + QUEUE_TIME;
            let product = u128::from(bandwidth.get()) * time.as_nanos() / 1_000_000_000;
            u64::try_from(product).unwrap_or(u64::MAX).clamp(WINDOW_BYTES_MIN, WINDOW_BYTES_MAX)
        });
        saturating_usize(bytes)
    }
}

fn saturating_usize(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bandwidth(bytes_per_s: u64) -> LinkShape {
        LinkShape::with_delay(Duration::from_millis(100))
            .bandwidth(NonZeroU64::new(bytes_per_s).unwrap())
    }

    #[test]
    fn transmission_is_rounded_up() {
        assert_eq!(bandwidth(3).transmission(1), Duration::from_nanos(333_333_334));
        assert_eq!(bandwidth(1_000_000).transmission(64_000), Duration::from_millis(64));
        assert_eq!(LinkShape::default().transmission(usize::MAX), Duration::ZERO);
        assert_eq!(bandwidth(1).transmission(usize::MAX), Duration::from_nanos(u64::MAX));
    }

    #[test]
    fn a_chunk_is_two_milliseconds_of_bandwidth_within_bounds() {
        assert_eq!(bandwidth(10).chunk_bytes(), 1_460);
        assert_eq!(bandwidth(10_000_000).chunk_bytes(), 20_000);
        assert_eq!(bandwidth(u64::MAX).chunk_bytes(), 65_536);
        assert_eq!(LinkShape::default().chunk_bytes(), 65_536);
    }

    #[test]
    fn a_window_is_bandwidth_times_delay_and_a_short_queue_within_bounds() {
        assert_eq!(bandwidth(10).window_bytes(), 65_536);
        assert_eq!(bandwidth(10_000_000).window_bytes(), 1_500_000);
        assert_eq!(bandwidth(u64::MAX).window_bytes(), 64 * 1024 * 1024);
        assert_eq!(LinkShape::default().window_bytes(), 4 * 1024 * 1024);
    }

    #[test]
    fn the_earliest_delivery_is_three_deviations_before_the_mean() {
        let shape = LinkShape::with_delay(Duration::from_millis(10));
        assert_eq!(shape.delay_min(), Duration::from_millis(10));
        assert_eq!(shape.jitter(Duration::from_millis(2)).delay_min(), Duration::from_millis(4));
        assert_eq!(shape.jitter(Duration::from_millis(9)).delay_min(), Duration::ZERO);
    }

    #[test]
    fn times_beyond_a_minute_are_refused() {
        let long = Duration::from_secs(61);
        assert_eq!(
            LinkShape::with_delay(long).check(),
            Err(ShapeError::DelayTooLong { delay: long, max: TIME_MAX })
        );
        assert_eq!(
            LinkShape::default().jitter(long).check(),
            Err(ShapeError::JitterTooLarge { jitter: long, max: TIME_MAX })
        );
        assert_eq!(LinkShape::with_delay(TIME_MAX).check(), Ok(()));
    }
}

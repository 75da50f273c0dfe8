//! The wall clock converts the monotonic times of a write into the wall times of spans.

use std::time::{Instant, SystemTime};

/// One moment on both clocks. Spans that share it meet exactly, even if the wall clock is set.
#[derive(Clone, Copy, Debug)]
pub(super) struct WallClock {
    monotonic: Instant,
    wall: SystemTime,
}

impl WallClock {
    pub(super) fn now() -> Self {
        Self { monotonic: Instant::now(), wall: SystemTime::now() }
    }

    /// The wall time of an earlier or later moment.
    pub(super) fn at(self, moment: Instant) -> SystemTime {
        self.wall + moment.saturating_duration_since(self.monotonic)
            - self.monotonic.saturating_duration_since(moment)
    }
}

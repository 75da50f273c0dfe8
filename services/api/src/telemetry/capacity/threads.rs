//! A space has one leader and one materializer in a region. Once either works all the time, writes get 503, however
//! many cores are idle. So their shares of the last minute are resources.

use core::time::Duration;
use std::collections::VecDeque;

use tokio::time::Instant;
use tombolo_region::Region;

use super::resource::Resource;

/// The materializer works in bursts of a layer, so a shorter time would often be full.
const WINDOW: Duration = Duration::from_mins(1);
const MS_PER_S: u128 = 1_000;

/// The times for which the threads have worked until one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct ThreadTimes {
    at: Instant,
    leader: Duration,
    materializer: Duration,
}

impl ThreadTimes {
    pub(super) fn of(region: &Region) -> Self {
        let health = region.health();
        Self {
            at: Instant::now(),
            leader: health.leader_time(),
            materializer: health.materializer_time(),
        }
    }
}

/// The samples within the window, oldest first.
#[derive(Debug, Default)]
pub(super) struct ThreadHistory(VecDeque<ThreadTimes>);

impl ThreadHistory {
    pub(super) fn push(&mut self, times: ThreadTimes) {
        while self.0.pop_front_if(|oldest| times.at - oldest.at > WINDOW).is_some() {}
        self.0.push_back(times);
    }

    /// Returns the shares until `latest`. The time before the first sample counts as idle, so a start raises no level.
    pub(super) fn resources(&self, latest: ThreadTimes) -> [Resource; 2] {
        let oldest = self.0.front().unwrap_or(&latest);
        let period_ms = (latest.at - oldest.at).max(WINDOW).as_millis();
        let ms_per_s = |worked: Duration| worked.as_millis() * MS_PER_S / period_ms;
        [
            Resource::count(
                "leader_time",
                "the leader's busy milliseconds per second",
                "Slow down bulk loads, or spread the writes over more spaces; see docs/operating/grow.md.",
            )
            .at(ms_per_s(latest.leader.saturating_sub(oldest.leader)), MS_PER_S),
            Resource::count(
                "materializer_time",
                "the materializer's busy milliseconds per second",
                "Slow down bulk loads, use a faster disk or more memory, or spread the writes over more spaces; \
                 see docs/operating/grow.md.",
            )
            .at(ms_per_s(latest.materializer.saturating_sub(oldest.materializer)), MS_PER_S),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Samples every five seconds, and returns the uses at `end_s`. The functions give the time worked until a second.
    fn uses(end_s: u64, leader_ms: fn(u64) -> u64, materializer_ms: fn(u64) -> u64) -> [u64; 2] {
        let start = Instant::now();
        let times = |s| ThreadTimes {
            at: start + Duration::from_secs(s),
            leader: Duration::from_millis(leader_ms(s)),
            materializer: Duration::from_millis(materializer_ms(s)),
        };
        let mut history = ThreadHistory::default();
        (0..end_s).step_by(5).for_each(|s| history.push(times(s)));
        history.resources(times(end_s)).map(|resource| resource.used)
    }

    #[test]
    fn each_thread_has_its_own_share() {
        assert_eq!(uses(302, |s| s * 850, |s| s * 100), [850, 100]);
    }

    #[test]
    fn a_busy_start_counts_against_a_whole_minute() {
        assert_eq!(uses(0, |_| 9_000, |_| 0), [0, 0]);
        assert_eq!(uses(15, |s| s * 1_000, |_| 0), [250, 0]);
    }

    #[test]
    fn a_load_is_forgotten_a_minute_after_its_end() {
        let until_100 = |s: u64| s.min(100) * 1_000;
        assert_eq!(uses(100, until_100, until_100), [1_000, 1_000]);
        assert_eq!(uses(165, until_100, until_100), [0, 0]);
    }
}

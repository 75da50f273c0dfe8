//! A busy time adds up the time for which one thread works.
//!
//! It includes the piece of work that is running. A layer can take a minute, and would otherwise count only at its end.

use core::time::Duration;
use std::time::Instant;

use parking_lot::Mutex;

/// The time for which a thread has worked. That thread records it, and any may read it.
#[derive(Debug, Default)]
pub(crate) struct BusyTime(Mutex<Periods>);

#[derive(Debug, Default)]
struct Periods {
    ended: Duration,
    running_since: Option<Instant>,
}

impl BusyTime {
    pub(crate) fn begin(&self, now: Instant) {
        self.0.lock().running_since = Some(now);
    }

    pub(crate) fn end(&self, now: Instant) {
        let mut periods = self.0.lock();
        if let Some(since) = periods.running_since.take() {
            periods.ended += now - since;
        }
    }

    /// Returns the time of all work until `now`.
    pub(crate) fn total(&self, now: Instant) -> Duration {
        let periods = self.0.lock();
        periods.ended + periods.running_since.map_or(Duration::ZERO, |since| now - since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::clock::instant;

    #[test]
    fn running_work_counts_and_pauses_do_not() {
        let start = instant();
        let at = |s| start + Duration::from_secs(s);
        let busy = BusyTime::default();
        busy.begin(at(1));
        busy.end(at(3));
        assert_eq!(busy.total(at(10)).as_secs(), 2);
        busy.begin(at(10));
        assert_eq!(busy.total(at(70)).as_secs(), 62);
    }
}

//! The window bounds the bytes that a load has sent and that some connected region still lacks.
//!
//! It holds as much as the regions have lately received in one second. For example, if the first 512 KiB arrive within
//! 0.2 s, 2.5 MiB may follow. So a fast link opens it within a few round trips, and a slow one queues about a second.
//! It also closes while a write of over a second ago has not arrived. It does no I/O.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use tombolo_bodies::backlog::BacklogEntryBody;

/// The time by which the regions may be behind the load.
const LAG_MAX: Duration = Duration::from_secs(1);
/// The first and smallest window.
const WINDOW_BYTES_MIN: u64 = 256 << 10;
/// A request takes a quarter of the window, but no less than this.
const REQUEST_BYTES_MIN: u64 = 128 << 10;
/// The time after which the load stops waiting for a region that is connected, but lacks a write.
pub(super) const WAIT_MAX: Duration = Duration::from_mins(1);
/// The time between two polls of the backlog while the load waits.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The time between two polls while it does not.
const OPEN_POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct SendWindow {
    size_bytes: u64,
    sent_bytes: u64,
    /// The state at the latest poll.
    delivered: Delivered,
    /// The writes that have ended since the latest poll began.
    written: Option<Writes>,
    /// The earlier writes that some region lacks, oldest first.
    pending: VecDeque<PendingWrites>,
    is_polling: bool,
    /// The end of the latest poll.
    polled_at: Instant,
    /// The total time for which regions have held the load back.
    waited: Duration,
    /// The regions for which the load no longer waits.
    ignored: BTreeSet<String>,
}

/// The bytes that all regions had received at some time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Delivered {
    at: Instant,
    bytes: u64,
}

/// One or more writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Writes {
    bytes: u64,
    /// The state before the first was sent. The rate of delivery is measured from there.
    before: Delivered,
}

#[derive(Debug)]
struct PendingWrites {
    writes: Writes,
    /// The time of the first poll after the writes.
    since: Instant,
    /// The entries of that poll's backlog that have not caught up yet.
    awaited: Vec<BacklogEntryBody>,
}

/// A request for the backlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Poll {
    at: Instant,
    /// The writes that its answer is the first to cover.
    written: Option<Writes>,
}

/// The next action of a thread that has a write.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Send it, and then call [`SendWindow::record_written`].
    Send(Writes),
    /// Ask the region for its backlog, and record the answer or the failure.
    Poll(Poll),
    /// Try again after a change, or after [`POLL_INTERVAL`].
    Wait,
}

/// News for the user, with the regions that it concerns.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Notice {
    /// The waits have come to a second.
    Waiting(BTreeSet<String>),
    GivingUp(BTreeSet<String>),
}

impl SendWindow {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            size_bytes: WINDOW_BYTES_MIN,
            sent_bytes: 0,
            delivered: Delivered { at: now, bytes: 0 },
            written: None,
            pending: VecDeque::new(),
            is_polling: false,
            polled_at: now,
            waited: Duration::ZERO,
            ignored: BTreeSet::new(),
        }
    }

    /// Decides on a write of `bytes`. An open window takes a write of any size.
    pub(super) fn next_step(&mut self, now: Instant, bytes: u64) -> Step {
        let is_open = self.is_open(now);
        let since_poll = now.duration_since(self.polled_at);
        // A few small writes delay nobody, and each poll counts against the token's rate.
        let is_worth_a_poll = !self.pending.is_empty()
            || self.written.is_some_and(|written| written.bytes >= REQUEST_BYTES_MIN);
        let is_due = match (is_open, self.written) {
            // The writes before one poll leave the window together. With two such groups, one keeps the link busy.
            (true, Some(written)) if written.bytes > self.size_bytes / 2 => {
                since_poll >= POLL_INTERVAL
            }
            (true, _) => is_worth_a_poll && since_poll >= OPEN_POLL_INTERVAL,
            (false, Some(_)) => true,
            (false, None) => since_poll >= POLL_INTERVAL,
        };
        let can_learn = self.written.is_some() || !self.pending.is_empty();
        if is_due && can_learn && !self.is_polling {
            self.is_polling = true;
            Step::Poll(Poll { at: now, written: self.written.take() })
        } else if is_open {
            self.sent_bytes += bytes;
            Step::Send(Writes { bytes, before: self.delivered })
        } else {
            Step::Wait
        }
    }

    /// Returns the best size of a request. With a few in the window, the link is busy while one is acknowledged.
    pub(super) fn request_bytes(&self) -> u64 {
        (self.size_bytes / 4).max(REQUEST_BYTES_MIN)
    }

    fn is_open(&self, now: Instant) -> bool {
        self.sent_bytes - self.delivered.bytes < self.size_bytes && self.lag(now) <= LAG_MAX
    }

    /// Returns the age of the oldest writes that some region lacks.
    fn lag(&self, now: Instant) -> Duration {
        self.pending.front().map_or(Duration::ZERO, |oldest| now.duration_since(oldest.since))
    }

    /// Takes the bytes of a refused write back.
    pub(super) fn cancel(&mut self, write: &mut Writes) {
        self.sent_bytes -= core::mem::take(&mut write.bytes);
    }

    pub(super) fn record_written(&mut self, write: Writes) {
        if write.bytes > 0 {
            let written = self.written.get_or_insert(Writes { bytes: 0, ..write });
            written.bytes += write.bytes;
            written.before = written.before.min(write.before);
        }
    }

    /// Stops waiting for the writes before a poll that has failed. The window keeps its size.
    pub(super) fn record_failure(&mut self, poll: Poll) {
        self.is_polling = false;
        let forgotten = self.pending.drain(..).map(|pending| pending.writes).chain(poll.written);
        self.delivered.bytes += forgotten.map(|writes| writes.bytes).sum::<u64>();
    }

    /// Records the answer to `poll`. A region that it omits has all writes, or is not connected.
    pub(super) fn record_backlog(
        &mut self,
        now: Instant,
        poll: Poll,
        mut backlog: Vec<BacklogEntryBody>,
    ) -> Option<Notice> {
        let notice = self.account_wait(now, &backlog);
        self.is_polling = false;
        self.polled_at = now;
        self.delivered.at = poll.at;
        backlog.retain(|entry| !self.ignored.contains(&entry.region));
        for pending in &mut self.pending {
            pending.awaited.retain(|awaited| is_missing(awaited, &backlog));
        }
        if let Some(writes) = poll.written {
            self.pending.push_back(PendingWrites { writes, since: poll.at, awaited: backlog });
        }
        while let Some(arrived) = self.pending.pop_front_if(|oldest| oldest.awaited.is_empty()) {
            self.record_arrival(now, arrived.writes);
        }
        notice
    }

    /// Counts the time since the poll before as a wait, if regions hold the load back. Gives up after [`WAIT_MAX`].
    fn account_wait(&mut self, now: Instant, backlog: &[BacklogEntryBody]) -> Option<Notice> {
        let awaited = self.pending.front()?.awaited.iter();
        let missing = awaited.filter(|awaited| is_missing(awaited, backlog));
        let regions: BTreeSet<_> = missing.map(|entry| entry.region.clone()).collect();
        if regions.is_empty() || self.is_open(now) {
            return None;
        }
        if self.lag(now) > WAIT_MAX {
            self.ignored.extend(regions.iter().cloned());
            return Some(Notice::GivingUp(regions));
        }
        let has_told = self.waited >= LAG_MAX;
        self.waited += now.duration_since(self.polled_at);
        (!has_told && self.waited >= LAG_MAX).then_some(Notice::Waiting(regions))
    }

    fn record_arrival(&mut self, now: Instant, Writes { bytes, before }: Writes) {
        self.delivered.bytes += bytes;
        let delivered_bytes = u128::from(self.delivered.bytes - before.bytes);
        let elapsed_us = now.duration_since(before.at).as_micros().max(1);
        let size_bytes = delivered_bytes * LAG_MAX.as_micros() / elapsed_us;
        self.size_bytes = u64::try_from(size_bytes).unwrap_or(u64::MAX).max(WINDOW_BYTES_MIN);
    }
}

/// Returns true if `backlog` shows that a region still lacks the changes of its earlier entry `awaited`.
fn is_missing(awaited: &BacklogEntryBody, backlog: &[BacklogEntryBody]) -> bool {
    backlog.iter().any(|entry| {
        entry.region == awaited.region
            && entry.replica == awaited.replica
            && entry.received < awaited.written
    })
}

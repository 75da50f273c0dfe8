//! A restore to a time picks the changes that belong to that time from the end of an archive.
//!
//! Stamps alone cannot decide, because a wrong clock can stamp a cause after its effect. The rewrite of a claim and a
//! recovered fork keep old stamps too. So a change also needs its predecessor and its `deps`. The result is causally
//! closed with any clocks, and a wrong clock only moves the point.
//!
//! A failover is a change like any other. One from before the time voids its writes. A later one does not: those writes
//! were in flight, and their retries are left out.

use tombolo_causality::VersionVector;

use crate::{Change, StreamPosition, Streams};

/// The changes that a restore has taken so far, and the time that it restores.
#[derive(Debug)]
pub struct RestorePoint {
    time_ms: u64,
    streams: Streams,
    /// The vector of `streams`.
    taken: VersionVector,
    /// The latest change of each stream that was counted. The archives of two backups may both hold a change.
    counted: VersionVector,
    without_cause: u64,
}

impl RestorePoint {
    /// Begins with the changes of `streams`. The time is in ms since 1970, and inclusive.
    pub fn new(time_ms: u64, streams: Streams) -> Self {
        let taken = streams.vector();
        Self { time_ms, streams, taken, counted: VersionVector::new(), without_cause: 0 }
    }

    /// Returns true if the restore applies `change`, which moves its stream from `before` to `after`.
    /// The changes must come in the order of a journal.
    pub fn take(&mut self, change: &Change, before: StreamPosition, after: StreamPosition) -> bool {
        let dot = change.dot;
        if change.stamp.millis() > self.time_ms || self.taken.contains(&dot) {
            return false;
        }
        // The running hash also tells the predecessor from a fork's change with the same number.
        if self.streams.get(&dot.replica) == before && self.taken.descends(&change.deps) {
            self.streams.set(dot.replica, after);
            self.taken.learn(dot);
            return true;
        }
        self.without_cause += u64::from(!self.counted.contains(&dot));
        self.counted.learn(dot);
        false
    }

    /// Returns the number of changes that were stamped in time, but left out because one of their causes was.
    pub fn without_cause(&self) -> u64 {
        self.without_cause
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::{Dot, Epoch, HybridTimestamp};

    use super::*;
    use crate::Body;
    use crate::fixtures::{replica, vector};

    const TIME_MS: u64 = 100;

    fn change(author: &str, seq: u64, stamp_ms: u64, deps: &[(&str, u64)]) -> Change {
        Change {
            dot: Dot::new(replica(author), seq),
            stamp: HybridTimestamp::new(stamp_ms, 9),
            deps: Arc::new(vector(deps)),
            horizon: Arc::default(),
            body: Body::Announce(Vec::new()),
            idempotency: None,
            span: None,
            tentative: None,
        }
    }

    fn position(seq: u64, history: &[u8]) -> StreamPosition {
        (0..seq).fold(StreamPosition::default(), |at, _| at.after(history))
    }

    fn offer(point: &mut RestorePoint, change: &Change) -> bool {
        let seq = change.dot.seq;
        point.take(change, position(seq - 1, b"true"), position(seq, b"true"))
    }

    #[test]
    fn a_restore_takes_late_changes_and_none_from_after_its_time() {
        let mut point = RestorePoint::new(TIME_MS, Streams::default());
        let mut in_reign = change("us", 1, TIME_MS, &[]);
        in_reign.stamp = in_reign.stamp.in_epoch(Epoch { reign: 7, claim: 1 });
        let journal =
            [in_reign, change("us", 2, TIME_MS + 1, &[]), change("eu", 1, 5, &[("us", 1)])];
        assert_eq!(journal.each_ref().map(|it| offer(&mut point, it)), [true, false, true]);
        assert_eq!(journal.each_ref().map(|it| offer(&mut point, it)), [false; 3]);
        assert_eq!(point.without_cause(), 0);
    }

    #[test]
    fn an_effect_that_is_stamped_before_its_cause_is_left_out_and_counted_once() {
        let mut point = RestorePoint::new(TIME_MS, Streams::default());
        let journal = [
            change("us", 1, 160, &[]),
            change("us", 2, 90, &[]),
            change("eu", 1, 99, &[("us", 1)]),
            change("eu", 2, 99, &[]),
        ];
        for change in journal.iter().chain(&journal) {
            assert!(!offer(&mut point, change), "{}", change.dot);
        }
        assert_eq!(point.without_cause(), 3);
    }

    #[test]
    fn a_restore_never_continues_a_stream_with_its_fork() {
        let mut point = RestorePoint::new(TIME_MS, Streams::default());
        assert!(offer(&mut point, &change("us", 1, 1, &[])));
        assert!(!point.take(&change("us", 2, 2, &[]), position(1, b"fork"), position(2, b"fork")));
    }
}

//! The heartbeat window tells a sender which of its frames may still be in transit.
//!
//! A peer answers a heartbeat after it has read all earlier frames. A sender that has gone on for long without an answer
//! stops until one comes. Otherwise heartbeats and repeated batches would crowd a thin line, and would feed a frame with
//! a damaged length for ever.

use std::collections::BTreeMap;

use tombolo_causality::ReplicaId;

/// The unanswered heartbeats of one connection. All times are the sender's, in monotonic µs.
#[derive(Debug, Default)]
pub struct HeartbeatWindow {
    /// No unanswered heartbeat is older than this.
    since_us: u64,
    sent_us: u64,
    answered_us: u64,
    /// The last request that was served for each stream: the sequence after which it began, and the time.
    served: BTreeMap<ReplicaId, (u64, u64)>,
}

impl HeartbeatWindow {
    /// Records that a heartbeat was sent.
    pub fn record_heartbeat(&mut self, sent_us: u64) {
        if self.answered_us >= self.sent_us {
            self.since_us = sent_us;
        }
        self.sent_us = sent_us;
    }

    /// Records the answer to the heartbeat of `sent_us`, which covers all earlier ones.
    pub fn record_answer(&mut self, sent_us: u64) {
        self.answered_us = self.answered_us.max(sent_us);
        self.since_us = self.since_us.max(sent_us);
        self.served.retain(|_, (_, at_us)| *at_us > sent_us);
    }

    /// Returns the send time of the latest heartbeat that has been answered.
    pub fn answered_us(&self) -> u64 {
        self.answered_us
    }

    /// Returns true if the unanswered heartbeats span more than `span_us_max`.
    pub fn is_full(&self, span_us_max: u64) -> bool {
        self.sent_us.saturating_sub(self.since_us) > span_us_max
    }

    /// Records a request for the changes of `origin` beyond `after`. Returns false if their batch is still in transit.
    pub fn admit_request(&mut self, now_us: u64, origin: ReplicaId, after: u64) -> bool {
        let is_repeated = self.served.get(&origin).is_some_and(|(served, _)| *served == after);
        if !is_repeated {
            self.served.insert(origin, (after, now_us));
        }
        !is_repeated
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::replica;

    #[test]
    fn the_window_fills_without_answers_and_opens_with_them() {
        let mut window = HeartbeatWindow::default();
        for sent_us in [100, 200, 300, 400] {
            window.record_heartbeat(sent_us);
        }
        assert_eq!([299, 300].map(|span_us| window.is_full(span_us)), [true, false]);
        window.record_answer(200);
        assert_eq!([199, 200].map(|span_us| window.is_full(span_us)), [true, false]);
        window.record_answer(100);
        assert_eq!(window.answered_us(), 200);
    }

    #[test]
    fn a_pause_of_the_sender_does_not_fill_the_window() {
        let mut window = HeartbeatWindow::default();
        window.record_heartbeat(100);
        window.record_answer(100);
        window.record_heartbeat(9_000);
        assert!(!window.is_full(0));
    }

    #[test]
    fn a_request_is_served_again_only_after_its_batch_has_arrived() {
        let mut window = HeartbeatWindow::default();
        assert!(window.admit_request(100, replica("a"), 5));
        assert!(window.admit_request(110, replica("b"), 5));
        window.record_answer(90);
        assert!(!window.admit_request(200, replica("a"), 5));
        window.record_answer(150);
        assert!(window.admit_request(300, replica("a"), 5));
        assert!(window.admit_request(310, replica("a"), 6));
    }
}

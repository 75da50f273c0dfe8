//! Lag measures how far this region is behind a peer, and keeps growing while nothing arrives.
//!
//! Each heartbeat carries a watermark of the peer's writes. The lag is the age of the newest watermark that
//! is fully visible here. It never compares two regions' clocks: a heartbeat is dated by its local arrival,
//! minus half a round trip, or minus its [delay](HeartbeatDelay) if that is longer. Changes that a peer has lost stop
//! counting once its watermark omits them. An idle link beats less often, which by default adds up to 200 ms of lag.
//!
//! For a strict upper bound, a second tracker uses the responses to local heartbeats, dated by when each
//! heartbeat was sent.

use std::collections::VecDeque;

use tombolo_causality::VersionVector;

/// The lag tracker for one peer.
#[derive(Debug)]
pub struct Lag {
    /// The time of the newest visible watermark, in local monotonic ms.
    caught_up_at_ms: u64,
    /// The initial lag, which counts until a watermark becomes visible.
    behind_ms: u64,
    /// Heartbeats whose watermark is not visible yet, oldest first.
    waiting: VecDeque<(u64, VersionVector)>,
}

/// The maximum number of pending heartbeats. At the limit every second one is dropped, which can only
/// overstate the lag.
const WAITING_MAX: usize = 256;

impl Lag {
    /// Starts tracking at `now_ms`. `behind_ms` is the lag that an earlier process recorded, or 0.
    pub fn new(now_ms: u64, behind_ms: u64) -> Self {
        Self { caught_up_at_ms: now_ms, behind_ms, waiting: VecDeque::new() }
    }

    /// Records a `watermark` that the peer sent about `one_way_ms` ago. This region has applied `visible`.
    pub fn record_heartbeat(
        &mut self,
        now_ms: u64,
        one_way_ms: u64,
        watermark: VersionVector,
        visible: &VersionVector,
    ) {
        while self.waiting.pop_back_if(|(_, earlier)| !watermark.descends(earlier)).is_some() {}
        if self.waiting.len() >= WAITING_MAX {
            let mut nth = 0;
            self.waiting.retain(|_| {
                nth += 1;
                nth % 2 == 0
            });
        }
        self.waiting.push_back((now_ms.saturating_sub(one_way_ms), watermark));
        self.record_visible(visible);
    }

    /// Records that this region has applied `visible`.
    pub fn record_visible(&mut self, visible: &VersionVector) {
        while let Some((at_ms, watermark)) = self.waiting.front()
            && visible.descends(watermark)
        {
            self.caught_up_at_ms = self.caught_up_at_ms.max(*at_ms);
            self.behind_ms = 0;
            self.waiting.pop_front();
        }
    }

    /// The lag at `now_ms`, in ms.
    pub fn at(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.caught_up_at_ms).saturating_add(self.behind_ms)
    }
}

/// The time by which an outage or a backlog has held up the heartbeats of one connection.
///
/// Heartbeats that were sent 100 ms apart and arrive 20 s apart show a delay of almost 20 s. It fades by a tenth of the
/// sender's time, so a monotonic clock that has drifted or stood still leaves no lasting error.
#[derive(Debug, Default)]
pub struct HeartbeatDelay {
    /// The last heartbeat's send time on the peer's monotonic clock, and its arrival on the local one, in ms.
    last: Option<(u64, u64)>,
    delay_ms: u64,
}

impl HeartbeatDelay {
    /// Records a heartbeat, and returns its delay in ms.
    pub fn record(&mut self, now_ms: u64, sent_ms: u64) -> u64 {
        if let Some((last_sent_ms, last_arrived_ms)) = self.last {
            let sent_apart_ms = sent_ms.saturating_sub(last_sent_ms);
            let regained_ms = sent_apart_ms.saturating_add(sent_apart_ms / 10);
            self.delay_ms =
                (self.delay_ms + (now_ms - last_arrived_ms)).saturating_sub(regained_ms);
        }
        self.last = Some((sent_ms, now_ms));
        self.delay_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::upto;

    #[test]
    fn heartbeats_that_an_outage_has_held_up_keep_their_age() {
        let mut delay = HeartbeatDelay::default();
        let heartbeats = [(0, 0), (100, 100), (20_100, 200), (20_100, 300), (20_250, 20_250)];
        let delays = heartbeats.map(|(now_ms, sent_ms)| delay.record(now_ms, 7_000 + sent_ms));
        assert_eq!(delays, [0, 0, 19_890, 19_780, 0]);
    }

    #[test]
    fn caught_up_lag_is_the_age_of_the_last_heartbeat() {
        let mut lag = Lag::new(0, 0);
        lag.record_heartbeat(1_000, 40, upto(5), &upto(5));
        assert_eq!(lag.at(1_000), 40);
        assert_eq!(lag.at(1_090), 130);
    }

    #[test]
    fn lag_rises_while_nothing_arrives() {
        let mut lag = Lag::new(0, 0);
        lag.record_heartbeat(1_000, 40, upto(5), &upto(5));
        assert_eq!(lag.at(11_000), 10_040);
    }

    #[test]
    fn lag_survives_a_restart() {
        let mut lag = Lag::new(10, 60_000);
        assert_eq!(lag.at(110), 60_100);
        lag.record_heartbeat(200, 40, upto(5), &upto(4));
        assert_eq!(lag.at(210), 60_200);
        lag.record_visible(&upto(5));
        assert_eq!(lag.at(210), 50);
    }

    #[test]
    fn heartbeats_alone_do_not_lower_it_while_data_is_missing() {
        let mut lag = Lag::new(0, 0);
        lag.record_heartbeat(1_000, 0, upto(5), &upto(5));
        for now in (1_100..3_000).step_by(100) {
            lag.record_heartbeat(now, 0, upto(6), &upto(5));
        }
        assert_eq!(lag.at(3_000), 2_000);
        lag.record_visible(&upto(6));
        assert_eq!(lag.at(3_000), 100);
    }

    #[test]
    fn changes_that_the_peer_lost_do_not_count() {
        let mut lag = Lag::new(0, 0);
        lag.record_heartbeat(1_000, 0, upto(37), &upto(32));
        lag.record_heartbeat(1_100, 0, upto(38), &upto(32));
        lag.record_heartbeat(9_000, 0, upto(32), &upto(32));
        assert_eq!(lag.at(9_000), 0);
    }

    #[test]
    fn a_long_wait_is_bounded_in_memory_and_never_understated() {
        let mut lag = Lag::new(0, 0);
        for now in 1..10_000 {
            lag.record_heartbeat(now, 0, upto(now), &VersionVector::new());
        }
        assert!(lag.waiting.len() <= WAITING_MAX);
        lag.record_visible(&upto(5_000));
        assert!(lag.at(10_000) >= 5_000);
    }
}

//! The heartbeat schedule decides how often one connection beats, and which peers' vectors it passes on.
//!
//! Each heartbeat wakes two regions, and their number grows with the square of the regions. So an idle link beats less
//! often, and a heartbeat passes on only a few vectors, in turn. Both rules are the sender's alone and change no format.

mod window;

pub use self::window::HeartbeatWindow;

/// The vectors that a heartbeat passes on at the full rate.
///
/// With all of them, a region's traffic would grow with N³ among N regions. The price is paid if one peer alone reaches
/// the others: a write concern may then wait N / 3 heartbeats for their vectors.
const RELAYED_VECTORS: usize = 3;

/// The time without traffic after which a link is idle.
const IDLE_AFTER_MS: u64 = 1_000;

/// The schedule of one connection.
#[derive(Debug)]
pub struct HeartbeatSchedule {
    interval_ms: u64,
    active_at_ms: u64,
    /// The position of the next vector to pass on.
    turn: usize,
}

impl HeartbeatSchedule {
    /// Starts at the full rate. Regions that begin at different `turn`s cover all peers sooner.
    pub fn new(now_ms: u64, interval_ms: u64, turn: usize) -> Self {
        Self { interval_ms: interval_ms.max(1), active_at_ms: now_ms, turn }
    }

    /// Records traffic other than heartbeats, or progress at either end.
    pub fn record_activity(&mut self, now_ms: u64) {
        self.active_at_ms = now_ms;
    }

    /// Returns the longer interval if the link is idle. It is a multiple of the usual one, and fits three times
    /// into `silence_ms_max`, the shortest silence that has any consequence.
    pub fn idle_interval_ms(&self, now_ms: u64, silence_ms_max: u64) -> Option<u64> {
        let beats = silence_ms_max / 3 / self.interval_ms;
        let is_idle = now_ms >= self.active_at_ms + IDLE_AFTER_MS;
        (is_idle && beats > 1).then_some(beats * self.interval_ms)
    }

    /// Keeps those of the receiver's `others` whose vectors the next heartbeat passes on, in their order. A link
    /// that beats at an `idle_interval_ms` passes on only one.
    pub fn take_turn<T>(&mut self, others: &mut Vec<T>, idle_interval_ms: Option<u64>) {
        let count = others.len();
        let taken = idle_interval_ms.map_or(RELAYED_VECTORS, |_| 1);
        if count > taken {
            let first = self.turn % count;
            let mut distances = (count - first..).map(|distance| distance % count);
            others.retain(|_| distances.next().is_some_and(|distance| distance < taken));
            self.turn = first + taken;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_idle_link_beats_less_often() {
        let mut schedule = HeartbeatSchedule::new(0, 100, 0);
        assert_eq!(schedule.idle_interval_ms(999, 1_000), None);
        assert_eq!(schedule.idle_interval_ms(1_000, 1_000), Some(300));
        schedule.record_activity(1_000);
        assert_eq!(schedule.idle_interval_ms(1_999, 1_000), None);
    }

    #[test]
    fn three_idle_heartbeats_fit_into_the_shortest_silence() {
        let schedule = HeartbeatSchedule::new(0, 100, 0);
        let intervals = [250, 599, 600, 900].map(|ms| schedule.idle_interval_ms(5_000, ms));
        assert_eq!(intervals, [None, None, Some(200), Some(300)]);
    }

    #[test]
    fn vectors_are_passed_on_in_turn_and_in_order() {
        let mut schedule = HeartbeatSchedule::new(0, 100, 2);
        let turns =
            [(7, None), (7, None), (7, Some(300)), (3, None), (0, None)].map(|(count, idle_ms)| {
                let mut others: Vec<u8> = (0..count).collect();
                schedule.take_turn(&mut others, idle_ms);
                others
            });
        assert_eq!(turns, [&[2, 3, 4][..], &[0, 5, 6], &[1], &[0, 1, 2], &[]]);
    }
}

//! These rules tell a slow link from a dead one.
//!
//! A line of 2 Mbit/s with a queue of 1 s loses a packet. TCP needs two seconds to repair that, and the connection is
//! silent meanwhile. Requests should stop at once. But a new connection would begin its frame again, fill the queue
//! again, and never finish. So silence only opens the breaker, and the limits here decide everything else.

/// The bytes of a partial frame that must arrive within [`CONNECTION_STALL_MS_MAX`].
pub const PROGRESS_BYTES: usize = 16 << 10;

/// The time without progress after which a replication connection is closed.
pub const CONNECTION_STALL_MS_MAX: u64 = 60_000;

/// The longest round trip that counts as distance. Anything beyond it counts as a queue. So a healthy link gets no
/// allowance, and fails over as fast as its limit says.
pub const DISTANCE_MS_MAX: u64 = 350;

/// The longest allowance for a queue.
pub const QUEUE_ALLOWANCE_MS_MAX: u64 = 10_000;

/// The longest time to which a handshake's limit grows. TCP's search for a smaller packet size fits into it.
pub const HANDSHAKE_MS_MAX: u64 = 20_000;

/// Returns the time that a limit should add for the queue on a link, given its last round trip.
///
/// A handshake takes four round trips. TCP may need as many to repair a loss while the queue still grows. The breaker
/// gets no allowance, because the two ends could measure different ones, and a home must stop reading requests before
/// its followers take over.
pub fn queue_allowance_ms(rtt_ms: u64) -> u64 {
    rtt_ms.saturating_sub(DISTANCE_MS_MAX).saturating_mul(4).min(QUEUE_ALLOWANCE_MS_MAX)
}

/// Returns the limit of a handshake after `timeouts` in a row that had reached the peer's machine.
pub fn handshake_ms(first_ms: u64, timeouts: u32) -> u64 {
    first_ms.saturating_mul(1 << timeouts.min(16)).min(HANDSHAKE_MS_MAX).max(first_ms)
}

/// Returns how long a connection may stay silent before a new one is dialled.
///
/// `in_transit_ms` is the time for which bytes have moved without completing a round trip, also on the connections
/// that this one has replaced. That work would be lost, so the wait matches it. Each futile replacement doubles the wait.
pub fn redial_after_ms(silence_ms_max: u64, in_transit_ms: u64) -> u64 {
    in_transit_ms.max(silence_ms_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_round_trip_beyond_any_distance_gets_an_allowance() {
        let allowances = [0, 150, 350, 400, 2_150, u64::MAX].map(queue_allowance_ms);
        assert_eq!(allowances, [0, 0, 0, 200, 7_200, 10_000]);
    }

    #[test]
    fn the_limit_of_a_handshake_doubles_up_to_its_bound() {
        let limits = [0, 1, 2, 3, 4, u32::MAX].map(|timeouts| handshake_ms(2_000, timeouts));
        assert_eq!(limits, [2_000, 4_000, 8_000, 16_000, 20_000, 20_000]);
        assert_eq!(handshake_ms(60_000, 3), 60_000);
    }

    #[test]
    fn replacements_end_once_the_wait_covers_the_pauses_of_the_path() {
        let pause_ms = 30_000;
        let mut in_transit_ms = 0;
        let mut waits = Vec::new();
        while redial_after_ms(1_000, in_transit_ms) < pause_ms {
            waits.push(redial_after_ms(1_000, in_transit_ms));
            in_transit_ms += redial_after_ms(1_000, in_transit_ms);
        }
        assert_eq!(waits, [1_000, 1_000, 2_000, 4_000, 8_000, 16_000]);
    }
}

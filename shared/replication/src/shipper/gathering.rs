//! The gathering time bounds how long changes wait to share a frame.
//!
//! A frame costs both regions a wake-up, and the peer a sync. So while one is unacknowledged, later changes gather for a
//! tenth of the round trip. That adds little to the lag, whether the peer is near or far.

/// The longest gathering time.
const GATHERING_MS_MAX: u64 = 10;

/// Returns the gathering time of a link, given its round trip and those of all links of its region.
///
/// It takes another link's time if that is only a little shorter. Both then send the same batches, which are packed once.
pub fn gathering_ms(rtt_us: u64, all_rtts_us: impl IntoIterator<Item = u64>) -> u64 {
    let tenth_ms = |rtt_us: u64| (rtt_us / 10_000).clamp(1, GATHERING_MS_MAX);
    let own_ms = tenth_ms(rtt_us);
    all_rtts_us.into_iter().map(tenth_ms).filter(|ms| 2 * ms > own_ms).fold(own_ms, u64::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_gather_for_a_tenth_of_the_round_trip_and_from_one_to_ten_ms() {
        let times = [0, 300, 29_000, 80_000, 100_000, u64::MAX].map(|us| gathering_ms(us, [us]));
        assert_eq!(times, [1, 1, 2, 8, 10, 10]);
    }

    #[test]
    fn links_of_a_similar_length_share_the_shorter_time() {
        let all = [2_000, 70_000, 90_000, 250_000];
        assert_eq!(all.map(|rtt_us| gathering_ms(rtt_us, all)), [1, 7, 7, 7]);
        let all = [50_000, 100_000];
        assert_eq!(all.map(|rtt_us| gathering_ms(rtt_us, all)), [5, 10]);
    }
}

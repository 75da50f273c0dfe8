//! An address that keeps failing to authenticate must wait longer and longer.
//!
//! Many clients can share an address, so failures lock out no token, and a valid bearer token is never delayed.

use core::net::{IpAddr, Ipv6Addr, SocketAddr};
use core::num::NonZeroUsize;
use core::time::Duration;

use lru::LruCache;
use parking_lot::Mutex;
use tokio::time::Instant;

/// The failures that cost nothing.
const FREE_FAILURES_MAX: u32 = 5;
/// The longest wait. The first is a second, and each further failure doubles it.
const PENALTY_MAX: Duration = Duration::from_mins(1);
/// The quiet time after which an address starts anew.
const FORGIVEN_AFTER: Duration = Duration::from_mins(10);
/// The most addresses that are remembered.
const ADDRESSES_MAX: NonZeroUsize = NonZeroUsize::new(10_000).unwrap();

/// Each address's number of failures, and the time of the last.
type Failures = LruCache<Option<IpAddr>, (u32, Instant)>;

#[derive(Debug)]
pub(super) struct Penalties(Mutex<Failures>);

impl Default for Penalties {
    fn default() -> Self {
        Self(Mutex::new(LruCache::sparse(ADDRESSES_MAX)))
    }
}

impl Penalties {
    /// Records a failure, and returns the wait that it earns.
    pub(super) fn record(&self, from: Option<SocketAddr>) -> Duration {
        let mut failures = self.0.lock();
        let recent = failures.get(&network(from)).filter(|(_, at)| at.elapsed() < FORGIVEN_AFTER);
        let count = recent.map_or(1, |(count, _)| count.saturating_add(1));
        failures.put(network(from), (count, Instant::now()));
        penalty(count)
    }

    /// Returns the rest of an address's wait.
    pub(super) fn remaining(&self, from: Option<SocketAddr>) -> Duration {
        let remaining = |(count, at): &(u32, Instant)| penalty(*count).saturating_sub(at.elapsed());
        self.0.lock().peek(&network(from)).map(remaining).unwrap_or_default()
    }
}

fn penalty(failures: u32) -> Duration {
    let Some(doublings) = failures.checked_sub(FREE_FAILURES_MAX + 1) else {
        return Duration::ZERO;
    };
    Duration::from_secs(2_u64.saturating_pow(doublings)).min(PENALTY_MAX)
}

/// Returns an IPv4 address, or the /64 that one IPv6 client can choose from.
fn network(from: Option<SocketAddr>) -> Option<IpAddr> {
    Some(match from?.ip().to_canonical() {
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64).into(),
        ip @ IpAddr::V4(_) => ip,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_wait_doubles_for_one_network_and_ends() {
        let penalties = Penalties::default();
        let from = |text: &str| text.parse().ok();
        let waits =
            (0..13).map(|nth| penalties.record(from(&format!("[fd00::{nth}]:{nth}"))).as_secs());
        assert_eq!(waits.collect::<Vec<_>>(), [0, 0, 0, 0, 0, 1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(penalties.remaining(from("[fd00::99]:1")), PENALTY_MAX);
        assert_eq!(penalties.remaining(from("[fd01::1]:1")), Duration::ZERO);
        tokio::time::advance(FORGIVEN_AFTER).await;
        assert_eq!(penalties.remaining(from("[fd00::1]:1")), Duration::ZERO);
        assert_eq!(penalties.record(from("[fd00::1]:1")), Duration::ZERO);
    }
}

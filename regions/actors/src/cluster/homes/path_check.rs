//! A follower checks whether the path to a silent home has come back, shortly before it would take over.
//!
//! TCP doubles its wait after each lost packet. So after an outage of 1.45 s the old connections may stay silent until
//! 2.9 s, and the home would move although the outage was shorter than its limit. New connections have no such history.
//! If some get no answer and a later one does, an outage has just ended. The machine of a frozen or killed home answers
//! the first, and a lost machine none. So the check delays no failover of those. A longer limit would delay them all.

use core::time::Duration;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::sleep;

use crate::host::clock::{monotonic_ms, ms};
use crate::host::supervisor::spawn;
use crate::peers::links::Link;

/// The time between two connections of a check.
const INTERVAL: Duration = Duration::from_millis(100);

/// The longest time by which a check begins before the failover.
const LEAD_MS_MAX: u64 = 2_000;

/// Begins a check if a failover is near, unless one runs. TCP's own retries reveal an outage of less than half the limit.
pub(super) fn begin_if_due(link: &Arc<Link>, silence_ms: u64, failover_after_ms: u64) {
    let left_ms = failover_after_ms.saturating_sub(silence_ms);
    let now_ms = monotonic_ms();
    let mut health = link.health();
    if (1..=LEAD_MS_MAX.min(failover_after_ms / 2)).contains(&left_ms)
        && health.path_check_until_ms < now_ms
    {
        health.path_check_until_ms = now_ms + left_ms;
        spawn(check(Arc::clone(link), Duration::from_millis(left_ms)));
    }
}

async fn check(link: Arc<Link>, left: Duration) {
    let rtt = Duration::from_micros(link.health().rtt_us.unwrap_or(0));
    let link = &link;
    // The first connection begins now, and the last one when the failover is due.
    let steps = u32::try_from(ms(left).div_ceil(ms(INTERVAL))).unwrap_or(u32::MAX);
    let connect = |nth: u32| async move {
        sleep(left * nth / steps).await;
        (nth, link.endpoint.reach(2 * rtt + INTERVAL).await)
    };
    let mut connections: FuturesUnordered<_> = (0..=steps).map(connect).collect();
    while let Some((nth, reached)) = connections.next().await {
        match reached {
            Err(error) if error.is_timeout() => {}
            Ok(()) if nth > 0 => return link.health().record_path_return(),
            _ => return,
        }
    }
}

//! This check detects a duplicate process: a starting peer that already runs on a copy of its directory.
//!
//! Two such processes would write different changes under the same dots. A process that still sends is alive.
//! Frames in transit from a dead one look the same for a moment, so a refused region retries.
//!
//! The check misses a suspended or partitioned process. If both continue, their histories fork, which is
//! detected when they meet.

use core::time::Duration;

use tokio::time::sleep;

use crate::host::clock::monotonic_ms;
use crate::peers::links::Link;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Returns true if the peer sends anything in that time, on an open or an expected connection.
pub(crate) async fn still_runs(link: &Link, within: Duration) -> bool {
    let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
    let started_ms = monotonic_ms();
    loop {
        if let Some(still_runs) = poll(link, started_ms, within_ms) {
            #[cfg(feature = "planted-bugs")]
            let still_runs = crate::planted::alter_still_runs(still_runs);
            return still_runs;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the result, or `None` if it is not known yet.
fn poll(link: &Link, started_ms: u64, within_ms: u64) -> Option<bool> {
    let health = link.health();
    let now_ms = monotonic_ms();
    if health.is_connected()
        && health.last_received_ms.is_some_and(|received_ms| received_ms > started_ms)
    {
        return Some(true);
    }
    // Another process may have just passed its identity check and be about to connect.
    let is_awaited = health
        .identified_at_ms
        .is_some_and(|identified_ms| now_ms - identified_ms <= 2 * within_ms);
    let may_send = health.is_connected() || is_awaited;
    (!may_send || now_ms - started_ms > within_ms).then_some(false)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId};

    use super::*;
    use crate::peers::links::Links;

    /// A killed peer must be able to restart while its last frames wait for disk space here.
    #[test]
    fn queued_frames_do_not_prove_that_a_peer_runs() {
        let [own, peer] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let link = Links::plain(own).add(peer, ("b".to_owned(), 1), None, false);
        let _connection = link.open_outbox(ReplicaId::new(peer, Incarnation(1)));
        let started_ms = monotonic_ms();
        link.health().last_heard_ms = Some(started_ms + 1);
        assert_eq!(poll(&link, started_ms, u64::MAX), None);
        link.health().last_received_ms = Some(started_ms + 1);
        assert_eq!(poll(&link, started_ms, u64::MAX), Some(true));
    }
}

//! The links know the peers' clocks from their heartbeats.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tombolo_replication::clock_skew::ClockVote;

use super::{Link, Links};
use crate::host::clock::{monotonic_us, ms, wall_ms};
use crate::status::region_clock::RegionClock;

/// The time in which a running peer answers its first heartbeat.
const CLOCKS_WAIT: Duration = Duration::from_secs(3);
const CLOCKS_POLL: Duration = Duration::from_millis(20);
/// The time for which a vote for this region's clock stands. Each write would otherwise pay for three votes.
const VOTE_LIFE_MS: u64 = 100;

impl Links {
    /// Reads this region's clock and the known clocks of its peers.
    pub(crate) fn clocks(&self) -> ClockVote {
        let links = self.peers.load();
        let now_us = monotonic_us();
        let peer_clock =
            |link: &Arc<Link>| Some((link.peer, link.health().clock_skew.peer_clock(now_us)?));
        let peers = links.values().filter_map(peer_clock).collect();
        ClockVote { own: self.own(), own_ms: wall_ms(), peers, is_alone: links.is_empty() }
    }

    /// Returns this region's time, or its peers' if they dispute it by more than `skew_max`.
    pub(crate) fn undisputed_ms(&self, skew_max: Duration) -> u64 {
        let own_ms = wall_ms();
        #[cfg(feature = "planted-bugs")]
        if crate::planted::ignores_other_clocks() {
            return own_ms;
        }
        // A step of the clock ends the last vote at once, in either direction.
        let age_ms = own_ms.checked_sub(self.undisputed_at_ms.load(Ordering::Relaxed));
        // It takes two peers to outvote this region.
        if age_ms.is_some_and(|age_ms| age_ms <= VOTE_LIFE_MS) || self.count() < 2 {
            return own_ms;
        }
        let vote = self.clocks();
        let undisputed_ms = vote.undisputed_ms(ms(skew_max));
        if undisputed_ms == vote.own_ms && vote.peers.len() == self.count() {
            self.undisputed_at_ms.store(undisputed_ms, Ordering::Relaxed);
        }
        undisputed_ms
    }

    /// Waits briefly until a peer confirms this region's clock, or all peers' clocks are known.
    pub(crate) async fn await_clocks(&self, skew_max: Duration) {
        let is_open = |vote: ClockVote| {
            let is_disputed = |(peer, _): &(_, _)| vote.wrong_clock(*peer, ms(skew_max)).is_some();
            self.count() > vote.peers.len().max(1) && vote.peers.iter().all(is_disputed)
        };
        let deadline = Instant::now() + CLOCKS_WAIT;
        while is_open(self.clocks()) && Instant::now() < deadline {
            sleep(CLOCKS_POLL).await;
        }
    }

    /// Creates the region's clock, which reads [`Self::undisputed_ms`].
    pub(crate) fn region_clock(self: &Arc<Self>, skew_max: Duration) -> Arc<RegionClock> {
        let links = Arc::clone(self);
        RegionClock::new(move || links.undisputed_ms(skew_max))
    }
}

//! The links know the peers' clocks from their heartbeats.

use std::sync::Arc;
use std::time::Duration;

use tombolo_replication::clock_skew::ClockVote;

use super::{Link, Links};
use crate::host::clock::{monotonic_us, ms, wall_ms};
use crate::status::home_clock::HomeClock;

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
        // It takes two peers to outvote this region.
        if self.count() < 2 {
            return wall_ms();
        }
        self.clocks().undisputed_ms(ms(skew_max))
    }

    /// Creates a home's clock that reads [`Self::undisputed_ms`].
    pub(crate) fn home_clock(self: &Arc<Self>, skew_max: Duration) -> Arc<HomeClock> {
        let links = Arc::clone(self);
        HomeClock::new(move || links.undisputed_ms(skew_max))
    }
}

//! The links know the peers' clocks from their heartbeats.

use std::sync::Arc;

use tombolo_replication::clock_skew::Clocks;

use super::{Link, Links};
use crate::host::clock::{monotonic_us, wall_ms};

impl Links {
    /// Reads this region's clock and the known clocks of its peers.
    pub(crate) fn clocks(&self) -> Clocks {
        let (links, now_us) = (self.all(), monotonic_us());
        let peer_clock =
            |link: &Arc<Link>| Some((link.peer, link.health().clock_skew.peer_ms(now_us)?));
        let peers = links.iter().filter_map(peer_clock);
        Clocks::new(peers.chain([(self.own(), wall_ms())]), links.is_empty())
    }
}

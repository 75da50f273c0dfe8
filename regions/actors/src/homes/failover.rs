//! A follower proposes to take over when the home is silent and the other followers agree.

use futures_util::future::join_all;
use tokio::time::Instant;
use tombolo_protocol::Probe;
use tombolo_replication::{LeaderFollower, Reconfiguration, TableDefinition, Takeover, successor};

use super::{Homes, ROUND};
use crate::clock::monotonic_ms;

/// With fewer voters no majority is left when the home fails.
const VOTERS_MIN: usize = 3;

impl Homes {
    /// Returns the failover that is due, if any. This region has known this version of the table since
    /// `since_ms`.
    pub(super) async fn follow(
        &self,
        table: &TableDefinition,
        settings: LeaderFollower,
        since_ms: u64,
    ) -> Option<Reconfiguration> {
        let (replicas, home) = (&self.replicas, settings.home);
        let (own, members) = (replicas.own.region, replicas.membership.members());
        // A removed home never returns, so its tables move whatever their settings say.
        let after_ms = if members.contains(home) {
            settings
                .failover_after_ms
                .filter(|_| self.tables.catalog_order.voters() >= VOTERS_MIN)?
        } else {
            0
        };
        if replicas.silence_ms(home).min(monotonic_ms() - since_ms) < after_ms {
            return None;
        }
        let (probe, deadline) = (Probe { item: None, suspect: Some(home) }, Instant::now() + ROUND);
        let others = replicas.links.all().into_iter().map(|link| link.peer);
        let others = others.filter(|peer| *peer != home && replicas.is_usable(*peer));
        let replies = join_all(others.map(|peer| replicas.probe(peer, &probe, deadline))).await;
        let agreeing = replies
            .into_iter()
            .flatten()
            .map(|probed| probed.reply)
            .filter(|reply| reply.silence_ms >= after_ms);
        let suspects = agreeing.map(|reply| reply.replica.region).chain([own]).collect();
        let is_next = successor(&table.reign, &members, &suspects) == Some(own);
        is_next.then_some(Reconfiguration::Home(own, Takeover::Unplanned))
    }
}

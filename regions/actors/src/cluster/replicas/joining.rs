//! An added region asks to count once it has caught up with every member.
//!
//! ```text
//! copies the state ─▶ catches up ─▶ a majority agrees that it counts ─▶ catches up again ─▶ answers reads
//! ```
//!
//! The second round brings the writes that were acknowledged without it until every member knew. Its amnesia
//! lasts until then.

use core::time::Duration;
use std::sync::atomic::Ordering;

use tokio::time::{Instant, sleep};
use tombolo_replication::leader::CatalogCommand;

use super::Replicas;
use crate::cluster::catalog_order::CatalogOrder;
use crate::host::clock::{monotonic_ms, ms};

/// A region has caught up if it gets all that the members hold within this time.
const ROUND: Duration = Duration::from_secs(5);
/// The pause between two rounds.
const PAUSE: Duration = Duration::from_millis(50);

impl Replicas {
    /// Returns true while an added region has its data and is about to count. That lasts one round at most,
    /// so that an absent member does not keep it from serving.
    pub(crate) fn is_about_to_count(&self) -> bool {
        self.has_amnesia()
            && monotonic_ms() < self.copied_ms.load(Ordering::Relaxed) + ms(ROUND)
            && self
                .membership
                .members()
                .member(self.own.region)
                .is_some_and(|it| it.since.is_some())
    }

    /// Returns once this region is no longer joining.
    pub(super) async fn join(&self, catalog_order: &CatalogOrder) {
        let region = self.own.region;
        loop {
            let members = self.membership.members();
            if !members.is_joining(region) {
                return;
            }
            // A member that cannot dial this region ships nothing to it.
            let ships = |peer| self.links.get(&peer).is_some_and(|it| it.health().is_connected());
            let counted = members.members().iter().map(|member| member.region);
            if counted.clone().all(|peer| self.is_usable(peer) && ships(peer))
                && !self.transfer.is_running()
                && self.synchronize(Instant::now() + ROUND).await.is_ok()
            {
                let command = CatalogCommand::CaughtUp { region, version: members.version() };
                if let Err(error) = catalog_order.agree(command).await {
                    tracing::debug!(?error, "cannot mark this region as caught up; retrying");
                }
            }
            sleep(PAUSE).await;
        }
    }
}

//! A region hands its tables and the agreement's lead over before it stops.
//!
//! ```text
//! tell the peers, which hold their requests ─▶ move the tables ─▶ answer what is running ─▶ move the lead
//! ```
//!
//! The moves are unplanned, so they depose this region and complete even if it ends early. They strand
//! nothing while it answers.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_replication::leader::ReignStep;
use tombolo_replication::{Reconfiguration, TableDefinition, Takeover, majority};

use super::{Homes, ROUND};
use crate::cluster::replicas::RETRY;
use crate::peers::forwarding::ForwardHandlers;

impl Homes {
    pub(crate) async fn hand_over(&self, forwarded: &ForwardHandlers) {
        let replicas = &self.replicas;
        replicas.health.begin_stop();
        let handed_over = timeout(self.tables.catalog_order.wait, async {
            // A peer that catches up refuses the probe, and so inherits nothing.
            let replies = replicas.poll(None, ROUND).await;
            let heirs = replies.iter().map(|reply| reply.replica.region).collect_few();
            tokio::select! {
                biased;
                () = self.until_relieved(&heirs, forwarded) => {}
                () = self.propose_handovers(&heirs) => {}
            }
        });
        if handed_over.await.is_err() {
            tracing::warn!("timed out moving tables to other home regions; stopping anyway");
        }
    }

    async fn propose_handovers(&self, heirs: &BTreeSet<RegionId>) {
        loop {
            if let Err(error) = self.propose(self.handovers(heirs)).await {
                tracing::debug!(%error, "cannot move a table to another home region; retrying");
            }
            sleep(RETRY).await;
        }
    }

    async fn until_relieved(&self, heirs: &BTreeSet<RegionId>, forwarded: &ForwardHandlers) {
        let replicas = &self.replicas;
        let catalog_order = &self.tables.catalog_order;
        let until = async |is_done: &dyn Fn() -> bool| {
            while !is_done() {
                sleep(RETRY).await;
            }
        };
        // A request that a peer sent before it heard of the stop may still be on its way.
        let links = replicas.links.all().into_iter().filter(|link| heirs.contains(&link.peer));
        let rtt_us = links.filter_map(|link| link.health().rtt_us).max();
        sleep(rtt_us.map_or(Duration::ZERO, |us| Duration::from_micros(us / 2) + RETRY)).await;
        until(&|| !self.can_agree() || self.handovers(heirs).is_empty() && !self.is_awaited())
            .await;
        // A claim fails if the lead moves while it runs. One slow request must not keep the lead here.
        timeout(ROUND, until(&|| forwarded.is_idle())).await.ok();
        replicas.health.give_up_lead();
        let has_successor = || {
            let voters = catalog_order.agreement.status().voters();
            heirs.iter().any(|heir| voters.contains(heir) && replicas.is_fit(*heir))
        };
        let is_led_elsewhere =
            || catalog_order.leadership().is_some_and(|it| it.leader != replicas.own.region);
        until(&|| is_led_elsewhere() || !self.can_agree() || !has_successor()).await;
    }

    /// Returns true if this region can propose, and a majority of the voters answers.
    pub(super) fn can_agree(&self) -> bool {
        let replicas = &self.replicas;
        let status = self.tables.catalog_order.agreement.status();
        let voters = status.voters();
        let heard = voters.iter().filter(|voter| !status.silent.contains(voter));
        heard.count() >= majority(voters.len())
            && !replicas.is_blocked(replicas.own.region)
            && replicas.health.write_stop().is_none()
            && !replicas.transfer.is_running()
            && self.tables.catalog_order.membership_status.is_member()
    }

    /// Returns the moves of this region's tables that fail over by themselves.
    fn handovers(&self, heirs: &BTreeSet<RegionId>) -> Vec<ReignStep> {
        let replicas = &self.replicas;
        let members = self.replicas.membership.members();
        let regions = members.members().iter().map(|member| member.region);
        let fit: Vec<_> = regions.filter(|it| heirs.contains(it) && replicas.is_fit(*it)).collect();
        let handover = |table: &TableDefinition| {
            let settings = table.shape.strategy.leader_follower();
            self.failover_after_ms(settings.filter(|it| it.home == replicas.own.region)?)?;
            // A deposed heir catches up while it takes over.
            let heir = fit.iter().min_by_key(|heir| table.reign.deposed.contains(heir))?;
            Some(ReignStep::after(table, Reconfiguration::Home(*heir, Takeover::Unplanned)))
        };
        replicas.views.load().catalog().iter().filter_map(|table| handover(table)).collect()
    }

    /// Returns true if a fit region is taking a table over from this one.
    fn is_awaited(&self) -> bool {
        let replicas = &self.replicas;
        replicas.views.load().catalog().iter().any(|table| {
            table.reign.takeover.is_some()
                && table.reign.holder.is_some_and(|holder| holder.replica == replicas.own)
                && table.shape.strategy.home().is_some_and(|home| replicas.is_fit(home))
        })
    }
}

//! A region hands its tables and the agreement's lead over before it stops.
//!
//! ```text
//! choose the new homes ─▶ tell the peers, which hold their requests ─▶ move the tables
//!                      ─▶ answer what is running ─▶ move the lead
//! ```
//!
//! The moves are unplanned, so they depose this region and complete even if it ends early. They strand
//! nothing while it answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_replication::leader::ReignStep;
use tombolo_replication::{Reconfiguration, TableDefinition, TableId, Takeover, majority};

use super::{Homes, ROUND};
use crate::cluster::replicas::RETRY;
use crate::peers::forwarding::ForwardHandlers;

/// The regions that can inherit from a stopping one.
struct Heirs {
    /// The peers that have answered.
    regions: BTreeSet<RegionId>,
    /// The first region that keeps up, for each table that has one.
    chosen: BTreeMap<TableId, RegionId>,
}

impl Homes {
    pub(crate) async fn hand_over(&self, forwarded: &ForwardHandlers) {
        let replicas = &self.replicas;
        // The tables serve during this choice, which may take a round.
        let chosen = self.choose_heirs().await;
        replicas.health.begin_stop();
        let handed_over = timeout(self.tables.catalog_order.wait, async {
            // A peer that catches up refuses the probe, and so inherits nothing.
            let replies = replicas.poll(None, ROUND).await;
            let regions = replies.iter().map(|reply| reply.replica.region).collect_few();
            let heirs = Heirs { regions, chosen };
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

    async fn choose_heirs(&self) -> BTreeMap<TableId, RegionId> {
        let mut chosen = BTreeMap::new();
        let tables = self.tables_to_hand_over();
        if tables.is_empty() || !self.can_agree() {
            return chosen;
        }
        let poll = self.poll(None).await;
        let answered = poll.regions().into_iter().collect_few();
        for table in tables {
            let heir =
                self.first_to_keep_up(&table, &self.candidates(&table, &answered), &poll).await;
            chosen.extend(heir.map(|heir| (table.id, heir)));
        }
        chosen
    }

    async fn propose_handovers(&self, heirs: &Heirs) {
        loop {
            if let Err(error) = self.propose(self.handovers(heirs)).await {
                tracing::debug!(%error, "cannot move a table to another home region; retrying");
            }
            sleep(RETRY).await;
        }
    }

    async fn until_relieved(&self, heirs: &Heirs, forwarded: &ForwardHandlers) {
        let replicas = &self.replicas;
        let catalog_order = &self.tables.catalog_order;
        let until = async |is_done: &dyn Fn() -> bool| {
            while !is_done() {
                sleep(RETRY).await;
            }
        };
        // A request that a peer sent before it heard of the stop may still be on its way.
        let links =
            replicas.links.all().into_iter().filter(|link| heirs.regions.contains(&link.peer));
        let rtt_us = links.filter_map(|link| link.health().rtt_us).max();
        sleep(rtt_us.map_or(Duration::ZERO, |us| Duration::from_micros(us / 2) + RETRY)).await;
        until(&|| !self.can_agree() || self.handovers(heirs).is_empty() && !self.is_awaited())
            .await;
        // A claim fails if the lead moves while it runs. One slow request must not keep the lead here.
        timeout(ROUND, until(&|| forwarded.is_idle())).await.ok();
        replicas.health.give_up_lead();
        let has_successor = || {
            let voters = catalog_order.agreement.status().voters();
            heirs.regions.iter().any(|heir| voters.contains(heir) && replicas.is_fit(*heir))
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

    /// Returns this region's tables that fail over by themselves.
    fn tables_to_hand_over(&self) -> Vec<Arc<TableDefinition>> {
        let own = self.replicas.own.region;
        let view = self.replicas.views.load();
        let homed = view.catalog().iter().filter(|it| it.shape.strategy.home() == Some(own));
        homed.filter(|table| self.fails_over(table)).cloned().collect()
    }

    /// Returns the fit peers among `answered` in the order of the members, with those last that `table` has deposed.
    fn candidates(&self, table: &TableDefinition, answered: &BTreeSet<RegionId>) -> Vec<RegionId> {
        let replicas = &self.replicas;
        let members = replicas.membership.members();
        let regions = members.members().iter().map(|member| member.region);
        let peers = regions.filter(|it| *it != replicas.own.region && answered.contains(it));
        let mut candidates: Vec<_> = peers.filter(|peer| replicas.is_fit(*peer)).collect();
        candidates.sort_by_key(|peer| table.reign.deposed.contains(peer));
        candidates
    }

    /// Returns the moves that are left. If no region keeps up, the first candidate catches up while it takes over.
    fn handovers(&self, heirs: &Heirs) -> Vec<ReignStep> {
        let handover = |table: &TableDefinition| {
            let candidates = self.candidates(table, &heirs.regions);
            let chosen = heirs.chosen.get(&table.id).filter(|heir| candidates.contains(heir));
            let heir = *chosen.or(candidates.first())?;
            Some(ReignStep::after(table, Reconfiguration::Home(heir, Takeover::Unplanned)))
        };
        self.tables_to_hand_over().iter().filter_map(|table| handover(table)).collect()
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

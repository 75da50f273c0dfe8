//! A follower takes over when the home has failed, and the other followers agree.
//!
//! A table's first home is the one that its definition names. A region is *unfit* if it is silent, connected only one
//! way, or unable to write. Once the home has been unfit for the table's `failover_after_ms`, each follower asks the
//! others. Those that agree are the *candidates*, in the order of the members. [`successors`] says how many must agree.
//! Without that setting, or with fewer than three voters, a table fails over only if its home is removed.
//!
//! The first candidate that [keeps up](super::keeping_up) proposes itself. If two do, the agreement takes one step and
//! refuses the other. A later candidate judges the earlier ones. If it merely waited for its turn, a slow Raft election
//! would let it overtake a first candidate that is up to date.
//!
//! Raft's own leader is replaced here too, once a majority finds it unfit.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, sleep_until};
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_protocol::ProbeReply;
use tombolo_replication::leader::ReignStep;
use tombolo_replication::{
    LeaderFollower, Reconfiguration, TableDefinition, Takeover, majority, successors,
};

use super::{Homes, ROUND, WatchedTable, path_check};
use crate::cluster::agreement::AgreementInput;
use crate::host::clock::{monotonic_ms, ms};

/// With fewer voters no majority is left when the home fails.
const VOTERS_MIN: usize = 3;

impl Homes {
    /// Returns the delay of a table's automatic failover, or `None` if it has none.
    pub(super) fn failover_after_ms(&self, settings: LeaderFollower) -> Option<u64> {
        settings.failover_after_ms.filter(|_| self.tables.catalog_order.voters() >= VOTERS_MIN)
    }

    /// Returns true if `table` has a home that fails over by itself.
    pub fn fails_over(&self, table: &TableDefinition) -> bool {
        let settings = table.shape.strategy.leader_follower();
        settings.is_some_and(|settings| self.failover_after_ms(settings).is_some())
    }

    /// Returns the time for which `home` has been unfit. From `long` on, it takes the shortest time that a peer
    /// reports, because only the own link may be cut.
    pub async fn missing_for(&self, home: RegionId, long: Duration) -> Duration {
        let mut missing_ms = self.replicas.unfit_ms(home);
        if missing_ms >= ms(long) {
            let replies = self.replicas.poll(Some(home), ROUND).await;
            missing_ms = replies.iter().map(|reply| reply.silence_ms).fold(missing_ms, u64::min);
        }
        Duration::from_millis(missing_ms)
    }

    /// The delay after which a region is replaced where no table's setting applies. A dead leader of the
    /// agreement has been replaced by then.
    fn patience_ms(&self) -> u64 {
        2 * self.replicas.silence_ms_max
    }

    /// Returns the failovers that are due among the tables of `home`.
    pub(super) async fn follow(&self, home: RegionId, tables: &[WatchedTable]) -> Vec<ReignStep> {
        let replicas = &self.replicas;
        let own = replicas.own.region;
        let members = replicas.membership.members();
        let unfit_ms = replicas.unfit_ms(home);
        let now_ms = monotonic_ms();
        let has_lasted =
            |it: &WatchedTable, after_ms| unfit_ms.min(now_ms - it.since_ms) >= after_ms;
        if !replicas.is_fit(own) {
            return Vec::new();
        }
        self.check_path(home, tables);
        let mut steps = Vec::new();
        let mut due = Vec::new();
        for watched in tables {
            let is_handed_over = watched.table.reign.is_handed_over_by(replicas.own);
            // A removed home never returns, so its tables move whatever their settings say.
            let after_ms = if members.contains(home) {
                self.failover_after_ms(watched.settings)
            } else {
                Some(0)
            };
            if is_handed_over && has_lasted(watched, self.patience_ms()) {
                // The new home has failed before it served, so the former one goes on.
                steps.push(watched.step(Reconfiguration::Home(own, Takeover::Planned)));
            } else if let Some(after_ms) = after_ms.filter(|ms| has_lasted(watched, *ms)) {
                due.push((watched, after_ms));
            }
        }
        if due.is_empty() {
            return steps;
        }
        let poll = self.poll(Some(home)).await;
        let mut inherited = Vec::new();
        for (watched, after_ms) in due {
            let suspects = self.suspects(&poll.replies, after_ms);
            let reign = &watched.table.reign;
            let stays = replicas.detours.is_bridged(home)
                && reign.outlasts_cut(watched.settings.acks, &suspects);
            let candidates = successors(home, reign, &members, &suspects);
            if !stays
                && candidates.contains(&own)
                && self.first_to_keep_up(&watched.table, &candidates, &poll).await == Some(own)
            {
                inherited.push((watched, after_ms));
            }
        }
        // The home may have been heard meanwhile.
        inherited.retain(|(_, after_ms)| replicas.unfit_ms(home) >= *after_ms);
        let takeover = Reconfiguration::Home(own, Takeover::Unplanned);
        steps.extend(inherited.iter().map(|(watched, _)| watched.step(takeover.clone())));
        steps
    }

    fn check_path(&self, home: RegionId, tables: &[WatchedTable]) {
        let Some(link) = self.replicas.links.get(&home) else { return };
        let silence_ms = self.replicas.silence_ms(home);
        for after_ms in tables.iter().filter_map(|it| self.failover_after_ms(it.settings)) {
            path_check::begin_if_due(&link, silence_ms, after_ms);
        }
    }

    /// Returns this region, and the peers that have found the suspect unfit for `after_ms`.
    fn suspects(&self, replies: &[ProbeReply], after_ms: u64) -> BTreeSet<RegionId> {
        let agreeing = replies.iter().filter(|reply| reply.silence_ms >= after_ms);
        agreeing.map(|reply| reply.replica.region).chain([self.replicas.own.region]).collect_few()
    }

    /// Takes the lead of the agreement from a leader that a majority finds unfit. Raft keeps such a leader,
    /// because its packets need only one connection, but claims cannot reach it or get their copies.
    pub(crate) async fn watch_lead(self: Arc<Self>, interval: Duration) {
        let replicas = &self.replicas;
        let catalog_order = &self.tables.catalog_order;
        let own = replicas.own.region;
        let after_ms = self.patience_ms();
        loop {
            sleep_until(replicas.links.cadence.next_tick(interval)).await;
            let Some(leadership) = catalog_order.leadership() else { continue };
            if replicas.unfit_ms(leadership.leader) < after_ms || !replicas.is_fit(own) {
                continue;
            }
            let replies = replicas.poll(Some(leadership.leader), ROUND).await;
            let suspects = self.suspects(&replies, after_ms);
            let members = replicas.membership.members();
            let mut regions = members.members().iter().map(|member| member.region);
            if suspects.len() >= majority(members.members().len())
                && regions.find(|region| suspects.contains(region)) == Some(own)
                && catalog_order.leadership() == Some(leadership)
            {
                tracing::warn!(
                    leader = %leadership.leader,
                    "the Raft leader is unavailable; starting an election"
                );
                if catalog_order.agreement.send(AgreementInput::TakeLead).await.is_err() {
                    return;
                }
                sleep(ROUND).await;
            }
        }
    }
}

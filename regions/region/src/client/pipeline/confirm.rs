//! An answer of the leader is durable only in this region, and the table or the request may promise more.
//!
//! For example, a home could refuse a condition because of a write that the next home will never get. So the
//! last step of the pipeline waits until enough regions hold what was written, and also what was read.

use tokio::time::Instant;
use tombolo_actors::{RequestError, Shortfall, WriteAnswer};
use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::{ItemKey, Strategy, TableDefinition, TableId};
use tombolo_storage::View;

use super::WriteRoute;
use crate::client::call::ClientCall;
use crate::client::home::{HomeTables, survives_failover};

const STRANDED: &str = "a failover left this write unreplicated, and the item has changed since; read it, \
    then retry with a new idempotency key";

/// The fate of an answer of the leader.
pub(in crate::client) enum Confirmation {
    /// The answer may be sent to the client.
    Stands,
    /// Nothing was written, and what was read may be void. The next home must decide again.
    ReignEnded,
}

impl ClientCall<'_> {
    /// Waits until enough regions hold a write. Returns them, unless this region alone is enough.
    pub(in crate::client) async fn confirm_write(
        &self,
        route: WriteRoute<'_>,
        answer: &WriteAnswer,
        request: Option<RequestIdentity>,
    ) -> Result<Option<Vec<RegionId>>, RequestError> {
        let held = match route.strategy {
            Strategy::MultiLeader | Strategy::Quorum(_) => {
                self.await_quorum(route, answer.dot).await
            }
            Strategy::LeaderFollower(_) => {
                self.check_not_stranded(&route.home_tables[0], answer).await?;
                self.await_followers(route, answer.dot).await.map(Some)
            }
        };
        held.map_err(|shortfall| {
            self.region.metrics().concerns_unmet.inc();
            let is_leaderless = matches!(route.strategy, Strategy::Quorum(_));
            RequestError::ConcernUnmet {
                shortfall,
                is_leaderless,
                is_idempotent: request.is_some(),
            }
        })
    }

    /// Makes a refusal or a check as strong as a write would have been. Without `item`, it covers all items.
    pub(in crate::client) async fn confirm_read(
        &self,
        route: WriteRoute<'_>,
        item: Option<&ItemKey>,
    ) -> Result<Confirmation, RequestError> {
        let strict: HomeTables =
            route.home_tables.iter().filter(|table| survives_failover(table)).cloned().collect();
        if strict.is_empty() || self.confirmed_view(&strict, item, route.deadline).await?.is_some()
        {
            return Ok(Confirmation::Stands);
        }
        Ok(Confirmation::ReignEnded)
    }

    /// Returns the request's `w`, or its default under `strategy`.
    pub(super) fn write_concern(&self, strategy: Strategy) -> usize {
        self.guarantees.w.unwrap_or_else(|| match strategy {
            Strategy::Quorum(quorum) => quorum.among(self.members()).w,
            Strategy::MultiLeader | Strategy::LeaderFollower(_) => 1,
        })
    }

    /// Returns the highest write concern of `tables` as they are now.
    ///
    /// A change of quorums waits for the writes that a region has when it applies the change. A later write may have
    /// begun under the old W, so each write looks again once it is durable.
    pub(super) fn present_concern(&self, tables: &[TableId]) -> usize {
        let view = self.region.data().borrow_view();
        let present = tables.iter().filter_map(|id| view.catalog().by_id(id));
        present.map(|table| self.write_concern(table.shape.strategy)).max().unwrap_or(1)
    }

    /// Returns the number of regions that must hold a write. A request cannot go below a home's `acks`.
    pub(in crate::client) fn copies(&self, table: &TableDefinition) -> usize {
        let requested = self.write_concern(table.shape.strategy);
        let Some(settings) = table.shape.strategy.leader_follower() else { return requested };
        table
            .reign
            .redundancy(settings.acks, &self.region.cluster().members())
            .copies
            .max(requested)
    }

    /// Waits until `copies` regions hold `dot`. Returns them, unless one copy is enough.
    pub(in crate::client) async fn await_copies(
        &self,
        dot: Dot,
        copies: usize,
        deadline: Instant,
    ) -> Result<Option<Vec<RegionId>>, Shortfall> {
        if copies <= 1 {
            return Ok(None);
        }
        self.region.peers().wait_for_holders(dot, copies, deadline - Instant::now()).await.map(Some)
    }

    async fn await_quorum(
        &self,
        route: WriteRoute<'_>,
        dot: Dot,
    ) -> Result<Option<Vec<RegionId>>, Shortfall> {
        let awaited = self.write_concern(route.strategy);
        let holders = self.await_copies(dot, awaited, route.deadline).await?;
        // W may have risen meanwhile, and a joining region's own copy does not count for a quorum.
        let is_joining = route.strategy != Strategy::MultiLeader
            && self.region.cluster().members().is_joining(self.region.name());
        let needed = self.present_concern(route.tables);
        if needed <= awaited && !is_joining {
            return Ok(holders);
        }
        let wait = route.deadline - Instant::now();
        self.region.peers().wait_for_holders(dot, needed, wait).await.map(Some)
    }

    /// Refuses to repeat the answer to a write that a failover has stranded, and that may never have been visible.
    async fn check_not_stranded(
        &self,
        table: &TableDefinition,
        answer: &WriteAnswer,
    ) -> Result<(), RequestError> {
        if !self.region.cluster().homes().may_have_lost(table, answer).await? {
            return Ok(());
        }
        let causes = [(answer.dot.replica.region, STRANDED.to_owned())].into();
        let shortfall = Shortfall { needed: self.copies(table), received: Vec::new(), causes };
        Err(RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent: false })
    }

    /// Waits until enough followers hold a write. If the reign ends first, the record of its end decides.
    async fn await_followers(
        &self,
        route: WriteRoute<'_>,
        dot: Dot,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let replicas = self.region.peers().replicas();
        // The tables of one change share their reign.
        let table = &route.home_tables[0];
        let epoch = table.reign.epoch;
        let changes = VersionVector::from_iter([(dot.replica, dot.seq)]);
        let enough_holders = |view: &View| {
            // A dropped table no longer shows the fate of the reign.
            let remaining =
                route.home_tables.iter().find_map(|table| view.catalog().by_id(&table.id));
            let now = remaining.unwrap_or(table);
            // Within one epoch only an agreed deposal lowers the copies.
            let promised = if now.reign.epoch == epoch { now } else { table };
            let copies = self.copies(now).max(self.copies(promised));
            let holders = replicas.followers(view, &table.reign, &changes);
            (holders.len() >= copies && is_uncut(dot, copies, table, now)).then_some(holders)
        };
        if let Some(holders) = replicas.until(route.deadline, enough_holders).await {
            return Ok(holders);
        }
        let mut shortfall = replicas.lack_of_followers(self.copies(table), &table.reign, &changes);
        if self.table(table.id).is_ok_and(|now| now.reign.epoch != epoch) {
            let cause = "the home region changed during the write, which may be lost";
            shortfall.causes.insert(self.region.name(), cause.to_owned());
        }
        Err(shortfall)
    }
}

/// Returns true if no end of a reign has voided `dot`. The table was `then` at the write, which needs `copies`.
fn is_uncut(dot: Dot, copies: usize, then: &TableDefinition, now: &TableDefinition) -> bool {
    let epoch = then.reign.epoch;
    if now.reign.epoch == epoch || now.reign.has_inherited(epoch, dot) {
        return true;
    }
    if now.shape.strategy.home().is_none() && !now.reign.has_stranded(epoch, dot) {
        return true;
    }
    // No takeover cuts a reign that is `async`, or that has recorded a single copy.
    let was_alone = now
        .reign
        .holder
        .is_some_and(|holder| holder.epoch == epoch && holder.redundancy.copies == 1);
    copies == 1 && (then.reign.is_async() || was_alone)
}

//! Operators move a home, and ask what a move strands.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_replication::leader::{TableCommand, TableOperation, WriteRefusal};
use tombolo_replication::{Reconfiguration, ReignEnd, Strategy, TableDefinition, Takeover};

use super::stranded::{StrandedWrite, search};
use super::{Homes, ROUND};
use crate::catalog_order::ConfirmationScope;
use crate::error::{RequestError, SubmitError, TableError};
use crate::host;
use crate::tables::TableAnswer;

const NO_HOME: RequestError = RequestError::Unsupported("only a leader_follower table has a home");

/// The reign of a table, and its stranded writes.
#[derive(Clone, Debug)]
pub struct HomeReport {
    /// The table's current definition.
    pub table: Arc<TableDefinition>,
    /// Its home.
    pub home: RegionId,
    /// The stranded writes that this region knows.
    pub stranded: Vec<StrandedWrite>,
    /// The reason why there may be more.
    pub incomplete: Option<String>,
}

impl Homes {
    /// Executes a client's table call, and waits until the table's new guarantees hold.
    pub(crate) async fn call_table(
        &self,
        command: TableCommand,
        scope: ConfirmationScope,
    ) -> Result<TableAnswer, TableError> {
        if command.operation.needs_upgrade() {
            self.tables.catalog_order.upgraded().await?;
        }
        let sets_quorums = matches!(&command.operation, TableOperation::Reconfigure(change)
            if matches!(**change, Reconfiguration::Strategy(Strategy::Quorum(_), _)));
        let mut answer = self.tables.call(command, scope).await?;
        if sets_quorums && scope == ConfirmationScope::Everywhere {
            // Earlier writes may have too few copies for the new R.
            let copied =
                self.replicas.synchronize(Instant::now() + self.tables.catalog_order.wait).await;
            copied.map_err(|shortfall| TableError::Pending {
                regions: shortfall.causes.into_keys().collect(),
            })?;
        }
        if let Some(table) = &mut answer.table
            && let Some(home) = table.shape.strategy.home()
        {
            if table.reign.takeover.is_some() {
                *table = self
                    .wait_for_takeover(table)
                    .await
                    .ok_or(TableError::Pending { regions: vec![home] })?;
            }
            self.tables.catalog_order.confirm(table.last_changed_by(), scope).await?;
        }
        Ok(answer)
    }

    async fn wait_for_takeover(&self, table: &TableDefinition) -> Option<Arc<TableDefinition>> {
        let settled =
            self.replicas.until(Instant::now() + self.tables.catalog_order.wait, |view| {
                view.catalog().by_id(&table.id).filter(|now| now.reign.takeover.is_none()).cloned()
            });
        settled.await
    }

    /// Reports the reign of `table` and the writes that its failovers have stranded.
    pub async fn report(&self, table: Arc<TableDefinition>) -> Result<HomeReport, RequestError> {
        let ends = table.reign.ends.iter().filter(|end| end.fenced_by.is_some()).copied().collect();
        let away =
            table.reign.deposed.iter().find(|region| **region != self.replicas.own.region).copied();
        self.list(table, ends, away).await
    }

    /// Reports the writes that a move to `to` would strand. It changes nothing.
    pub async fn preview(
        &self,
        table: Arc<TableDefinition>,
        to: RegionId,
        takeover: Takeover,
    ) -> Result<HomeReport, RequestError> {
        let former = table
            .reign
            .holder
            .filter(|holder| takeover != Takeover::Planned && holder.replica.region != to);
        let Some(former) = former else {
            self.check(&table, to, takeover).await?;
            return self.list(table, Vec::new(), None).await;
        };
        let (replicas, home) = (&self.replicas, former.replica.region);
        // The new home inherits from all followers.
        let followers = replicas.links.all().into_iter().filter(|link| link.peer != home);
        let held = followers.map(|link| link.facts().known.vector().get(&former.replica));
        let own = (home != replicas.own.region)
            .then(|| replicas.views.load().vector().get(&former.replica));
        let accepted = held.chain(own).max().unwrap_or(0);
        let end =
            ReignEnd { epoch: former.epoch, replica: former.replica, accepted, fenced_by: None };
        self.list(table, vec![end], Some(home).filter(|home| !replicas.is_usable(*home))).await
    }

    /// Moves the home of `table` to `to`, and waits until it serves there.
    pub async fn move_home(
        &self,
        table: &TableDefinition,
        to: RegionId,
        takeover: Takeover,
    ) -> Result<HomeReport, RequestError> {
        table.shape.strategy.home().ok_or(NO_HOME)?;
        let catalog_order = &self.tables.catalog_order;
        catalog_order.read_index(catalog_order.wait).await.map_err(|_| {
            let silent = self.replicas.links.all().into_iter().map(|link| link.peer);
            TableError::Unsettled {
                regions: silent.filter(|peer| !self.replicas.is_usable(*peer)).collect(),
            }
        })?;
        let now = self.replicas.views.load().catalog().by_id(&table.id).cloned();
        let table = now.ok_or(SubmitError::Refused(WriteRefusal::NoSuchTable))?;
        let is_begun = table.shape.strategy.home() == Some(to)
            && table.reign.takeover.is_none_or(|kind| kind == takeover);
        if !is_begun {
            self.check(&table, to, takeover).await?;
            let operation =
                TableOperation::Reconfigure(Box::new(Reconfiguration::Home(to, takeover)));
            let command = TableCommand {
                name: table.name.clone(),
                operation,
                condition: None,
                request: None,
            };
            self.tables.call(command, ConfirmationScope::Here).await?;
        }
        let table = self
            .wait_for_takeover(&table)
            .await
            .ok_or(TableError::Pending { regions: vec![to] })?;
        // Wait for the reachable regions, so that the operator sees the new home in each of them.
        let is_known = |_: &_| {
            let missing =
                catalog_order.missing(&table.last_changed_by(), ConfirmationScope::Everywhere);
            missing.iter().all(|region| !self.replicas.is_usable(*region)).then_some(())
        };
        self.replicas.until(Instant::now() + ROUND, is_known).await;
        self.report(table).await
    }

    /// Refuses a move that could not be completed, since nobody serves during a takeover.
    async fn check(
        &self,
        table: &TableDefinition,
        to: RegionId,
        takeover: Takeover,
    ) -> Result<(), RequestError> {
        let mut obstacle = None;
        // A link that has just come back needs a moment.
        let is_clear = |_: &_| {
            obstacle = self.obstacle(table, to, takeover);
            obstacle.is_none().then_some(())
        };
        self.replicas.until(Instant::now() + ROUND, is_clear).await;
        obstacle.map_or(Ok(()), Err)
    }

    fn obstacle(
        &self,
        table: &TableDefinition,
        to: RegionId,
        takeover: Takeover,
    ) -> Option<RequestError> {
        let (replicas, members) = (&self.replicas, self.replicas.membership.members());
        let former = table.reign.holder.map(|holder| holder.replica.region);
        let needed = former.filter(|_| takeover == Takeover::Planned).into_iter().chain([to]);
        if let Some(home) = needed.into_iter().find(|region| !replicas.is_usable(*region)) {
            return Some(RequestError::HomeUnavailable { home, cause: replicas.cause(home) });
        }
        let regions = members.members().iter().map(|member| member.region);
        let present: Vec<_> = regions.filter(|region| replicas.is_usable(*region)).collect();
        let needed = table.reign.answers_needed(takeover, members.members().len());
        let is_enough =
            present.len() >= needed || former.is_some_and(|former| present.contains(&former));
        (!is_enough).then(|| RequestError::QuorumUnavailable(replicas.shortfall(needed, present)))
    }

    async fn list(
        &self,
        table: Arc<TableDefinition>,
        ends: Vec<ReignEnd>,
        away: Option<RegionId>,
    ) -> Result<HomeReport, RequestError> {
        let home = table.shape.strategy.home().ok_or(NO_HOME)?;
        let (log, id) = (self.journal.log(), table.id);
        let searched = host::blocking(move || search(log, id, &ends)).await;
        let (stranded, is_whole) = searched.map_err(|_| SubmitError::Stopping)??;
        let incomplete = match away {
            Some(away) => Some(format!(
                "{away} is away, and only it knows the writes that it has not shipped: ask it, or ask again when it is back"
            )),
            None if is_whole => None,
            None => Some("the list is cut short, or the journal has moved on; stranded writes that lost are open conflicts".to_owned()),
        };
        Ok(HomeReport { table, home, stranded, incomplete })
    }
}

//! Operators change tables, and ask for their homes and stranded writes.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::{Cut, Holder, Loss, ReignEnd, Strategy, TableDefinition, Takeover};

use super::obstacles::TableTransition;
use super::stranded::{StrandedWrite, search};
use super::{Homes, MovePreview, ROUND};
use crate::cluster::catalog_order::ConfirmationScope;
use crate::cluster::tables::TableAnswer;
use crate::error::{RequestError, SubmitError, TableError};
use crate::host;

pub(super) const NO_HOME: RequestError =
    RequestError::Unsupported("only a leader_follower table has a home region");

const TRUNCATED: &str = "the list is truncated, or old journal segments are deleted; ask the former home \
                         for all discarded writes, or another region if its directory was replaced, and see \
                         the open conflicts for writes that lost a merge";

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
    /// The latest event that may have lost acknowledged writes of a former home. No list can have those.
    pub loss: Option<Loss>,
    /// The result of the move, in a dry run.
    pub preview: Option<MovePreview>,
}

impl Homes {
    /// Executes a client's table call, and waits until the table's new guarantees hold.
    pub(crate) async fn call_table(
        &self,
        command: TableCommand,
        scope: ConfirmationScope,
    ) -> Result<TableAnswer, TableError> {
        self.tables.catalog_order.require(command.operation.protocol_min()).await?;
        self.check_call(&command).await?;
        if scope == ConfirmationScope::Everywhere
            && let TableOperation::Reconfigure(change) = command.operation.clone()
            && let Some(target) = change.strategy()
        {
            return Box::pin(self.change_strategy(command, &change, target)).await;
        }
        self.execute(command, scope).await
    }

    /// Executes `command`, and waits until the table's home serves, if it has one.
    pub(super) async fn execute(
        &self,
        command: TableCommand,
        scope: ConfirmationScope,
    ) -> Result<TableAnswer, TableError> {
        let mut answer = self.tables.call(command, scope).await?;
        if let Some(table) = &mut answer.table
            && let Some(home) = table.shape.strategy.home()
        {
            if table.reign.takeover.is_some() {
                let served =
                    self.wait_for_takeovers(core::slice::from_ref(table), home).await?.pop();
                *table = served.ok_or(TableError::Gone)?;
            }
            self.tables.catalog_order.confirm(table.last_changed_by(), scope).await?;
        }
        Ok(answer)
    }

    /// Refuses a change of strategy that could not complete. The agreement finds all other refusals.
    async fn check_call(&self, command: &TableCommand) -> Result<(), TableError> {
        let TableOperation::Reconfigure(change) = &command.operation else { return Ok(()) };
        let catalog = Arc::clone(self.replicas.views.load().catalog());
        let Some(before) = catalog.by_name(command.name.as_str()) else { return Ok(()) };
        let all = catalog.reconfigured(before, (**change).clone());
        let Some(after) = all.into_iter().flatten().next() else { return Ok(()) };
        let is_harmless = match after.shape.strategy {
            Strategy::MultiLeader => true,
            Strategy::LeaderFollower(_) => after.reign.epoch == before.reign.epoch,
            quorum @ Strategy::Quorum(_) => quorum == before.shape.strategy,
        };
        if !is_harmless && self.tables.recall(command.request).await?.is_none() {
            // Peers that are still starting would look like obstacles.
            self.tables.catalog_order.await_group().await?;
            self.check(&[TableTransition { before, after, kind: None }]).await?;
        }
        Ok(())
    }

    /// Reports the reign of `table` and the writes that its failovers have stranded.
    pub async fn report(&self, table: Arc<TableDefinition>) -> Result<HomeReport, RequestError> {
        self.report_until(table, Instant::now() + ROUND).await
    }

    /// Reports many tables. It searches the journal for one round, however many they are.
    pub(super) async fn report_all(
        &self,
        tables: Vec<Arc<TableDefinition>>,
    ) -> Result<Vec<HomeReport>, RequestError> {
        let mut reports = Vec::new();
        let deadline = Instant::now() + ROUND;
        for table in tables.into_iter().filter(|table| table.shape.strategy.home().is_some()) {
            reports.push(self.report_until(table, deadline).await?);
        }
        Ok(reports)
    }

    async fn report_until(
        &self,
        table: Arc<TableDefinition>,
        deadline: Instant,
    ) -> Result<HomeReport, RequestError> {
        let ends = table.reign.ends.iter().filter(|end| end.fenced_by.is_some()).copied().collect();
        // A deposed follower has stranded nothing, and neither has a home that handed over.
        let has_stranded = |region: &&RegionId| {
            let mut ends = table.reign.ends.iter();
            **region != self.replicas.own.region
                && (table.reign.takeover.is_some()
                    || ends.any(|end| end.fenced_by.is_some() && end.replica.region == **region))
        };
        let away = table.reign.deposed.iter().find(has_stranded).copied();
        self.list(table, ends, away, deadline).await
    }

    /// Reports the writes that only the `former` home is known to have, and that `takeover` strands.
    pub(super) async fn report_unshipped(
        &self,
        table: Arc<TableDefinition>,
        former: Option<Holder>,
        takeover: Takeover,
        deadline: Instant,
    ) -> Result<HomeReport, RequestError> {
        let Some(former) = former else {
            return self.list(table, Vec::new(), None, deadline).await;
        };
        let replicas = &self.replicas;
        let home = former.replica.region;
        // The new home inherits from all followers.
        let followers = replicas.links.all().into_iter().filter(|link| link.peer != home);
        let held = followers.map(|link| link.progress().known.vector().get(&former.replica));
        let own = (home != replicas.own.region)
            .then(|| replicas.views.load().vector().get(&former.replica));
        let accepted = held.chain(own).max().unwrap_or(0);
        let cut = (!table.reign.may_strand(takeover)).then_some(Cut::Open);
        let end = ReignEnd {
            epoch: former.epoch,
            replica: former.replica,
            accepted,
            fenced_by: None,
            cut,
        };
        self.list(table, vec![end], Some(home).filter(|home| !replicas.is_usable(*home)), deadline)
            .await
    }

    async fn list(
        &self,
        table: Arc<TableDefinition>,
        ends: Vec<ReignEnd>,
        away: Option<RegionId>,
        deadline: Instant,
    ) -> Result<HomeReport, RequestError> {
        let home = table.shape.strategy.home().ok_or(NO_HOME)?;
        let losses = self
            .replicas
            .losses
            .consult(&self.replicas.views, |tracker, context| tracker.all(context));
        let view = self.replicas.views.load_full();
        let merging = ends.iter().filter(|end| end.cut.is_none());
        let loss = merging.filter_map(|end| losses.latest_of(end.replica, view.vector())).max();
        if !ends.is_empty() && Instant::now() >= deadline {
            let incomplete =
                Some("timed out listing stranded writes; request this table alone".to_owned());
            return Ok(HomeReport {
                table,
                home,
                stranded: Vec::new(),
                incomplete,
                loss,
                preview: None,
            });
        }
        let log = self.journal.log();
        let of = Arc::clone(&table);
        let rule = self.stranded_rule;
        let searched = host::blocking(move || search((&view, log), &of, &ends, rule)).await;
        let (stranded, is_whole) = searched.map_err(|_| SubmitError::Stopping)??;
        let incomplete = match away {
            Some(away) => {
                Some(format!("{away} is unreachable, so its unreplicated writes are unknown"))
            }
            None if is_whole => None,
            None => Some(TRUNCATED.to_owned()),
        };
        Ok(HomeReport { table, home, stranded, incomplete, loss, preview: None })
    }
}

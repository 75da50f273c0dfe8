//! Operators move the home of one table, or all tables of one home.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_replication::leader::{ReignStep, WriteRefusal};
use tombolo_replication::{Reconfiguration, TableDefinition, Takeover};

use super::calls::NO_HOME;
use super::obstacles::TableTransition;
use super::{HomeReport, Homes, ROUND};
use crate::cluster::catalog_order::ConfirmationScope;
use crate::error::{Obstacle, RequestError, SubmitError, TableError};

/// The result that a move would have.
#[derive(Clone, Debug)]
pub struct MovePreview {
    /// The table's home after the move.
    pub home: RegionId,
    /// The table's epoch after the move. A move that does nothing keeps the present one.
    pub epoch: u32,
    /// The regions that would be deposed.
    pub deposed: BTreeSet<RegionId>,
    /// The reason why this region would refuse the move.
    pub obstacle: Option<Obstacle>,
}

/// Returns the change that a move makes, or `None` if it is done or under way. A forced move to the serving
/// home begins an epoch without the absent followers.
fn transition(
    table: &TableDefinition,
    to: RegionId,
    kind: Takeover,
) -> Option<TableTransition<'_>> {
    let is_begun = table.shape.strategy.home() == Some(to)
        && table
            .reign
            .takeover
            .map_or(kind != Takeover::Forced, |begun| begun == kind || kind == Takeover::Planned);
    let after = table.reconfigured(Reconfiguration::Home(to, kind)).ok().filter(|_| !is_begun)?;
    Some(TableTransition { before: table, after, kind: Some(kind) })
}

impl Homes {
    /// Moves the home of `table` to `to`, and waits until it serves there.
    pub async fn move_home(
        &self,
        table: &TableDefinition,
        to: RegionId,
        takeover: Takeover,
    ) -> Result<HomeReport, RequestError> {
        table.shape.strategy.home().ok_or(NO_HOME)?;
        let moved = self.move_tables(|it| it.id == table.id, to, takeover).await?.pop();
        self.report(moved.ok_or(SubmitError::Refused(WriteRefusal::NoSuchTable))?).await
    }

    /// Moves all tables of `from` to `to`, or none, and waits until they serve there.
    pub async fn move_all(
        &self,
        from: RegionId,
        to: RegionId,
        takeover: Takeover,
    ) -> Result<Vec<HomeReport>, RequestError> {
        let moved = self.move_tables(|it| it.shape.strategy.home() == Some(from), to, takeover);
        self.report_all(moved.await?).await
    }

    /// Reports the result of moving `tables` to `to`, and the writes that it would strand. It changes nothing.
    pub async fn preview(
        &self,
        tables: &[Arc<TableDefinition>],
        to: RegionId,
        takeover: Takeover,
    ) -> Result<Vec<HomeReport>, RequestError> {
        let may_strand = |table: &TableDefinition| {
            let former = table.reign.holder.map(|holder| holder.replica.region);
            takeover != Takeover::Planned && former.is_some_and(|former| former != to)
        };
        // A home that is cut off cannot reach `to`, but it alone knows what would be stranded.
        let harmless = tables.iter().filter(|table| !may_strand(table));
        let harmless: Vec<_> =
            harmless.filter_map(|table| transition(table, to, takeover)).collect();
        self.check(&harmless).await?;
        let present = self.present_for(Some(to)).await.regions();
        let members = self.replicas.membership.members();
        let mut reports = Vec::new();
        let deadline = Instant::now() + ROUND;
        for table in tables {
            let transition = transition(table, to, takeover);
            let after = transition.as_ref().map_or(&table.reign, |it| &it.after.reign);
            let mut deposed = after.deposed.clone();
            if takeover == Takeover::Forced {
                deposed.extend(members.members().iter().map(|member| member.region));
            }
            deposed.retain(|region| *region != to && !present.contains(region));
            let obstacle = transition.as_ref().and_then(|it| self.obstacle(it, &present));
            let preview = Some(MovePreview { home: to, epoch: after.epoch, deposed, obstacle });
            let former = table.reign.holder.filter(|_| may_strand(table));
            let report =
                self.report_unshipped(Arc::clone(table), former, takeover, deadline).await?;
            reports.push(HomeReport { preview, ..report });
        }
        Ok(reports)
    }

    async fn move_tables(
        &self,
        selects: impl Fn(&TableDefinition) -> bool,
        to: RegionId,
        takeover: Takeover,
    ) -> Result<Vec<Arc<TableDefinition>>, RequestError> {
        let replicas = &self.replicas;
        let catalog_order = &self.tables.catalog_order;
        catalog_order.read_index(catalog_order.wait).await.map_err(|_| {
            let silent = replicas.links.all().into_iter().map(|link| link.peer);
            TableError::Unsettled {
                regions: silent.filter(|peer| !replicas.is_usable(*peer)).collect(),
            }
        })?;
        let catalog = Arc::clone(replicas.views.load().catalog());
        let tables: Vec<_> = catalog.iter().filter(|table| selects(table)).cloned().collect();
        let transitions: Vec<_> =
            tables.iter().filter_map(|table| transition(table, to, takeover)).collect();
        self.check(&transitions).await?;
        let change = Reconfiguration::Home(to, takeover);
        let step = |it: &TableTransition<'_>| ReignStep {
            table: it.before.id,
            version: None,
            change: change.clone(),
        };
        self.propose(transitions.iter().map(step).collect()).await?;
        let tables = self.wait_for_takeovers(&tables, to).await?;
        // Wait for the reachable regions, so that the operator sees the new home in each of them.
        let changes: BTreeSet<_> = tables.iter().map(|table| table.last_changed_by()).collect_few();
        let is_known = |_: &_| {
            let missing = |change| catalog_order.missing(change, ConfirmationScope::Everywhere);
            changes.iter().flat_map(missing).all(|region| !replicas.is_fit(region)).then_some(())
        };
        replicas.until(Instant::now() + ROUND, is_known).await;
        Ok(tables)
    }

    /// Returns those of `tables` that still exist, once they serve at `home`.
    pub(super) async fn wait_for_takeovers(
        &self,
        tables: &[Arc<TableDefinition>],
        home: RegionId,
    ) -> Result<Vec<Arc<TableDefinition>>, TableError> {
        let deadline = Instant::now() + self.tables.catalog_order.wait;
        let settled = self.replicas.until(deadline, |view| {
            let now = tables.iter().filter_map(|table| view.catalog().by_id(&table.id));
            now.map(|table| table.reign.takeover.is_none().then(|| Arc::clone(table))).collect()
        });
        let settled: Vec<_> = settled.await.ok_or(TableError::Pending { regions: vec![home] })?;
        let has_left = |table: &Arc<TableDefinition>| table.shape.strategy.home() != Some(home);
        if !self.replicas.is_fit(home) && settled.iter().any(has_left) {
            return Err(Obstacle::Target(home, self.replicas.cause(home)).into());
        }
        Ok(settled)
    }
}

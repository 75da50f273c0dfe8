//! A change of strategy keeps the overlap of quorums, and succeeds once the earlier writes have their new copies.
//!
//! ```text
//! raise W and R ─▶ every member has them, and all earlier writes ─▶ set the strategy ─▶ wait for its copies
//! ```
//!
//! The first step checks the condition, and the second records the idempotency key. A call that dies between them
//! leaves the raised quorums, which are safe. While a member is away, the strategy applies at once, with a warning:
//! a lower quorum may be the remedy for that outage.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_replication::leader::{Condition, TableCommand, TableOperation, WriteRefusal};
use tombolo_replication::request::RequestOutcome;
use tombolo_replication::{Quorum, Reconfiguration, Strategy, TableDefinition};

use super::Homes;
use crate::cluster::catalog_order::ConfirmationScope::{Everywhere, Here};
use crate::cluster::tables::TableAnswer;
use crate::error::{ChangeWarning, Shortfall, SubmitError, TableError};

impl Homes {
    /// Executes `command`, whose `change` sets the strategy `target`.
    pub(super) async fn change_strategy(
        &self,
        mut command: TableCommand,
        change: &Reconfiguration,
        target: Strategy,
    ) -> Result<TableAnswer, TableError> {
        if self.tables.recall(command.request).await?.is_some() {
            return self.set_strategy(command, target).await;
        }
        // The first step has a key of its own, by which a retry knows that its condition was met.
        let first_key = command.request.map(|request| request.of_sub_batch(0));
        let first_record = self.tables.recall(first_key).await?;
        let catalog = Arc::clone(self.replicas.views.load().catalog());
        let table = catalog.by_name(command.name.as_str());
        let is_resumed = (first_record.as_ref().zip(table))
            .is_some_and(|(record, table)| record.dot == table.last_changed_by());
        if is_resumed || command.condition.is_none() {
            // The steps depend on this version of the table.
            let version = table.map(|table| table.version()).unwrap_or_default();
            command.condition = Some(Condition::version(version));
        }

        let members = self.replicas.membership.members_in(&catalog).members().len();
        let raised = table
            .filter(|table| catalog.reconfigured(table, change.clone()).is_ok())
            .and_then(|table| table.shape.strategy.raised_for(target, members, catalog.gate()));
        let Some((raised, [first, second])) = raised.and_then(|it| Some((it, change.through(it)?)))
        else {
            return self.set_strategy(command, target).await;
        };
        if !self.replicas.away().is_empty() {
            return self.set_strategy_without_all(command, target).await;
        }
        let step = |change| TableCommand {
            operation: TableOperation::Reconfigure(Box::new(change)),
            ..command.clone()
        };
        let request = first_key.filter(|_| first_record.is_none());
        let first = self.tables.call(TableCommand { request, ..step(first) }, Here).await;
        let first = first.map_err(|error| match error {
            TableError::Pending { regions } => TableError::Unfinished { regions },
            other => other,
        })?;
        let table = first.table.filter(|table| table.last_changed_by() == first.dot);
        let table = table.ok_or(TableError::Overtaken)?;
        let condition = Some(Condition::version(table.version()));
        let second = TableCommand { condition, ..step(second) };
        self.finish_change(&table, raised, second, target).await.map_err(after_first_step)
    }

    /// Takes the `second` step, once every member has the `raised` quorums of `table` and all earlier writes.
    async fn finish_change(
        &self,
        table: &TableDefinition,
        raised: Quorum,
        second: TableCommand,
        target: Strategy,
    ) -> Result<TableAnswer, TableError> {
        let catalog_order = &self.tables.catalog_order;
        let all_hold_earlier_writes = async {
            // A write that a member decides after this confirmation waits for the raised W.
            catalog_order.confirm(table.last_changed_by(), Everywhere).await?;
            self.await_earlier_writes().await
        };
        let waited = tokio::select! {
            biased;
            waited = all_hold_earlier_writes => Some(waited),
            () = self.replicas.until_one_is_away() => None,
        };
        match waited {
            Some(Ok(())) => self.set_strategy(second, target).await,
            // A member is present, but lags. A lower R would miss what it lacks, while a lower W may be the remedy.
            Some(Err(TableError::Pending { regions })) if target.lowers_r(raised) => {
                Err(TableError::Unfinished { regions })
            }
            Some(Err(TableError::Pending { .. })) | None => {
                self.set_strategy_without_all(second, target).await
            }
            Some(Err(error)) => Err(error),
        }
    }

    /// Works like [`Self::set_strategy`], but warns even if the missing members catch up in time.
    async fn set_strategy_without_all(
        &self,
        command: TableCommand,
        target: Strategy,
    ) -> Result<TableAnswer, TableError> {
        tracing::warn!(table = %command.name, "changing quorums without every member; reads may be stale");
        match self.set_strategy(command, target).await {
            Ok(answer) => {
                Ok(TableAnswer { warning: Some(ChangeWarning::PastStaleReads), ..answer })
            }
            Err(TableError::Weakened { regions, .. }) => {
                Err(TableError::Weakened { regions, warning: ChangeWarning::StaleReads })
            }
            Err(error) => Err(error),
        }
    }

    /// Sets `target` in one step, and waits until its guarantee covers the earlier writes.
    async fn set_strategy(
        &self,
        command: TableCommand,
        target: Strategy,
    ) -> Result<TableAnswer, TableError> {
        let warning = match target {
            Strategy::Quorum(_) => ChangeWarning::StaleReads,
            _ if target.survives_failover() => ChangeWarning::FewCopies,
            _ => return self.execute(command, Everywhere).await,
        };
        let covered = async {
            let mut answer = self.execute(command, Everywhere).await?;
            if let Some(home) = target.home() {
                self.await_followers(answer.table.as_mut().ok_or(TableError::Gone)?, home).await?;
            } else {
                self.await_earlier_writes().await?;
            }
            Ok(answer)
        };
        covered.await.map_err(|error| match error {
            TableError::Pending { regions } => TableError::Weakened { regions, warning },
            other => other,
        })
    }

    /// Waits until every member holds all that any member holds now.
    async fn await_earlier_writes(&self) -> Result<(), TableError> {
        let deadline = Instant::now() + self.tables.catalog_order.wait;
        self.replicas.synchronize(deadline).await.map_err(|Shortfall { causes, .. }| {
            TableError::Pending { regions: causes.into_keys().collect() }
        })
    }

    /// Waits until `home` has recorded that all writes of `table` have their copies, and updates `table`.
    async fn await_followers(
        &self,
        table: &mut Arc<TableDefinition>,
        home: RegionId,
    ) -> Result<(), TableError> {
        let has_copies = |table: &TableDefinition| {
            let Some(settings) = table.shape.strategy.leader_follower() else { return true };
            let needed = table.reign.redundancy(settings.acks, &self.replicas.membership.members());
            table.reign.holder.is_some_and(|holder| holder.redundancy.copies >= needed.copies)
        };
        if has_copies(table) {
            return Ok(());
        }
        let catalog_order = &self.tables.catalog_order;
        let id = table.id;
        let recorded = self.replicas.until(Instant::now() + catalog_order.wait, |view| match view
            .catalog()
            .by_id(&id)
        {
            Some(now) => has_copies(now).then(|| Ok(Arc::clone(now))),
            None => Some(Err(TableError::Gone)),
        });
        *table = recorded.await.ok_or(TableError::Pending { regions: vec![home] })??;
        Ok(catalog_order.confirm(table.last_changed_by(), Everywhere).await?)
    }
}

/// Corrects an error of the second step which says that the call has done nothing.
fn after_first_step(error: TableError) -> TableError {
    let failure = error.failure();
    match (error, failure.regions) {
        (TableError::Submit(SubmitError::Refused(WriteRefusal::VersionMismatch)), _) => {
            TableError::Overtaken
        }
        (_, Some(regions)) if failure.outcome == RequestOutcome::NotApplied => {
            TableError::Unfinished { regions }
        }
        (error, _) => error,
    }
}

//! A table call defines, alters or drops a table. A majority agrees on it, and it is confirmed once all
//! regions hold it durably.
//!
//! An idempotent call is decided once. Its change contains the answer, so every region with that change can
//! repeat it, even without a majority.

use std::sync::Arc;

use tokio::sync::oneshot;
use tombolo_causality::Dot;
use tombolo_replication::idempotency::{LedgerRecord, RecordedBody, RequestIdentity};
use tombolo_replication::leader::{CatalogCommand, TableCommand, TableOperation, WriteRefusal};
use tombolo_replication::{TableDefinition, TableName};

use crate::cluster::catalog_order::{Agreed, CatalogOrder, ConfirmationScope, OrderError};
use crate::error::{ChangeWarning, SubmitError, TableError};
use crate::leader::Recall;
use crate::status::metrics::RegionMetrics;

/// The result of a table call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableAnswer {
    /// The change that made the table as requested.
    pub dot: Dot,
    /// True if a table of that name existed before.
    pub existed: bool,
    /// The table after the call, or `None` if it was dropped.
    pub table: Option<Arc<TableDefinition>>,
    /// The guarantee that the call could not keep, if any.
    pub warning: Option<ChangeWarning>,
}

#[derive(Clone, Debug)]
pub(crate) struct TableCalls {
    pub(crate) catalog_order: CatalogOrder,
    pub(crate) metrics: Arc<RegionMetrics>,
}

impl TableCalls {
    /// Executes a call and waits for the required confirmations.
    pub(crate) async fn call(
        &self,
        command: TableCommand,
        scope: ConfirmationScope,
    ) -> Result<TableAnswer, TableError> {
        let TableCommand { request, name, operation, .. } = &command;
        let request = *request;
        let name = name.clone();
        let creates = matches!(operation, TableOperation::Define(_));
        let drops = matches!(operation, TableOperation::Drop);
        if let Some(entry) = self.recall(request).await? {
            self.metrics.repeated.inc();
            self.catalog_order.confirm(entry.dot, scope).await?;
            return Ok(TableAnswer::from_record(&entry, name));
        }
        self.catalog_order.await_group().await?;
        let (dot, is_unchanged) = match self.agree(command).await? {
            Agreed::Done(dot) => (dot, false),
            Agreed::Unchanged(by) => (by.ok_or(TableError::Gone)?, true),
        };
        self.catalog_order.confirm(dot, scope).await?;
        // The change has arrived with its recorded answer. Ignore a failed lookup: a stopping region must not
        // report that nothing was done.
        if let Some(entry) = self.recall(request).await.unwrap_or_default() {
            if is_unchanged {
                self.metrics.repeated.inc();
            }
            return Ok(TableAnswer::from_record(&entry, name));
        }
        let existed = !creates || is_unchanged;
        if drops {
            return Ok(TableAnswer { dot, existed, table: None, warning: None });
        }
        let table = self.catalog_order.views.load().catalog().by_name(name.as_str()).cloned();
        Ok(TableAnswer { dot, existed, table: Some(table.ok_or(TableError::Gone)?), warning: None })
    }

    /// Returns the recorded answer to `request`, if this region has one.
    pub(crate) async fn recall(
        &self,
        request: Option<RequestIdentity>,
    ) -> Result<Option<Arc<LedgerRecord>>, TableError> {
        let Some(request) = request else { return Ok(None) };
        let (reply, answer) = oneshot::channel();
        let sent = self.catalog_order.leader.send(Recall { request, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        Ok(answer.await.unwrap_or(Err(SubmitError::Stopping))?)
    }

    async fn agree(&self, command: TableCommand) -> Result<Agreed, OrderError> {
        let agreed = self.catalog_order.agree(CatalogCommand::Table(Box::new(command))).await;
        if matches!(
            agreed,
            Err(OrderError::Refused(SubmitError::Refused(WriteRefusal::VersionMismatch)))
        ) {
            self.metrics.conditions_unmet.inc();
        }
        agreed
    }
}

impl From<OrderError> for TableError {
    fn from(unready: OrderError) -> Self {
        match unready {
            OrderError::Unsettled(regions) | OrderError::RemovalPending(regions) => {
                Self::Unsettled { regions }
            }
            OrderError::Elsewhere(region) => Self::SequencerUnreachable { region },
            OrderError::Undecided(regions) => Self::Undecided { regions },
            OrderError::Refused(error) => error.into(),
        }
    }
}

impl TableAnswer {
    /// A record holds the table's defined name, and the call may have used its alias as `name`.
    fn from_record(entry: &LedgerRecord, name: TableName) -> Self {
        let answer = &entry.record.response;
        let table = match &answer.body {
            RecordedBody::Table(table) => {
                Some(Arc::new(TableDefinition::clone(table).served_as(name)))
            }
            _ => None,
        };
        Self { dot: entry.dot, existed: answer.existed, table, warning: None }
    }
}

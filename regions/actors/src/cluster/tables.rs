//! A table call defines, alters or drops a table. A majority agrees on it, and it is confirmed once all
//! regions hold it durably.
//!
//! An idempotent call is decided once. Its change contains the answer, so every region with that change can
//! repeat it, even without a majority.

use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::timeout;
use tombolo_causality::{Dot, RegionId};
use tombolo_protocol::{TableReply, TableRequest, calls};
use tombolo_replication::idempotency::{LedgerRecord, RecordedBody, RequestIdentity};
use tombolo_replication::leader::{CatalogCommand, TableCommand, TableOperation, WriteRefusal};
use tombolo_replication::{Prerequisite, TableDefinition};

use crate::cluster::catalog_order::{
    Agreed, CallOrigin, CatalogOrder, ConfirmationScope, OrderError, SequencerLocation,
};
use crate::error::{SubmitError, TableError};
use crate::leader::{DecideTable, Recall, TableDecision};
use crate::peers::links::CatalogCall;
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
            return Ok(TableAnswer::from_record(&entry));
        }
        let decision = if self.catalog_order.is_by_majority().await {
            self.agree(command).await?
        } else {
            match self.catalog_order.sequencer()? {
                SequencerLocation::Here => self.decide_here(command).await?,
                SequencerLocation::There(region) => {
                    let request = TableRequest::from_command(command);
                    self.forward(
                        region,
                        request.ok_or(TableError::SequencerUnreachable { region })?,
                    )
                    .await?
                }
            }
        };
        let (TableDecision::Done(dot) | TableDecision::Existing(dot)) = decision;
        self.catalog_order.confirm(dot, scope).await?;
        // The change has arrived with its recorded answer. Ignore a failed lookup: a stopping region must not
        // report that nothing was done.
        if let Some(entry) = self.recall(request).await.unwrap_or_default() {
            if matches!(decision, TableDecision::Existing(_)) {
                self.metrics.repeated.inc();
            }
            return Ok(TableAnswer::from_record(&entry));
        }
        let existed = !creates || matches!(decision, TableDecision::Existing(_));
        if drops {
            return Ok(TableAnswer { dot, existed, table: None });
        }
        let table = self.catalog_order.views.load().catalog().by_name(name.as_str()).cloned();
        Ok(TableAnswer { dot, existed, table: Some(table.ok_or(TableError::Gone)?) })
    }

    /// Decides a call that a peer has forwarded.
    pub(crate) async fn decide_for_peer(&self, request: TableRequest) -> TableReply {
        let refused = |code: &str| TableReply::Refused { code: code.to_owned() };
        let Some(command) = request.into_command() else { return refused(calls::MALFORMED) };
        match self.decide_here(command).await {
            Ok(TableDecision::Done(dot)) => TableReply::Done { dot },
            Ok(TableDecision::Existing(dot)) => TableReply::Exists { dot },
            Err(TableError::Submit(error)) => refused(error.code_for_peer()),
            Err(_) => refused(calls::UNAVAILABLE),
        }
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

    async fn agree(&self, command: TableCommand) -> Result<TableDecision, TableError> {
        let agreed = self.catalog_order.agree(CatalogCommand::Table(Box::new(command))).await;
        if matches!(
            agreed,
            Err(OrderError::Refused(SubmitError::Refused(WriteRefusal::VersionMismatch)))
        ) {
            self.metrics.conditions_unmet.inc();
        }
        match agreed? {
            Agreed::Done(dot) => Ok(TableDecision::Done(dot)),
            Agreed::Unchanged(by) => by.map(TableDecision::Existing).ok_or(TableError::Gone),
        }
    }

    async fn decide_here(&self, command: TableCommand) -> Result<TableDecision, TableError> {
        let Some(_guard) = self.catalog_order.lock_sequencer(None, CallOrigin::Here).await? else {
            return self.agree(command).await;
        };
        let (reply, answer) = oneshot::channel();
        let sent = self.catalog_order.leader.send(DecideTable { command, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        Ok(answer.await.unwrap_or(Err(SubmitError::Stopping))?)
    }

    async fn forward(
        &self,
        region: RegionId,
        payload: TableRequest,
    ) -> Result<TableDecision, TableError> {
        let unreachable = TableError::SequencerUnreachable { region };
        let (reply, answer) = oneshot::channel();
        if !self.catalog_order.forward(region, CatalogCall::Table { payload, reply }).await {
            return Err(unreachable);
        }
        match timeout(self.catalog_order.wait, answer).await {
            Ok(Ok(TableReply::Done { dot })) => Ok(TableDecision::Done(dot)),
            Ok(Ok(TableReply::Exists { dot })) => Ok(TableDecision::Existing(dot)),
            Ok(Ok(TableReply::Refused { code })) => {
                Err(SubmitError::from_peer_code(region, &code).map_or(unreachable, Into::into))
            }
            Ok(Err(_)) | Err(_) => Err(unreachable),
        }
    }
}

impl From<OrderError> for TableError {
    fn from(unready: OrderError) -> Self {
        match unready {
            OrderError::Blocked(
                Prerequisite::CatalogConfirmed(regions) | Prerequisite::RemovalAgreed(regions),
            ) => Self::Unsettled { regions },
            OrderError::Elsewhere(region) => Self::SequencerUnreachable { region },
            OrderError::Undecided(regions) => Self::Undecided { regions },
            OrderError::Refused(error) => error.into(),
        }
    }
}

impl TableAnswer {
    fn from_record(entry: &LedgerRecord) -> Self {
        let answer = &entry.record.response;
        let table = match &answer.body {
            RecordedBody::Table(table) => Some(Arc::clone(table)),
            _ => None,
        };
        Self { dot: entry.dot, existed: answer.existed, table }
    }
}

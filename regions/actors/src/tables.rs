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
use tombolo_replication::idempotency::{KeptRecord, RequestIdentity, Told};
use tombolo_replication::leader::{CatalogCommand, Refusal, TableCommand, TableOperation};
use tombolo_replication::{Before, TableDefinition};

use crate::error::{SubmitError, TableError};
use crate::leader::{DecideTable, Recall, TableDecision};
use crate::links::Question;
use crate::meters::Meters;
use crate::ordering::{Agreed, Caller, Orderer, Ordering, Reach, Unready};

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

/// The handle that executes table calls.
#[derive(Clone, Debug)]
pub(crate) struct Tables {
    pub(crate) ordering: Ordering,
    pub(crate) meters: Arc<Meters>,
}

impl Tables {
    /// Executes a call and waits for the required confirmations.
    pub(crate) async fn call(
        &self,
        command: TableCommand,
        reach: Reach,
    ) -> Result<TableAnswer, TableError> {
        let TableCommand { request, name, operation, .. } = &command;
        let (request, name) = (*request, name.clone());
        let creates = matches!(operation, TableOperation::Define(_));
        let drops = matches!(operation, TableOperation::Drop);
        if let Some(kept) = self.recall(request).await? {
            self.meters.repeated.inc();
            self.ordering.confirm(kept.dot, reach).await?;
            return Ok(TableAnswer::of(&kept));
        }
        let decision = if self.ordering.is_by_majority().await {
            self.agree(command).await?
        } else {
            match self.ordering.orderer()? {
                Orderer::Here => self.decide_here(command).await?,
                Orderer::There(region) => {
                    let request = TableRequest::of(command);
                    self.ask(region, request.ok_or(TableError::OrdererUnreachable { region })?)
                        .await?
                }
            }
        };
        let (TableDecision::Done(dot) | TableDecision::Existing(dot)) = decision;
        self.ordering.confirm(dot, reach).await?;
        // The change has arrived with its recorded answer. Ignore a failed lookup: a stopping region must not
        // report that nothing was done.
        if let Some(kept) = self.recall(request).await.unwrap_or_default() {
            if matches!(decision, TableDecision::Existing(_)) {
                self.meters.repeated.inc();
            }
            return Ok(TableAnswer::of(&kept));
        }
        let existed = !creates || matches!(decision, TableDecision::Existing(_));
        if drops {
            return Ok(TableAnswer { dot, existed, table: None });
        }
        let table = self.ordering.views.load().catalog().by_name(name.as_str()).cloned();
        Ok(TableAnswer { dot, existed, table: Some(table.ok_or(TableError::Gone)?) })
    }

    /// Decides a call that a peer has forwarded.
    pub(crate) async fn decide_for_peer(&self, asked: TableRequest) -> TableReply {
        let refused = |code: &str| TableReply::Refused { code: code.to_owned() };
        let Some(command) = asked.into_command() else { return refused(calls::MALFORMED) };
        match self.decide_here(command).await {
            Ok(TableDecision::Done(dot)) => TableReply::Done { dot },
            Ok(TableDecision::Existing(dot)) => TableReply::Exists { dot },
            Err(TableError::Submit(error)) => refused(error.code_for_peer()),
            Err(_) => refused(calls::UNAVAILABLE),
        }
    }

    /// Returns the recorded answer to `request`, if this region has one.
    async fn recall(
        &self,
        request: Option<RequestIdentity>,
    ) -> Result<Option<Arc<KeptRecord>>, TableError> {
        let Some(request) = request else { return Ok(None) };
        let (reply, answer) = oneshot::channel();
        let sent = self.ordering.leader.send(Recall { request, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        Ok(answer.await.unwrap_or(Err(SubmitError::Stopping))?)
    }

    async fn agree(&self, command: TableCommand) -> Result<TableDecision, TableError> {
        let agreed = self.ordering.agree(CatalogCommand::Table(Box::new(command))).await;
        if matches!(agreed, Err(Unready::Refused(SubmitError::Refused(Refusal::VersionMismatch)))) {
            self.meters.conditions_unmet.inc();
        }
        match agreed? {
            Agreed::Done(dot) => Ok(TableDecision::Done(dot)),
            Agreed::AsIs(by) => by.map(TableDecision::Existing).ok_or(TableError::Gone),
        }
    }

    async fn decide_here(&self, command: TableCommand) -> Result<TableDecision, TableError> {
        let Some(_sequencing) = self.ordering.sequence(None, Caller::Here).await? else {
            return self.agree(command).await;
        };
        let (reply, answer) = oneshot::channel();
        let sent = self.ordering.leader.send(DecideTable { command, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        Ok(answer.await.unwrap_or(Err(SubmitError::Stopping))?)
    }

    async fn ask(&self, region: RegionId, what: TableRequest) -> Result<TableDecision, TableError> {
        let unreachable = TableError::OrdererUnreachable { region };
        let (reply, answer) = oneshot::channel();
        if !self.ordering.ask(region, Question::Table { what, reply }).await {
            return Err(unreachable);
        }
        match timeout(self.ordering.wait, answer).await {
            Ok(Ok(TableReply::Done { dot })) => Ok(TableDecision::Done(dot)),
            Ok(Ok(TableReply::Exists { dot })) => Ok(TableDecision::Existing(dot)),
            Ok(Ok(TableReply::Refused { code })) => {
                Err(SubmitError::told_by(region, &code).map_or(unreachable, Into::into))
            }
            Ok(Err(_)) | Err(_) => Err(unreachable),
        }
    }
}

impl From<Unready> for TableError {
    fn from(unready: Unready) -> Self {
        match unready {
            Unready::Before(Before::Settled(regions) | Before::RemovalAgreed(regions)) => {
                Self::Unsettled { regions }
            }
            Unready::Elsewhere(region) => Self::OrdererUnreachable { region },
            Unready::Undecided(regions) => Self::Undecided { regions },
            Unready::Refused(error) => error.into(),
        }
    }
}

impl TableAnswer {
    /// Builds the answer from an idempotency record.
    fn of(kept: &KeptRecord) -> Self {
        let answer = &kept.record.answer;
        let table = match &answer.told {
            Told::Table(table) => Some(Arc::clone(table)),
            _ => None,
        };
        Self { dot: kept.dot, existed: answer.existed, table }
    }
}

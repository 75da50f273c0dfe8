//! A write follows the strategy that its table has at that moment.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tombolo_causality::VersionVector;
use tombolo_datatypes::Operation;
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::leader::{ItemCommand, WriteRefusal};
use tombolo_replication::{Consistency, Quorum, Strategy, TableDefinition, TableId};

use super::session::Demand;
use super::{ConfirmedWrite, Coordinator, Served};
use crate::error::{RequestError, SubmitError};
use crate::leader::{ItemAfterWrite, WriteAnswer};
use crate::peers::forwarding::{ForwardReply, ForwardRequest};
use crate::region::WaitPermit;

impl<F: Fn(Duration) -> ForwardRequest> Coordinator<'_, F> {
    /// Orders a write after its session and after `version`. Call it before the command is built.
    ///
    /// Returns the reply of another region if this one is behind. A table with a home waits there instead.
    pub async fn prepare_write(
        &mut self,
        table: Option<&str>,
        version: Option<&VersionVector>,
    ) -> Result<Option<ForwardReply>, RequestError> {
        if self.client.session.is_empty() && version.is_none() {
            return Ok(None);
        }
        let found = table.and_then(|name| self.region.view().catalog().by_name(name).cloned());
        if found.as_ref().is_some_and(|table| table.shape.strategy.home().is_some()) {
            return Ok(None);
        }
        let demand = self.demand_of_write(found.as_deref(), version);
        // A settlement names no table, and its version replaces nothing.
        self.satisfy(Demand { needs_version: demand.needs_version && table.is_some(), ..demand })
            .await
    }

    /// Executes `command` and waits for the regions that must hold it.
    pub async fn write(
        &mut self,
        mut command: ItemCommand,
    ) -> Result<Served<ConfirmedWrite>, RequestError> {
        loop {
            let strategy = self
                .region
                .0
                .views
                .load()
                .catalog()
                .by_id(&command.item.table)
                .map(|it| it.shape.strategy);
            let strategy = strategy.unwrap_or_default();
            if self.guarantees.consistency.is_some_and(|level| !level.fits(strategy)) {
                return Err(SubmitError::Refused(WriteRefusal::NoHome).into());
            }
            let written = match strategy {
                Strategy::LeaderFollower(_) => Box::pin(self.write_at_home(command)).await,
                _ if self.guarantees.is_global => Box::pin(self.claim(command)).await,
                Strategy::Quorum(quorum) => {
                    Box::pin(self.write_quorum(command, quorum)).await.map(Served::Here)
                }
                Strategy::MultiLeader => {
                    let w = self.guarantees.w.unwrap_or(1);
                    self.write_here(command, w, self.guarantees.timeout).await.map(Served::Here)
                }
            };
            match written {
                // The table has changed since it was looked up.
                Err(RequestError::Submit(SubmitError::NotHome(returned))) => {
                    command = ItemCommand { claim: 0, commit_point: None, ..*returned };
                }
                written => return written,
            }
        }
    }

    /// Returns the recorded answer to a request that settled a conflict, or `None` if the request is new.
    pub async fn recall(
        &mut self,
        request: RequestIdentity,
    ) -> Result<Option<ConfirmedWrite>, RequestError> {
        let Some(answer) = self.region.recall(request).await? else { return Ok(None) };
        if let ItemAfterWrite::Repeated(record) = &answer.after
            && let Some(tentative) = record.tentative
            && Box::pin(self.is_void(tentative, answer.dot)).await?
        {
            return Ok(None);
        }
        let table = self.table(answer.item.table)?;
        let w = self.copies(&table);
        let permit = (w > 1).then(|| self.wait_permit()).transpose()?;
        self.record_in_session(&answer);
        self.replicate((answer, true), w, self.guarantees.timeout, permit).await.map(Some)
    }

    /// Returns the number of regions that must hold a write. A request cannot go below a home's `acks`.
    pub(super) fn copies(&self, table: &TableDefinition) -> usize {
        match table.shape.strategy {
            Strategy::MultiLeader => self.guarantees.w.unwrap_or(1),
            Strategy::Quorum(quorum) => self.guarantees.w.unwrap_or(quorum.among(self.members()).w),
            Strategy::LeaderFollower(settings) => {
                let redundancy = table.reign.redundancy(settings.acks, &self.region.members());
                redundancy.copies.max(self.guarantees.w.unwrap_or(1))
            }
        }
    }

    async fn write_quorum(
        &mut self,
        command: ItemCommand,
        quorum: Quorum,
    ) -> Result<ConfirmedWrite, RequestError> {
        let deadline = Instant::now() + self.guarantees.timeout;
        let quorum = quorum.among(self.members());
        let w = self.guarantees.w.unwrap_or(quorum.w);
        self.note_quorum(Quorum { w, ..quorum });
        // Increments commute, so they need no order.
        let commutes =
            command.condition.is_none() && matches!(command.operation, Operation::Increment(_));
        if !commutes && quorum.is_ordered && self.client.weak_quorum.is_none() {
            self.read_quorum(Some(command.item.clone()), quorum.read_before_write(w), deadline)
                .await?;
        }
        let is_idempotent = command.request.is_some();
        let written =
            self.write_here(command, w, deadline - Instant::now()).await.map_err(leaderless)?;
        // W may have risen with the members meanwhile, and a joining region's own copy does not count.
        let members = self.region.members();
        let needed = self.guarantees.w.unwrap_or(quorum.among(members.members().len()).w);
        if needed <= w && !members.is_joining(self.region.name()) {
            return Ok(written);
        }
        // The write is made, so a refusal for lack of a permit would be untrue.
        let (dot, timeout) = (written.answer.dot, deadline - Instant::now());
        match Box::pin(self.region.wait_for_holders(dot, needed, timeout)).await {
            Ok(holders) => Ok(ConfirmedWrite { holders: Some(holders), ..written }),
            Err(shortfall) => {
                Err(RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent })
            }
        }
    }

    /// Writes in this region and waits until `w` regions hold it.
    async fn write_here(
        &mut self,
        command: ItemCommand,
        w: usize,
        timeout: Duration,
    ) -> Result<ConfirmedWrite, RequestError> {
        let permit = (w > 1).then(|| self.wait_permit()).transpose()?;
        let is_idempotent = command.request.is_some();
        let answer = self.submit(command).await?;
        self.replicate((answer, is_idempotent), w, timeout, permit).await
    }

    async fn replicate(
        &self,
        (answer, is_idempotent): (WriteAnswer, bool),
        w: usize,
        timeout: Duration,
        permit: Option<WaitPermit>,
    ) -> Result<ConfirmedWrite, RequestError> {
        let Some(permit) = permit else {
            let holders = answer.is_repeated().then(|| self.region.holders(&answer.dot));
            return Ok(ConfirmedWrite { answer, holders });
        };
        match Box::pin(self.region.wait_for_copies(answer.dot, w, timeout, permit)).await {
            Ok(holders) => Ok(ConfirmedWrite { answer, holders: Some(holders) }),
            Err(shortfall) => {
                Err(RequestError::ConcernUnmet { shortfall, is_leaderless: false, is_idempotent })
            }
        }
    }

    /// Submits `command` to this region's leader and updates the session.
    pub(super) async fn submit(
        &mut self,
        command: ItemCommand,
    ) -> Result<WriteAnswer, RequestError> {
        let item = command.item.clone();
        match self.region.submit(command).await {
            Ok(answer) => {
                self.record_in_session(&answer);
                Ok(answer)
            }
            Err(error) => {
                // A refusal reveals the item's state, so it counts as a read.
                if matches!(error, SubmitError::Refused(_))
                    && let Some(state) = self.region.view().get(&item)?
                {
                    self.client.session.record_read(state.context());
                }
                Err(error.into())
            }
        }
    }

    fn record_in_session(&mut self, answer: &WriteAnswer) {
        self.client.session.record_write(answer.dot);
        self.client.session.record_read(answer.context());
    }

    pub(super) fn table(&self, id: TableId) -> Result<Arc<TableDefinition>, SubmitError> {
        let table = self.region.view().catalog().by_id(&id).cloned();
        table.ok_or(SubmitError::Refused(WriteRefusal::NoSuchTable))
    }

    pub(super) fn demand_of_write<'d>(
        &self,
        table: Option<&'d TableDefinition>,
        version: Option<&'d VersionVector>,
    ) -> Demand<'d> {
        let level = match self.guarantees.consistency {
            None | Some(Consistency::Session | Consistency::Strong) => Consistency::Session,
            // The other levels apply only to reads.
            Some(_) => Consistency::Eventual,
        };
        Demand::new(table, level, version)
    }
}

/// Marks an unmet write concern as leaderless: a quorum read may or may not return the write.
fn leaderless(mut error: RequestError) -> RequestError {
    if let RequestError::ConcernUnmet { is_leaderless, .. } = &mut error {
        *is_leaderless = true;
    }
    error
}

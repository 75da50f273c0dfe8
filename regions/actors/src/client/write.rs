//! A write follows the strategy that its table has at that moment.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tombolo_causality::VersionVector;
use tombolo_datatypes::Operation;
use tombolo_replication::idempotency::{RecordedBody, RequestIdentity};
use tombolo_replication::leader::{Condition, ItemCommand, PerItem, WriteCommand, WriteRefusal};
use tombolo_replication::request::{ItemWrite, WriteOptions};
use tombolo_replication::{
    Change, Consistency, ItemKey, Quorum, Strategy, TableDefinition, TableId,
};

use super::call::{Call, ConfirmedWrite, Served};
use super::data_types::bounded_counter::{is_creation, needs_transfer};
use super::data_types::text::{Strings, needs_engine};
use super::find_table;
use super::forwarding::PeerReply;
use super::session::Demand;
use crate::error::{RequestError, SubmitError, TableError};
use crate::host::reads::fetch_items;
use crate::leader::WriteAnswer;
use crate::region::WaitPermit;

impl Call<'_> {
    /// Orders `writes` after the session and the versions that they name, and executes them as one change.
    pub(super) async fn write_items(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
        strings: &mut Strings,
    ) -> Result<Served<ConfirmedWrite>, RequestError> {
        let count = writes.len();
        if count == 0 || count > Change::ITEMS_MAX {
            return Err(SubmitError::Refused(WriteRefusal::ItemCount { count }).into());
        }
        if let Some(reply) = self.prepare_writes(writes).await? {
            return Ok(Served::Elsewhere(reply));
        }
        if count > 1 && options.identity.is_some() {
            Box::pin(self.require_records()).await?;
        }
        let mut command = self.command(writes, options)?;
        let mut borrower = None;
        if is_creation(self.region, writes) {
            Box::pin(fetch_items(&self.region.view(), command.items.iter().map(|it| &it.item)))
                .await?;
            self.claim_counter(&mut command)?;
        }
        loop {
            let w = self.guarantees.w.unwrap_or(1);
            let timeout = self.guarantees.timeout;
            let written = match self.strategy(&command)? {
                Strategy::LeaderFollower(_) => Box::pin(self.write_at_home(command)).await,
                _ if self.guarantees.is_global => Box::pin(self.claim(command)).await,
                Strategy::Quorum(quorum) => {
                    Box::pin(self.write_quorum(command, quorum)).await.map(Served::Here)
                }
                Strategy::MultiLeader if writes.iter().any(|it| needs_engine(self.region, it)) => {
                    Box::pin(self.write_texts(command, strings)).await.map(Served::Here)
                }
                Strategy::MultiLeader if w > 1 => {
                    Box::pin(self.write_here(command, w, timeout)).await.map(Served::Here)
                }
                Strategy::MultiLeader => self
                    .submit(command)
                    .await
                    .map(|answer| Served::Here(self.confirmed_here(answer))),
            };
            match written {
                // The table has changed since it was looked up.
                Err(RequestError::Submit(SubmitError::NotHome(returned))) => {
                    command = WriteCommand { claim: 0, commit_point: None, ..*returned };
                }
                Err(error) if needs_transfer(&error) => {
                    command = self.command(writes, options)?;
                    Box::pin(self.borrow(&command, &mut borrower)).await?;
                }
                written => return written,
            }
        }
    }

    /// Waits until every member reads the idempotency record of several items.
    pub(super) async fn require_records(&self) -> Result<(), RequestError> {
        let catalog_order = &self.region.0.tables.catalog_order;
        Ok(catalog_order.require(RecordedBody::EXTENDED_PROTOCOL_MIN).await?)
    }

    /// Looks up the tables of `writes`.
    pub(super) fn command(
        &self,
        writes: &[ItemWrite],
        &WriteOptions { identity: request, returns, span, .. }: &WriteOptions,
    ) -> Result<WriteCommand, RequestError> {
        let view = self.region.0.views.load();
        let mut command = WriteCommand { request, returns, span, ..WriteCommand::default() };
        for (index, write) in writes.iter().enumerate() {
            let table = find_table(&view, &write.table);
            let table = table.map_err(|error| error.among(index, writes.len()))?;
            command.items.push(item_command(table.id, write));
        }
        Ok(command)
    }

    /// Returns the strategy that the command's tables share now, if the request's level fits it.
    pub(super) fn strategy(&self, command: &WriteCommand) -> Result<Strategy, RequestError> {
        let view = self.region.0.views.load();
        let strategy = command.governing_table(view.catalog()).map_err(refused)?.shape.strategy;
        self.check_level(strategy).map(|()| strategy)
    }

    pub(super) fn check_level(&self, strategy: Strategy) -> Result<(), RequestError> {
        let fits = self.guarantees.consistency.is_none_or(|level| level.fits(strategy));
        if fits { Ok(()) } else { Err(refused(WriteRefusal::NoHome)) }
    }

    /// Does [`Self::prepare_write`] for all `writes`.
    pub(super) async fn prepare_writes(
        &mut self,
        writes: &[ItemWrite],
    ) -> Result<Option<PeerReply>, RequestError> {
        let version = named_by(writes.iter().map(|write| write.condition.as_ref()));
        // An entry that needs its version decides for all.
        let needs_version = |write: &&ItemWrite| {
            let view = self.region.0.views.load();
            let table = view.catalog().by_name(&write.table).map(|table| &**table);
            matches!(write.condition, Some(Condition::Versions(_))) && Demand::needs_version(table)
        };
        let strictest = version.as_ref().and_then(|_| writes.iter().find(needs_version));
        let Some(write) = strictest.or(writes.first()) else { return Ok(None) };
        let replaces = !matches!(write.operation, Operation::Settle(_));
        self.prepare_write(Some(&write.table), version.as_ref(), replaces).await
    }

    /// Waits for the session's changes and for `version`, which may name the values that the write `replaces`.
    ///
    /// Returns the reply of another region if this one is behind. A table with a home waits there instead.
    pub(super) async fn prepare_write(
        &mut self,
        table: Option<&str>,
        version: Option<&VersionVector>,
        replaces: bool,
    ) -> Result<Option<PeerReply>, RequestError> {
        if self.client.session.is_empty() && version.is_none() {
            return Ok(None);
        }
        let found = table.and_then(|name| self.region.view().catalog().by_name(name).cloned());
        if found.as_ref().is_some_and(|table| table.shape.strategy.home().is_some()) {
            return Ok(None);
        }
        let demand = self.demand_of_write(found.as_deref(), version);
        self.satisfy(Demand { needs_version: demand.needs_version && replaces, ..demand }).await
    }

    /// Returns the recorded answer to a request that settled a conflict, or `None` if the request is new.
    pub(super) async fn recall(
        &mut self,
        request: RequestIdentity,
    ) -> Result<Option<ConfirmedWrite>, RequestError> {
        let Some(answer) = self.region.recall(request).await? else { return Ok(None) };
        let Some(([item], record)) = answer.repetition() else { return Ok(None) };
        if let Some(tentative) = record.tentative
            && Box::pin(self.is_void(tentative, answer.dot)).await?
        {
            return Ok(None);
        }
        let table = self.table(item.table)?;
        let w = self.copies(&table);
        let permit = (w > 1).then(|| self.wait_permit()).transpose()?;
        answer.record_in(&mut self.client.session);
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
        command: WriteCommand,
        quorum: Quorum,
    ) -> Result<ConfirmedWrite, RequestError> {
        let deadline = Instant::now() + self.guarantees.timeout;
        let item = command.only_item().map(|it| it.item.clone());
        let w = self.read_before_write(command.items.iter(), item, quorum, deadline).await?;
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
        let dot = written.answer.dot;
        let timeout = deadline - Instant::now();
        match Box::pin(self.region.wait_for_holders(dot, needed, timeout)).await {
            Ok(holders) => Ok(ConfirmedWrite { holders: Some(holders), ..written }),
            Err(shortfall) => {
                Err(RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent })
            }
        }
    }

    /// Reads what `items` must follow: the changes to `item`, or to everything. Returns the write's W.
    pub(super) async fn read_before_write(
        &mut self,
        mut items: impl Iterator<Item = &ItemCommand>,
        item: Option<ItemKey>,
        quorum: Quorum,
        deadline: Instant,
    ) -> Result<usize, RequestError> {
        let quorum = quorum.among(self.members());
        let w = self.guarantees.w.unwrap_or(quorum.w);
        self.note_quorum(Quorum { w, ..quorum });
        // Increments commute, so they need no order.
        let commutes = |it: &ItemCommand| {
            it.condition.is_none() && matches!(it.operation, Operation::Increment(_))
        };
        if !items.all(commutes) && quorum.is_ordered && (Quorum { w, ..quorum }).overlaps() {
            self.read_quorum(item, quorum.read_before_write(w), deadline).await?;
        }
        Ok(w)
    }

    /// Writes in this region and waits until `w` regions hold it.
    async fn write_here(
        &mut self,
        command: WriteCommand,
        w: usize,
        timeout: Duration,
    ) -> Result<ConfirmedWrite, RequestError> {
        let permit = (w > 1).then(|| self.wait_permit()).transpose()?;
        let is_idempotent = command.request.is_some();
        let answer = self.submit(command).await?;
        self.replicate((answer, is_idempotent), w, timeout, permit).await
    }

    pub(super) async fn replicate(
        &self,
        (answer, is_idempotent): (WriteAnswer, bool),
        w: usize,
        timeout: Duration,
        permit: Option<WaitPermit>,
    ) -> Result<ConfirmedWrite, RequestError> {
        let Some(permit) = permit else { return Ok(self.confirmed_here(answer)) };
        match Box::pin(self.region.wait_for_copies(answer.dot, w, timeout, permit)).await {
            Ok(holders) => Ok(ConfirmedWrite { answer, holders: Some(holders) }),
            Err(shortfall) => {
                Err(RequestError::ConcernUnmet { shortfall, is_leaderless: false, is_idempotent })
            }
        }
    }

    /// Confirms a write that needs no other region.
    fn confirmed_here(&self, answer: WriteAnswer) -> ConfirmedWrite {
        let holders = answer.repetition().map(|_| self.region.holders(&answer.dot));
        ConfirmedWrite { answer, holders }
    }

    /// Submits `command` to this region's leader at once, so that the future does not carry it. The future
    /// updates the session.
    pub(super) fn submit(
        &mut self,
        command: WriteCommand,
    ) -> impl Future<Output = Result<WriteAnswer, RequestError>> {
        let items: PerItem<_> = command.items.iter().map(|it| it.item.clone()).collect();
        let submitted = self.region.submit(command);
        async move {
            match submitted.await {
                Ok(answer) => {
                    answer.record_in(&mut self.client.session);
                    Ok(answer)
                }
                Err(SubmitError::Refused(refusal)) => {
                    if let WriteRefusal::UpgradeNeeded { protocol_min } = refusal.cause() {
                        let regions = self.region.0.tables.catalog_order.lacking(*protocol_min);
                        return Err(TableError::UpgradeNeeded { regions }.into());
                    }
                    // A refusal reveals the items' states, so it counts as a read.
                    let view = self.region.view();
                    for item in &items {
                        if let Some(state) = view.get(item)? {
                            self.client.session.record_read(state.context());
                        }
                    }
                    Err(refused(refusal))
                }
                Err(error) => Err(error.into()),
            }
        }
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

pub(super) fn item_command(table: TableId, write: &ItemWrite) -> ItemCommand {
    let ItemWrite { key, operation, condition, ttl, .. } = write;
    let item = ItemKey { table, key: key.clone() };
    ItemCommand { item, operation: operation.clone(), condition: condition.clone(), ttl: *ttl }
}

/// Converts a refusal, with the place of its entry.
fn refused(refusal: WriteRefusal) -> RequestError {
    match refusal {
        WriteRefusal::AtEntry { index, refusal } => refused(*refusal).at_entry(index),
        refusal => SubmitError::Refused(refusal).into(),
    }
}

/// Returns the changes that any of the conditions names.
pub(super) fn named_by<'c>(
    conditions: impl Iterator<Item = Option<&'c Condition>>,
) -> Option<VersionVector> {
    conditions.flatten().filter_map(Condition::named).reduce(|mut all, version| {
        all.join(&version);
        all
    })
}

/// Marks an unmet write concern as leaderless: a quorum read may or may not return the write.
fn leaderless(mut error: RequestError) -> RequestError {
    if let RequestError::ConcernUnmet { is_leaderless, .. } = &mut error {
        *is_leaderless = true;
    }
    error
}

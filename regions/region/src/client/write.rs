//! A write turns a client's operations into one change: a `PUT` has one operation, and a transaction has several.
//!
//! It makes its [plan](super::plan), and sends one [`WriteCommand`] through the
//! [pipeline](super::pipeline). Only a [global claim](super::claim) takes another way.

use tombolo_actors::host::reads::read_head;
use tombolo_actors::{RequestError, SubmitError, TableError, WriteAnswer};
use tombolo_causality::RegionId;
use tombolo_replication::leader::{ItemCommand, PerItem, WriteCommand, WriteRefusal};
use tombolo_replication::request::{ItemWrite, WriteOptions, Written};
use tombolo_replication::{Change, ItemKey, TableId};

use super::call::{ClientCall, ConfirmedWrite, Routing, Served};
use super::change_memory::Building;
use super::data_types::TypeSteps;
use super::folds::resolve_written;
use super::home::HomeTable;
use super::pipeline::{Confirmation, WriteMessage, WriteRoute};
use super::plan::WritePlan;

/// The message of one change.
struct ChangeMessage<'s, 'a> {
    plan: WritePlan,
    steps: &'s mut TypeSteps<'a>,
    /// The regions that have confirmed the change.
    holders: Option<Vec<RegionId>>,
}

impl WriteMessage for ChangeMessage<'_, '_> {
    type Answer = WriteAnswer;

    fn tables(&self) -> PerItem<TableId> {
        self.plan.tables.clone()
    }

    fn items(&self) -> impl Iterator<Item = &ItemCommand> {
        self.plan.command.items.iter()
    }

    fn building(&self) -> Building {
        Building::AtOnce(self.plan.command.returns)
    }

    fn change_bytes(&self) -> Option<usize> {
        self.plan.change_bytes
    }

    fn only_item(&self) -> Option<&ItemKey> {
        self.plan.command.only_item().map(|only| &only.item)
    }

    async fn submit(
        &mut self,
        call: &mut ClientCall<'_>,
        home_tables: &[HomeTable],
    ) -> Result<WriteAnswer, RequestError> {
        if call.is_user() {
            self.plan.command.user =
                Some(Box::pin(call.terms_of_items(&self.plan.command.items)).await?.into());
        }
        // The tables of one change share their reign.
        let command = call.for_leader(&mut self.plan.command, home_tables.first());
        #[cfg(feature = "planted-bugs")]
        let command =
            tombolo_actors::planted::alter_conditions(command, &call.region.data().view());
        self.steps.submit(call, command, self.plan.needs).await
    }

    async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        route: WriteRoute<'_>,
        answer: &WriteAnswer,
    ) -> Result<Confirmation, RequestError> {
        self.holders = call.confirm_write(route, answer, self.plan.command.request).await?;
        Ok(Confirmation::Stands)
    }
}

impl<'a> ClientCall<'a> {
    /// Orders `writes` after the session and the versions that they name, and executes them as one change.
    pub(super) async fn write_items(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Served<Written>, RequestError> {
        let count = writes.len();
        if count == 0 || count > Change::ITEMS_MAX {
            return Err(refused(WriteRefusal::ItemCount { count }));
        }
        let mut steps = TypeSteps::default();
        let confirmed = loop {
            let plan = match self.plan_write_at_once(writes, options) {
                Some(plan) => plan,
                None => match Box::pin(self.plan_write_in_order(writes, options)).await? {
                    Served::Here(plan) => plan,
                    Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
                },
            };
            match self.send_change(ChangeMessage { plan, steps: &mut steps, holders: None }).await {
                Ok(Routing::Here(confirmed)) => break confirmed,
                Ok(Routing::Elsewhere(reply)) => return Ok(Served::Elsewhere(reply)),
                Ok(Routing::Rerouted) => {}
                Err(error) => Box::pin(steps.recover(self, error, writes, options)).await?,
            }
        };
        let mut written = self.written(confirmed, options.returns).await?;
        if written.items.iter().any(|written| written.item.value.is_some()) {
            steps.finish(self.region, self.context, written.items.iter_mut()).await;
            resolve_written(self.region, self.context, written.items.iter_mut()).await;
        }
        Ok(Served::Here(written))
    }

    /// Sends `change` by the strategy of its plan.
    async fn send_change(
        &mut self,
        mut change: ChangeMessage<'_, 'a>,
    ) -> Result<Routing<ConfirmedWrite>, RequestError> {
        TypeSteps::prepare(self, &mut change.plan).await?;
        let strategy = change.plan.strategy;
        if self.guarantees.is_global && strategy.home().is_none() {
            self.check_level(strategy)?;
            Box::pin(self.reserve_change(&change)).await?;
            return Box::pin(self.claim(change.plan.command)).await;
        }
        let routing = self.send(strategy, &mut change).await?;
        Ok(routing.map(|answer| ConfirmedWrite { answer, holders: change.holders }))
    }

    /// Returns `command` as the leader gets it. A home adds its commit point, and copies the items because it may
    /// submit them again. Any other region moves them out of `command`.
    pub(super) fn for_leader(
        &self,
        command: &mut WriteCommand,
        home_table: Option<&HomeTable>,
    ) -> WriteCommand {
        self.drop_lost_versions(command);
        let Some(table) = home_table else {
            let items = core::mem::take(&mut command.items);
            return WriteCommand { items, user: command.user.clone(), ..*command };
        };
        WriteCommand {
            commit_point: Some(self.region.peers().commit_point(table)),
            ..command.clone()
        }
    }

    /// Submits `command` to this region's leader at once, so that the future does not carry it. The future
    /// updates the session.
    pub(super) fn submit(
        &mut self,
        command: WriteCommand,
    ) -> impl Future<Output = Result<WriteAnswer, RequestError>> {
        let items: PerItem<_> = command.items.iter().map(|entry| entry.item.clone()).collect();
        let submitted = self.region.data().submit_with(command, self.context.memory.reserved());
        async move {
            match submitted.await {
                Ok(answer) => {
                    answer.record_in(&mut self.context.session);
                    Ok(answer)
                }
                Err(error) => Err(Box::pin(self.refusal(error, &items)).await),
            }
        }
    }

    /// Converts the leader's `error` for a write of `items`.
    async fn refusal(&mut self, error: SubmitError, items: &[ItemKey]) -> RequestError {
        let SubmitError::Refused(refusal) = error else { return error.into() };
        if let WriteRefusal::UpgradeNeeded { protocol_min } = refusal.cause() {
            let regions = self.region.cluster().catalog_order().lacking(*protocol_min);
            return TableError::UpgradeNeeded { regions }.into();
        }
        // A refusal reveals the items' states, so it counts as a read.
        let view = self.region.data().view();
        for item in items {
            match read_head(&view, item).await {
                Ok(Some(head)) => self.context.session.record_read(&head.context),
                Ok(None) => {}
                Err(error) => return error.into(),
            }
        }
        refused(refusal)
    }
}

/// Returns a command with `options` and no items yet.
pub(super) fn empty_command(options: &WriteOptions) -> WriteCommand {
    let WriteOptions { identity, returns, span, .. } = *options;
    WriteCommand { request: identity, returns, span, ..WriteCommand::default() }
}

pub(super) fn item_command(table: TableId, write: &ItemWrite) -> ItemCommand {
    let ItemWrite { key, operation, condition, ttl, .. } = write;
    let item = ItemKey { table, key: key.clone() };
    ItemCommand { item, operation: operation.clone(), condition: condition.clone(), ttl: *ttl }
}

/// Converts a refusal, with the place of its entry.
pub(super) fn refused(refusal: WriteRefusal) -> RequestError {
    match refusal {
        WriteRefusal::AtEntry { index, refusal } => refused(*refusal).at_entry(index),
        refusal => SubmitError::Refused(refusal).into(),
    }
}

//! The entries of one route go to the leader in one message, and then wait for other regions together.
//!
//! Once the leader has taken them, every failure belongs to single entries, and states their outcome.

use core::iter::zip;
use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_replication::leader::{ItemCommand, PerItem, WriteCommand, WriteRefusal};
use tombolo_replication::request::{EntryResult, Failure, ItemWrite, RequestOutcome, WriteOptions};
use tombolo_replication::{TableDefinition, TableId};

use super::{PartRoute, in_order};
use crate::client::call::{ClientCall, Routing};
use crate::client::find_table;
use crate::client::home::{HomeTable, HomeTables, MOVING, survives_failover};
use crate::client::pipeline::{Confirmation, WriteMessage, WriteRoute};
use crate::client::write::{empty_command, item_command};
use crate::error::RequestError;
use crate::leader::AnsweredSubBatch;

/// The message of entries that succeed or fail alone.
pub(in crate::client) struct PartMessage {
    pub(in crate::client) tables: Vec<TableEntries>,
    pub(in crate::client) deadline: Instant,
}

/// The entries of one table.
pub(in crate::client) struct TableEntries {
    table: Arc<TableDefinition>,
    pub(in crate::client) command: WriteCommand,
    /// The places of the entries in the part.
    indices: Vec<usize>,
    /// The failure of each sub-batch that lacks its guarantees, by the sub-batch's place in the answer.
    unconfirmed: BTreeMap<usize, Failure>,
}

impl ClientCall<'_> {
    /// Writes entries whose tables shared a route when the batch was split.
    pub(in crate::client) async fn write_entries(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Result<Routing<Vec<EntryResult>>, RequestError> {
        if options.identity.is_some() {
            self.require_records().await?;
        }
        let mut results = Vec::new();
        let tables = self.by_table(writes, options, &mut results);
        let mut strategies = tables.iter().map(|entries| entries.table.shape.strategy);
        let Some(strategy) = strategies.next() else { return Ok(Routing::Here(in_order(results))) };
        let members = self.members();
        let route = PartRoute::new(strategy, members);
        if strategies.any(|other| PartRoute::new(other, members) != route) {
            return Ok(Routing::Rerouted);
        }
        let mut part = PartMessage { tables, deadline };
        let routing = match self.send(strategy, &mut part).await {
            // The next attempt refuses only the entries of the dropped table.
            Err(error) if matches!(error.refusal(), Some(WriteRefusal::NoSuchTable)) => {
                Routing::Rerouted
            }
            sent => sent?,
        };
        Ok(routing.map(|answer| {
            for (entries, sub_batches) in zip(&part.tables, answer) {
                results.extend(zip(
                    entries.indices.iter().copied(),
                    entries.results(self, sub_batches),
                ));
            }
            in_order(results)
        }))
    }

    /// Looks up the tables. Adds the entries without one to `results`.
    fn by_table(
        &self,
        writes: &[ItemWrite],
        options: &WriteOptions,
        results: &mut Vec<(usize, EntryResult)>,
    ) -> Vec<TableEntries> {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        for (index, write) in writes.iter().enumerate() {
            by_name.entry(write.table.as_str()).or_default().push(index);
        }
        let view = self.region.view();
        let mut tables = Vec::with_capacity(by_name.len());
        for (name, indices) in by_name {
            match find_table(&view, name) {
                Ok(table) => {
                    let own = indices.iter().map(|index| &writes[*index]);
                    let keys = own.clone().map(|write| &write.key);
                    let command = WriteCommand {
                        items: own.map(|write| item_command(table.id, write)).collect(),
                        request: options.identity.map(|identity| identity.of_table(name, keys)),
                        ..empty_command(options)
                    };
                    tables.push(TableEntries::new(Arc::clone(table), command, indices));
                }
                Err(error) => {
                    results.extend(indices.iter().map(|index| (*index, Err(error.failure()))));
                }
            }
        }
        tables
    }
}

impl WriteMessage for PartMessage {
    /// The sub-batches of each table.
    type Answer = Vec<Vec<AnsweredSubBatch>>;

    fn tables(&self) -> PerItem<TableId> {
        self.tables.iter().map(|entries| entries.table.id).collect()
    }

    fn items(&self) -> impl Iterator<Item = &ItemCommand> {
        self.tables.iter().flat_map(|entries| &entries.command.items)
    }

    fn deadline(&self) -> Option<Instant> {
        Some(self.deadline)
    }

    async fn submit(
        &mut self,
        call: &mut ClientCall<'_>,
        home_tables: &[HomeTable],
    ) -> Result<Self::Answer, RequestError> {
        let mut commands = Vec::with_capacity(self.tables.len());
        for (nth, entries) in self.tables.iter_mut().enumerate() {
            commands.push(call.for_leader(&mut entries.command, home_tables.get(nth)));
        }
        Ok(call.region.submit_batch(commands, self.deadline).await?)
    }

    async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        route: WriteRoute<'_>,
        answer: &Self::Answer,
    ) -> Result<Confirmation, RequestError> {
        let is_read =
            |sub_batch: &AnsweredSubBatch| matches!(sub_batch, AnsweredSubBatch::Unwritten(_));
        let mut read_tables = HomeTables::new();
        for (nth, table) in route.home_tables.iter().enumerate() {
            // A takeover may have changed the table since it was looked up.
            self.tables[nth].table = Arc::clone(table);
            if answer[nth].iter().any(is_read) {
                read_tables.push(Arc::clone(table));
            }
        }
        let read_route = WriteRoute { home_tables: &read_tables, ..route };
        let read_failure = match call.confirm_read(read_route, None).await {
            Ok(Confirmation::Stands) => None,
            Ok(Confirmation::ReignEnded) if answer.iter().flatten().all(is_read) => {
                return Ok(Confirmation::ReignEnded);
            }
            Ok(Confirmation::ReignEnded) => {
                Some(call.unavailable(call.region.name(), MOVING.to_owned()).failure())
            }
            Err(error) => Some(error.failure()),
        };
        for (entries, sub_batches) in zip(&mut self.tables, answer) {
            // The tables of a part need not share a reign or a preset.
            let route = WriteRoute::of(&entries.table, route.deadline);
            for (place, sub_batch) in sub_batches.iter().enumerate() {
                let failure = match sub_batch {
                    AnsweredSubBatch::Written(write) => {
                        let held = call.confirm_write(route, write, entries.command.request).await;
                        held.err().map(|error| error.failure())
                    }
                    AnsweredSubBatch::Unwritten(_) => read_failure.clone(),
                    AnsweredSubBatch::Undecided(_) => None,
                };
                if let Some(failure) = failure {
                    entries.unconfirmed.insert(place, failure);
                }
            }
        }
        Ok(Confirmation::Stands)
    }
}

impl TableEntries {
    pub(in crate::client) fn new(
        table: Arc<TableDefinition>,
        command: WriteCommand,
        indices: Vec<usize>,
    ) -> Self {
        Self { table, command, indices, unconfirmed: BTreeMap::new() }
    }

    /// Adds `sub_batches` to the session, and returns the result of each entry.
    pub(in crate::client) fn results(
        &self,
        call: &mut ClientCall<'_>,
        sub_batches: Vec<AnsweredSubBatch>,
    ) -> Vec<EntryResult> {
        let mut results = Vec::with_capacity(self.indices.len());
        for (place, sub_batch) in sub_batches.into_iter().enumerate() {
            let items = match sub_batch {
                AnsweredSubBatch::Written(write) => {
                    call.context.session.record_write(write.dot);
                    call.context.times = write.times.or(call.context.times);
                    write.items
                }
                AnsweredSubBatch::Unwritten(items) => items,
                AnsweredSubBatch::Undecided(error) => {
                    results.resize(self.indices.len(), Err(error.failure()));
                    continue;
                }
            };
            items.record_in(&mut call.context.session);
            let refusals = items.refusals().into_iter();
            let response = match self.unconfirmed.get(&place) {
                Some(failure) => Err(failure.clone()),
                None => call.respond(items, self.command.returns).map_err(|error| applied(&error)),
            };
            match response {
                Ok(items) => {
                    results.extend(
                        zip(refusals, items).map(|(refusal, item)| refusal.map_or(Ok(item), Err)),
                    );
                }
                Err(failure) => {
                    results
                        .extend(refusals.map(|refusal| Err(self.failure(call, refusal, &failure))));
                }
            }
        }
        results
    }

    /// Returns the failure of an entry whose whole sub-batch has failed. The leader may have given it a `refusal` before.
    fn failure(
        &self,
        call: &ClientCall<'_>,
        refusal: Option<Failure>,
        of_sub_batch: &Failure,
    ) -> Failure {
        match refusal {
            // The refusal may rest on a write that a failover voids.
            Some(_) if survives_failover(&self.table) => {
                let home = call.region.name();
                RequestError::HomeUnavailable { home, cause: of_sub_batch.detail.clone() }.failure()
            }
            Some(refusal) => refusal,
            None => of_sub_batch.clone(),
        }
    }
}

/// Describes an error that came after the write.
fn applied(error: &RequestError) -> Failure {
    Failure { outcome: RequestOutcome::AppliedLocally, ..error.failure() }
}

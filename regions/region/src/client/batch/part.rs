//! The entries of one route go to the leader slice by slice, and then wait for other regions together.
//!
//! Once the leader has decided a slice, every failure belongs to single entries, and states their outcome.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_actors::{
    AnsweredSlice, AnsweredSubBatch, RETRY, RequestError, SliceOutcome, SubmitError,
};
use tombolo_replication::TableId;
use tombolo_replication::leader::{
    ItemCommand, PerItem, SlicedBatch, Slicing, WriteCommand, WriteRefusal,
};
use tombolo_replication::request::{EntryResult, ItemWrite, WriteOptions};

use super::{PartRoute, TableEntries, in_order};
use crate::client::call::{ClientCall, Routing};
use crate::client::find_table;
use crate::client::home::{HomeTable, HomeTables, MOVING};
use crate::client::pipeline::{Confirmation, WriteMessage, WriteRoute};
use crate::client::write::{empty_command, item_command};

/// The message of entries that succeed or fail alone.
pub(in crate::client) struct PartMessage {
    pub(in crate::client) tables: Vec<TableEntries>,
    pub(in crate::client) slicing: Slicing,
    /// The deadline of the waits for other regions. It is extended by the time spent in the leader.
    pub(in crate::client) deadline: Instant,
}

impl ClientCall<'_> {
    /// Writes entries whose tables shared a route when the batch was split.
    pub(in crate::client) async fn write_entries(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
        slicing: Slicing,
        deadline: Instant,
    ) -> Result<Routing<Vec<EntryResult>>, RequestError> {
        let mut results = Vec::new();
        let tables = self.by_table(writes, options, &mut results);
        let mut strategies = tables.iter().map(|entries| entries.table.shape.strategy);
        let Some(strategy) = strategies.next() else { return Ok(Routing::Here(in_order(results))) };
        let members = self.members();
        let route = PartRoute::new(strategy, members);
        if strategies.any(|other| PartRoute::new(other, members) != route) {
            return Ok(Routing::Rerouted);
        }
        let mut part = PartMessage { tables, slicing, deadline };
        let routing = match self.send(strategy, &mut part).await {
            // The next attempt refuses only the entries of the dropped table.
            Err(error) if matches!(error.refusal(), Some(WriteRefusal::NoSuchTable)) => {
                Routing::Rerouted
            }
            sent => sent?,
        };
        Ok(routing.map(|()| {
            results.extend(part.tables.into_iter().flat_map(TableEntries::into_results));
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
        let view = self.region.data().view();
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
    /// The results stay in [`Self::tables`].
    type Answer = ();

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
        self.submit_slices(call, home_tables, &mut |_| {}).await
    }

    async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        route: WriteRoute<'_>,
        (): &Self::Answer,
    ) -> Result<Confirmation, RequestError> {
        let deadline = self.deadline;
        let mut read_tables = HomeTables::new();
        for (entries, table) in self.tables.iter_mut().zip(route.home_tables) {
            // A takeover may have changed the table since it was looked up.
            entries.table = Arc::clone(table);
            if entries.has_reads() {
                read_tables.push(Arc::clone(table));
            }
        }
        let read_route = WriteRoute { home_tables: &read_tables, deadline, ..route };
        let read_failure = match call.confirm_read(read_route, None).await {
            Ok(Confirmation::Stands) => None,
            Ok(Confirmation::ReignEnded)
                if !self.tables.iter().any(TableEntries::may_have_written) =>
            {
                return Ok(Confirmation::ReignEnded);
            }
            Ok(Confirmation::ReignEnded) => {
                Some(call.unavailable(call.region.name(), MOVING.to_owned()).failure())
            }
            Err(error) => Some(error.failure()),
        };
        for entries in &mut self.tables {
            entries.confirm(call, read_failure.as_ref(), deadline).await;
        }
        Ok(Confirmation::Stands)
    }
}

impl PartMessage {
    /// Submits slices until each entry has a result. It fails only in the first. `inspect` sees each sub-batch
    /// before its states are dropped.
    pub(in crate::client) async fn submit_slices(
        &mut self,
        call: &mut ClientCall<'_>,
        home_tables: &[HomeTable],
        inspect: &mut dyn FnMut(&AnsweredSubBatch),
    ) -> Result<(), RequestError> {
        let mut siblings = None;
        if self.slicing == Slicing::ByWork && self.tables.iter().any(TableEntries::keeps_siblings) {
            let began = Instant::now();
            siblings = Box::pin(call.reserve_siblings(&self.tables)).await?;
            self.deadline += began.elapsed();
        }
        let mut commands = Vec::with_capacity(self.tables.len());
        for (place, entries) in self.tables.iter_mut().enumerate() {
            if call.is_user() {
                let terms = Box::pin(call.terms_of_items(&entries.command.items)).await?;
                entries.command.user = Some(terms.into());
            }
            commands.push(call.for_leader(&mut entries.command, home_tables.get(place)));
        }
        let mut rest = SlicedBatch::new(commands, self.slicing);
        let mut has_begun = false;
        let mut is_repeating = false;
        while !rest.is_done() {
            if let Some(covered) = siblings.as_ref().and_then(|siblings| siblings.entries) {
                let left = covered.saturating_sub(self.answered_in_order());
                // A retry first reads all records of its earlier attempt.
                if left == 0 && !is_repeating {
                    self.fail_rest(call, &SubmitError::Overloaded);
                    break;
                }
                rest.keep_first(left);
            }
            for (entries, table) in rest.tables.iter_mut().zip(home_tables) {
                entries.set_commit_point(call.region.peers().commit_point(table));
            }
            let submitted = Instant::now();
            let mut cache_reservations = Vec::new();
            if call.region.redis_cache().has_caches() && rest.is_sliced() {
                rest.keep_first(call.region.redis_cache().step(rest.next_entries()));
                cache_reservations =
                    Box::pin(call.region.redis_cache().reserve_all(rest.next_entries())).await;
            }
            let memory = call.context.memory.reserved();
            let AnsweredSlice { batch, outcome } =
                match call.region.data().submit_slice(rest, memory).await {
                    Ok(answered) => answered,
                    Err(error) if !has_begun => return Err(error.into()),
                    Err(error) => {
                        self.fail_rest(call, &error);
                        break;
                    }
                };
            rest = batch;
            for cache_reservation in cache_reservations {
                Box::pin(cache_reservation.settle()).await;
            }
            match outcome {
                SliceOutcome::Decided(sub_batches) => {
                    has_begun = true;
                    is_repeating = sub_batches
                        .iter()
                        .any(|(_, answer)| matches!(answer, AnsweredSubBatch::Repeated { .. }));
                    self.deadline += submitted.elapsed();
                    for (place, sub_batch) in sub_batches {
                        inspect(&sub_batch);
                        self.tables[place].add(call, sub_batch);
                    }
                }
                SliceOutcome::Refused(_, error) if !has_begun => return Err(error.into()),
                SliceOutcome::Refused(_, SubmitError::TooManyUnconfirmed)
                    if Instant::now() < self.deadline =>
                {
                    sleep(RETRY).await;
                }
                SliceOutcome::Refused(place, error) => {
                    rest.tables[place].abandon();
                    self.tables[place].fail_rest(call, &error);
                }
            }
        }
        if let Some(siblings) = siblings {
            call.context.memory.hold_result(siblings.reservation);
        }
        Ok(())
    }

    /// Counts the leading entries that have a result. A later table may fail or repeat before its turn.
    fn answered_in_order(&self) -> usize {
        let finished = self.tables.iter().take_while(|entries| entries.is_answered()).count();
        self.tables.iter().take(finished + 1).map(TableEntries::answered).sum()
    }

    fn fail_rest(&mut self, call: &ClientCall<'_>, error: &SubmitError) {
        self.tables.iter_mut().for_each(|entries| entries.fail_rest(call, error));
    }
}

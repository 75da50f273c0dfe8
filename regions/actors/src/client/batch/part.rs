//! The entries of one route go to the leader in one message, and then wait for other regions together.
//!
//! Once the leader has taken them, every failure belongs to single entries, and states their outcome.

use core::iter::zip;
use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_replication::leader::{WriteCommand, WriteRefusal};
use tombolo_replication::request::{
    EntryResult, Failure, ItemWrite, RequestOutcome, Returns, WriteOptions,
};
use tombolo_replication::{Strategy, TableDefinition};

use super::{Route, in_order};
use crate::client::call::{Call, Served};
use crate::client::claim::ONLY_SINGLE;
use crate::client::find_table;
use crate::client::home::{MOVING, survives_failover};
use crate::client::response::respond;
use crate::client::write::{item_command, named_by};
use crate::error::{RequestError, SubmitError};
use crate::leader::{AnsweredItems, AnsweredSubBatch, WriteAnswer};

/// The entries of a part, by table.
#[derive(Default)]
struct Entries {
    tables: Vec<Arc<TableDefinition>>,
    /// The entries of each table.
    commands: Vec<WriteCommand>,
    /// The places of those entries in the part.
    indices: Vec<Vec<usize>>,
    results: Vec<(usize, EntryResult)>,
}

impl Call<'_> {
    /// Writes entries whose tables share a route. Returns `None`, with nothing done, if they no longer do.
    pub(in crate::client) async fn write_entries(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Result<Served<Option<Vec<EntryResult>>>, RequestError> {
        if options.identity.is_some() {
            self.require_records().await?;
        }
        let mut entries = self.by_table(writes, options);
        let members = self.members();
        let mut routes = entries.tables.iter().map(|it| Route::new(it.shape.strategy, members));
        let Some(route) = routes.next() else {
            return Ok(Served::Here(Some(in_order(entries.results))));
        };
        if routes.any(|other| other != route) {
            return Ok(Served::Here(None));
        }
        self.check_level(entries.tables[0].shape.strategy)?;
        match self.write_on(route, &mut entries, deadline).await {
            Err(RequestError::Submit(
                SubmitError::NotHome(_) | SubmitError::Refused(WriteRefusal::NoSuchTable),
            )) => Ok(Served::Here(None)),
            Err(error) => Err(error),
            Ok(Served::Elsewhere(reply)) => Ok(Served::Elsewhere(reply)),
            Ok(Served::Here(is_done)) => {
                Ok(Served::Here(is_done.then(|| in_order(entries.results))))
            }
        }
    }

    /// Looks up the tables. An entry without one has its result already.
    fn by_table(&self, writes: &[ItemWrite], options: &WriteOptions) -> Entries {
        let mut named = BTreeMap::<_, Vec<_>>::new();
        for (index, write) in writes.iter().enumerate() {
            named.entry(write.table.as_str()).or_default().push(index);
        }
        let view = self.region.view();
        let mut entries = Entries::default();
        for (name, indices) in named {
            match find_table(&view, name) {
                Ok(table) => {
                    let own = indices.iter().map(|index| &writes[*index]);
                    let keys = own.clone().map(|write| &write.key);
                    entries.commands.push(WriteCommand {
                        items: own.map(|write| item_command(table.id, write)).collect(),
                        request: options.identity.map(|it| it.of_table(name, keys)),
                        returns: options.returns,
                        span: options.span,
                        ..WriteCommand::default()
                    });
                    entries.tables.push(Arc::clone(table));
                    entries.indices.push(indices);
                }
                Err(error) => {
                    let failed = indices.into_iter().map(|index| (index, Err(error.failure())));
                    entries.results.extend(failed);
                }
            }
        }
        entries
    }

    /// Adds the results to `entries`. Returns false, with nothing done, if a table has left `route`.
    async fn write_on(
        &mut self,
        route: Route,
        entries: &mut Entries,
        deadline: Instant,
    ) -> Result<Served<bool>, RequestError> {
        let items = entries.commands.iter().flat_map(|command| &command.items);
        match route {
            Route::Home(_) => {
                let version = named_by(items.map(|item| item.condition.as_ref()));
                let demand = self.demand_of_write(None, version.as_ref());
                let ids: Vec<_> = entries.tables.iter().map(|table| table.id).collect();
                match self.reach_home(&ids, demand, deadline).await? {
                    Served::Here(Some(tables)) => entries.tables = tables.into_vec(),
                    Served::Here(None) => return Ok(Served::Here(false)),
                    Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
                }
            }
            Route::Here(_) if self.guarantees.is_global => {
                return Err(RequestError::Unsupported(ONLY_SINGLE));
            }
            Route::Here(Strategy::Quorum(quorum)) => {
                self.read_before_write(items, None, quorum, deadline).await?;
            }
            Route::Here(_) | Route::Singly | Route::Texts => {}
        }
        let waits = route != Route::Here(Strategy::MultiLeader) || self.guarantees.w > Some(1);
        let _permit = waits.then(|| self.wait_permit()).transpose()?;
        let runs = loop {
            for (table, command) in zip(&entries.tables, &mut entries.commands) {
                command.commit_point =
                    table.shape.strategy.home().map(|_| self.region.commit_point(table));
            }
            let commands = entries.commands.iter_mut().map(|command| {
                // Only a command with a commit point may have to be submitted again.
                if command.commit_point.is_some() {
                    return command.clone();
                }
                WriteCommand { items: core::mem::take(&mut command.items), ..command.clone() }
            });
            match self.region.submit_batch(commands.collect(), deadline).await {
                Err(SubmitError::TooManyUnconfirmed) => self.wait_for_room(deadline).await?,
                submitted => break submitted?,
            }
        };
        Ok(Served::Here(self.confirm_runs(entries, runs, deadline).await))
    }

    /// Waits until the runs of each table have their guarantees, and adds their results to `entries`. Returns
    /// false instead if they wrote nothing, and the reign has ended.
    async fn confirm_runs(
        &mut self,
        entries: &mut Entries,
        runs: Vec<Vec<AnsweredSubBatch>>,
        deadline: Instant,
    ) -> bool {
        // A run without a change is a read, and must be as strong as a write would have been.
        let is_read = |run: &AnsweredSubBatch| matches!(run, AnsweredSubBatch::Unwritten(_));
        let read = zip(&entries.tables, &runs).filter(|(_, runs)| runs.iter().any(is_read));
        let read: Vec<_> = read.map(|(table, _)| Arc::clone(table)).collect();
        let unread = match self.confirm_reading(&read, None, deadline).await {
            Ok(true) => None,
            Ok(false) if runs.iter().flatten().all(is_read) => return false,
            Ok(false) => Some(self.unavailable(self.region.name(), MOVING.to_owned()).failure()),
            Err(error) => Some(error.failure()),
        };
        for (nth, runs) in runs.into_iter().enumerate() {
            let table = &entries.tables[nth];
            let command = &entries.commands[nth];
            let mut results = Vec::with_capacity(entries.indices[nth].len());
            for run in runs {
                let (items, failure) = match run {
                    AnsweredSubBatch::Written(answer) => {
                        answer.record_in(&mut self.client.session);
                        self.client.times = answer.times.or(self.client.times);
                        let is_idempotent = command.request.is_some();
                        let held = self.confirm_run(table, &answer, is_idempotent, deadline).await;
                        (answer.items, held.err().map(|error| error.failure()))
                    }
                    AnsweredSubBatch::Unwritten(items) => {
                        items.record_in(&mut self.client.session);
                        (items, unread.clone())
                    }
                    AnsweredSubBatch::Undecided(error) => {
                        results.resize(entries.indices[nth].len(), Err(error.failure()));
                        continue;
                    }
                };
                results.extend(self.results(table, items, failure, command.returns));
            }
            entries.results.extend(zip(entries.indices[nth].iter().copied(), results));
        }
        true
    }

    /// Waits until as many regions hold a run's change as its table and the request demand.
    pub(in crate::client) async fn confirm_run(
        &self,
        table: &Arc<TableDefinition>,
        answer: &WriteAnswer,
        is_idempotent: bool,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let is_leaderless = match table.shape.strategy {
            Strategy::LeaderFollower(_) => {
                let tables = core::slice::from_ref(table);
                return self.confirm_write(tables, answer, is_idempotent, deadline).await.map(drop);
            }
            Strategy::MultiLeader if self.copies(table) == 1 => return Ok(()),
            Strategy::MultiLeader => false,
            Strategy::Quorum(_) => true,
        };
        let timeout = deadline - Instant::now();
        let held = self.region.wait_for_holders(answer.dot, self.copies(table), timeout).await;
        held.map(drop).map_err(|shortfall| {
            self.region.metrics().concerns_unmet.inc();
            RequestError::ConcernUnmet { shortfall, is_leaderless, is_idempotent }
        })
    }

    /// Returns the result of each entry of a run. `unconfirmed` is set if the run lacks its guarantees.
    pub(in crate::client) fn results(
        &mut self,
        table: &TableDefinition,
        items: AnsweredItems,
        unconfirmed: Option<Failure>,
        returns: Returns,
    ) -> Vec<EntryResult> {
        let refusals = items.refusals();
        let failure = match unconfirmed.map_or_else(
            || respond(self.region, self.client, items, returns).map_err(|error| applied(&error)),
            Err,
        ) {
            Ok(items) => {
                return zip(refusals, items).map(|(no, item)| no.map_or(Ok(item), Err)).collect();
            }
            Err(failure) => failure,
        };
        let result = |refusal: Option<Failure>| match refusal {
            // The refusal may rest on a write that a failover voids.
            Some(_) if survives_failover(table) => {
                let home = self.region.name();
                let cause = failure.detail.clone();
                Err(RequestError::HomeUnavailable { home, cause }.failure())
            }
            Some(refusal) => Err(refusal),
            None => Err(failure.clone()),
        };
        refusals.into_iter().map(result).collect()
    }
}

/// Describes an error that came after the write.
fn applied(error: &RequestError) -> Failure {
    Failure { outcome: RequestOutcome::AppliedLocally, ..error.failure() }
}

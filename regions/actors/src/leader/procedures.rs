//! A command such as `INCR` reads an item and then writes it, and no other write may come between.
//!
//! So it runs as a *procedure*: code that reads and writes one table in one step of the leader. A procedure sees staged
//! writes, so its output is returned only once they are durable. It must bound its own time.

use core::fmt;
use std::sync::Arc;
use std::time::Instant;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::{ItemState, Operation};
use tombolo_replication::access::{Principal, Scope};
use tombolo_replication::leader::{ItemCommand, PerItem, WriteCommand, WriteRefusal};
use tombolo_replication::tentative::CommitPoint;
use tombolo_replication::{ItemKey, Key, TableDefinition};
use tombolo_storage::{KeyRange, Prefetched, View};

use super::fetching::{self, ReadsItems};
use super::{AnsweredItems, LeaderActor, WriteAnswer, send_reply};
use crate::error::{RequestError, SubmitError};
use crate::host::clock::{instant, wall_ms};
use crate::status::metrics::WriteTimes;

/// Code that runs in the leader.
pub trait Procedure: Send + 'static {
    /// The result for its client.
    type Output: Send + 'static;

    /// Returns the keys whose rows are worth reading ahead.
    fn keys(&self) -> &[Key];

    /// Learns that its turn has come, and adds the rows that it has read ahead itself. The leader may still refuse it.
    fn prepare(&mut self, prefetched: &mut Prefetched);

    /// Reads and writes its table.
    fn run(self, table: &mut LeaderTable<'_>) -> Self::Output;
}

/// A view that serves only for [`LeaderTable::may_have_changed`].
#[derive(Clone, Debug)]
pub struct ViewMark(pub(crate) Arc<View>);

/// The output of a procedure, and its last change.
pub(crate) type Finished<T> = (T, Option<WriteAnswer>);

/// The terms on which a procedure runs.
#[derive(Debug)]
pub(crate) struct ProcedureScope {
    pub(crate) table: Arc<TableDefinition>,
    pub(crate) principal: Option<Arc<Principal>>,
    pub(crate) commit_point: Option<CommitPoint>,
}

#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct RunProcedure<P: Procedure> {
    pub(crate) procedure: P,
    pub(crate) scope: ProcedureScope,
    pub(crate) clock_ms: u64,
    pub(crate) prefetched: Prefetched,
    pub(crate) enqueued: Instant,
    pub(crate) reply: oneshot::Sender<Result<Finished<P::Output>, SubmitError>>,
}

/// The latest state of a procedure's table, as far as the client's grant covers it.
pub struct LeaderTable<'a> {
    leader: &'a mut LeaderActor,
    ctx: &'a mut Context<LeaderActor>,
    scope: ProcedureScope,
    clock_ms: u64,
    prefetched: Prefetched,
    last: Option<WriteAnswer>,
}

impl<P: Procedure> Handler<RunProcedure<P>> for LeaderActor {
    type Result = ();

    fn handle(&mut self, run: RunProcedure<P>, ctx: &mut Self::Context) {
        if self.is_fetch_queue_full() {
            send_reply(run.reply, Err(SubmitError::Overloaded));
        } else if let Some(run) = self.unless_fetching(run, ctx) {
            self.run_procedure(run, ctx);
        }
    }
}

impl<P: Procedure> ReadsItems for RunProcedure<P> {
    fn items(&self) -> fetching::Items<'_> {
        Box::new(self.procedure.keys().iter().map(|key| (&self.scope.table.id, key)))
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.run_procedure(*self, ctx);
    }
}

impl LeaderActor {
    fn run_procedure<P: Procedure>(&mut self, run: RunProcedure<P>, ctx: &mut Context<Self>) {
        if run.scope.commit_point.is_none() {
            return self.decide_procedure(run, ctx);
        }
        self.decide_as_home(|leader, clock_ms| {
            leader.decide_procedure(RunProcedure { clock_ms, ..run }, ctx);
        });
    }

    fn decide_procedure<P: Procedure>(&mut self, run: RunProcedure<P>, ctx: &mut Context<Self>) {
        let RunProcedure { mut procedure, scope, clock_ms, mut prefetched, enqueued, reply } = run;
        procedure.prepare(&mut prefetched);
        let dequeued = instant();
        let mut table = LeaderTable { leader: self, ctx, scope, clock_ms, prefetched, last: None };
        if let Err(error) = table.admit(procedure.keys()) {
            return self.decline(error, reply);
        }
        let output = procedure.run(&mut table);
        let last = table.last;
        let staged = instant();
        let metrics = Arc::clone(&self.metrics);
        if self.is_failed {
            return send_reply(reply, Err(SubmitError::Unknown));
        }
        self.when_durable(move |result| {
            if result.is_ok() && last.is_some() {
                metrics.observe(&WriteTimes { enqueued, dequeued, staged, durable: instant() });
            }
            send_reply(reply, result.map(|()| (output, last)));
        });
        self.flush_if_slow(staged - dequeued, ctx);
    }
}

impl LeaderTable<'_> {
    /// Checks that this region decides for the table, and has room for writes to `keys`.
    fn admit(&mut self, keys: &[Key]) -> Result<(), SubmitError> {
        let ProcedureScope { table, commit_point, .. } = &self.scope;
        let table =
            self.leader.machine.catalog().by_id(&table.id).ok_or(WriteRefusal::NoSuchTable)?;
        if self.leader.machine.is_fenced_from(table, *commit_point) {
            return Err(SubmitError::NotHome);
        }
        let checked = keys.iter().filter(|_| commit_point.is_some());
        let checks = self.command(checked.map(|key| (key.clone(), Operation::Check)).collect());
        let (checks, states) = self.leader.admit(checks, &self.prefetched)?;
        self.leader.check_unconfirmed(&checks, &states)
    }

    fn command(&self, writes: Vec<(Key, Operation)>) -> WriteCommand {
        let table = self.scope.table.id;
        let commit_point = self.scope.commit_point;
        let clock_ms = self.clock_ms;
        let items = writes
            .into_iter()
            .map(|(key, operation)| ItemCommand::new(ItemKey { table, key }, operation));
        WriteCommand { items: items.collect(), commit_point, clock_ms, ..WriteCommand::default() }
    }

    fn authorize(&self, scope: Scope, key: &Key) -> Result<(), RequestError> {
        let Some(principal) = &self.scope.principal else { return Ok(()) };
        Ok(principal.grant.check(scope, self.scope.table.name.as_str(), key.as_str())?)
    }

    /// Returns the time up to which deadlines have passed, in ms since 1970.
    pub fn now_ms(&self) -> u64 {
        self.leader.machine.catalog().expiry_ms(self.clock_ms)
    }

    /// Returns the latest state of an item.
    pub fn get(&mut self, key: &Key) -> Result<Option<Arc<ItemState>>, RequestError> {
        self.authorize(Scope::Read, key)?;
        let item = ItemKey { table: self.scope.table.id, key: key.clone() };
        Ok(self
            .leader
            .overlay
            .latest_with(&item, &self.prefetched)
            .inspect_err(|error| self.leader.fail(error))?)
    }

    /// False if no item under `prefix` has been written since `view`.
    pub fn may_have_changed(&self, prefix: &str, view: &ViewMark) -> Result<bool, RequestError> {
        let range = KeyRange::all().with_prefix(prefix);
        Ok(self.leader.overlay.may_have_changed(&self.scope.table.id, &range, &view.0)?)
    }

    /// Writes distinct items as one change, or not at all. It does not delete expired items first.
    pub fn write(&mut self, writes: Vec<(Key, Operation)>) -> Result<(), RequestError> {
        if writes.is_empty() {
            return Ok(());
        }
        writes.iter().try_for_each(|(key, _)| self.authorize(Scope::Write, key))?;
        let (command, states) = self.leader.admit(self.command(writes), &self.prefetched)?;
        self.leader.check_unconfirmed(&command, &states).or(Err(SubmitError::Overloaded))?;
        let states: PerItem<_> = states.iter().map(Option::as_deref).collect();
        let decided = self.leader.machine.decide(wall_ms(), command, &states);
        let decided = decided.map_err(|refusal| SubmitError::Refused(refusal.cause().clone()))?;
        let dot = decided.change.dot;
        self.leader.stage_ahead(decided, self.ctx);
        self.last =
            Some(WriteAnswer { dot, items: AnsweredItems::Decided(PerItem::new()), times: None });
        Ok(())
    }
}

impl fmt::Debug for LeaderTable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaderTable").field("scope", &self.scope).finish_non_exhaustive()
    }
}

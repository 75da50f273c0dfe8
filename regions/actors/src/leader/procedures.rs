//! A command such as `INCR` reads an item and then writes it, and no other write may come between.
//!
//! So it runs as a *procedure*: code that reads and writes one table in one step of the leader. A procedure sees staged
//! writes, so its output is returned only once they are durable. It must bound its own time.

use core::fmt;
use core::iter::zip;
use std::sync::Arc;
use std::time::Instant;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::{ItemState, Operation, Work};
use tombolo_replication::access::{Principal, Scope};
use tombolo_replication::idempotency::{IdempotentRequest, RecordedReplies};
use tombolo_replication::leader::{
    ItemCommand, PerItem, Preparer, UserTerms, WriteCommand, WriteRefusal,
};
use tombolo_replication::scheduler::{Sender, Ticket};
use tombolo_replication::tentative::CommitPoint;
use tombolo_replication::{Catalog, ItemKey, Key, TableDefinition};
use tombolo_storage::{
    ChangeAnnotation, Found, ItemLookup, KeyRange, Needed, Overlay, Prefetched, StorageError, View,
};

use super::commands::States;
use super::prepared::{PreparedWrite, free_elsewhere};
use super::scheduled::{Items, ReservedMemory, Scheduled};
use super::scheduling::Paced;
use super::{AnsweredItems, LeaderActor, WriteAnswer, send_reply};
use crate::error::{RequestError, SubmitError};
use crate::host::clock::instant;
use crate::status::metrics::WriteTimes;

/// Code that runs in the leader.
pub trait Procedure: Send + 'static {
    /// The result for its client.
    type Output: Send + 'static;

    /// Returns the keys whose rows are worth reading ahead.
    fn keys(&self) -> &[Key];

    /// Returns those of its keys that must be in memory before it runs.
    fn needed_keys(&self) -> Needed;

    /// Drops all but the first `count` of its keys, because the others are too large to load with them.
    fn keep_first_keys(&mut self, count: usize);

    /// Estimates the work of [`Self::run`], apart from its [drafted writes](Self::drafted_writes).
    fn work(&self) -> Work;

    /// Returns the writes that [`Self::run`] will hand to [`LeaderTable::write`], if they are known and its only ones.
    /// Their keys are among [`Self::keys`]. Long ones are prepared outside the leader.
    fn drafted_writes(&self) -> &[(Key, Operation)];

    /// The leader calls this before it runs the procedure. The procedure adds the rows that it has prefetched itself.
    fn prepare(&mut self, prefetched: &mut Prefetched);

    /// Reads and writes its table.
    fn run(self, table: &mut LeaderTable<'_>) -> Self::Output;
}

/// A view that serves only for [`LeaderTable::may_have_changed`].
#[derive(Clone, Debug)]
pub struct ViewMark(Arc<View>);

impl From<Arc<View>> for ViewMark {
    fn from(view: Arc<View>) -> Self {
        Self(view)
    }
}

/// The outcome of [`LeaderTable::write`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcedureWrite {
    /// The change is staged.
    Done,
    /// Nothing is written, because the write would have delayed other writers, or needs a quota to be scanned.
    GaveWay,
}

/// The output of a procedure, and its last change.
pub type Finished<T> = (T, Option<WriteAnswer>);

/// The terms on which a procedure runs.
#[derive(Debug)]
pub struct ProcedureScope {
    /// The only table that it reads and writes.
    pub table: Arc<TableDefinition>,
    /// The client whose grants limit it, if any.
    pub principal: Option<Arc<Principal>>,
    /// The bounds on its writes, if that client is a user.
    pub user: Option<Arc<UserTerms>>,
    /// The home's commit point, if the table has a home.
    pub commit_point: Option<CommitPoint>,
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
    pub(crate) memory: ReservedMemory,
    pub(crate) prepared: Option<Box<PreparedWrite>>,
}

/// The latest state of a procedure's table, as far as the client's grant covers it.
pub struct LeaderTable<'a> {
    leader: &'a mut LeaderActor,
    ctx: &'a mut Context<LeaderActor>,
    scope: ProcedureScope,
    clock_ms: u64,
    prefetched: Prefetched,
    /// The current preparation of the procedure's drafted writes.
    prepared: Option<Box<PreparedWrite>>,
    /// The work of its writes so far.
    work: Work,
    last: Option<WriteAnswer>,
}

impl<P: Procedure> Scheduled for RunProcedure<P> {
    fn sender(&self) -> Sender {
        Sender::Writer
    }

    fn items(&self) -> Items<'_> {
        Box::new(self.procedure.keys().iter().map(|key| (&self.scope.table.id, key)))
    }

    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        let mut items = self.procedure.keys().iter().map(|key| (&self.scope.table.id, key));
        let lookup =
            overlay.look_up_items(&mut items, self.procedure.needed_keys(), &self.prefetched)?;
        if let Some(count) = lookup.stopped_after {
            self.procedure.keep_first_keys(count);
        }
        Ok(lookup)
    }

    fn memory(&mut self) -> Option<&mut ReservedMemory> {
        Some(&mut self.memory)
    }

    fn refuse(self, error: SubmitError) {
        send_reply(self.reply, Err(error));
    }

    fn run(self, ticket: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        if self.scope.commit_point.is_none() && !ticket.has_waited() {
            return self.decide(ticket, leader, ctx);
        }
        leader.decide_as_home(|leader, clock_ms| {
            Self { clock_ms, ..self }.decide(ticket, leader, ctx);
        });
    }
}

impl ProcedureScope {
    fn command(&self, writes: Vec<(Key, Operation)>, clock_ms: u64) -> WriteCommand {
        let table = self.table.id;
        let commit_point = self.commit_point;
        let items = writes
            .into_iter()
            .map(|(key, operation)| ItemCommand::new(ItemKey { table, key }, operation));
        let user = self.user.clone();
        WriteCommand {
            items: items.collect(),
            commit_point,
            clock_ms,
            user,
            ..WriteCommand::default()
        }
    }
}

impl<P: Procedure> RunProcedure<P> {
    fn decide(
        mut self,
        mut ticket: Ticket,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) {
        let states = match self.admit(leader) {
            Ok(states) => states,
            Err(error) => return leader.decline(error, self.reply),
        };
        self.prepared =
            leader.if_current(self.prepared.take(), &states, self.clock_ms, &mut ticket);
        if self.prepared.is_some() {
            return self.execute(leader, ctx);
        }
        let drafted =
            zip(self.procedure.drafted_writes(), &states).map(|((_, operation), state)| {
                leader.machine.operation_work(&self.scope.table.id, operation, state.as_deref())
            });
        // Only drafted writes can be prepared on another thread, so all other work counts as one turn at most.
        let work = self.procedure.work().min(leader.limits.turns.turn).max(drafted.sum());
        match leader.pace(&mut ticket, self, work) {
            Paced::Decide(run) => run.execute(leader, ctx),
            Paced::Prepare(run) => leader.prepare(ticket, run, ctx, move |run, preparer| {
                let command =
                    run.scope.command(run.procedure.drafted_writes().to_vec(), run.clock_ms);
                let prepare = |preparer: Preparer| preparer.command(command, &states);
                run.prepared = Some(PreparedWrite::new(preparer, prepare));
            }),
            Paced::Held => {}
        }
    }

    /// Checks that this region decides for the table, and has room for writes to the procedure's keys. Returns the
    /// states of its drafted writes.
    fn admit(&self, leader: &mut LeaderActor) -> Result<States, SubmitError> {
        let Self { procedure, scope, clock_ms, prefetched, .. } = self;
        let table =
            leader.machine.catalog().by_id(&scope.table.id).ok_or(WriteRefusal::NoSuchTable)?;
        if leader.machine.is_fenced_from(table, scope.commit_point) {
            return Err(SubmitError::NotHome);
        }
        let checked = procedure.keys().iter().filter(|_| scope.commit_point.is_some());
        let checks =
            scope.command(checked.map(|key| (key.clone(), Operation::Check)).collect(), *clock_ms);
        let states = leader.admitted_states(&checks, prefetched)?;
        leader.check_unconfirmed(&checks, &states)?;
        let drafted = procedure.drafted_writes().iter().map(|(key, _)| {
            leader
                .overlay
                .latest_with(&ItemKey { table: scope.table.id, key: key.clone() }, prefetched)
        });
        drafted.collect::<Result<_, _>>().map_err(|error| leader.unreadable(&error))
    }

    fn execute(self, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        let Self {
            mut procedure, scope, clock_ms, mut prefetched, enqueued, reply, prepared, ..
        } = self;
        procedure.prepare(&mut prefetched);
        let dequeued = instant();
        let mut table = LeaderTable {
            leader,
            ctx,
            scope,
            clock_ms,
            prefetched,
            prepared,
            work: Work::NONE,
            last: None,
        };
        let output = procedure.run(&mut table);
        let LeaderTable { last, prepared, .. } = table;
        if let Some(unused) = prepared {
            free_elsewhere(unused);
        }
        let staged = instant();
        let metrics = Arc::clone(&leader.metrics);
        if leader.is_failed {
            return send_reply(reply, Err(SubmitError::Unknown));
        }
        leader.when_durable(move |result| {
            if result.is_ok() && last.is_some() {
                metrics.observe(&WriteTimes { enqueued, dequeued, staged, durable: instant() });
            }
            send_reply(reply, result.map(|()| (output, last)));
        });
        leader.flush_if_slow(staged - dequeued, ctx);
    }
}

impl LeaderTable<'_> {
    fn authorize(&self, scope: Scope, key: &Key) -> Result<(), RequestError> {
        let Some(principal) = &self.scope.principal else { return Ok(()) };
        Ok(principal.grants.check(scope, self.scope.table.name.as_str(), key.as_str())?)
    }

    /// Returns the time up to which deadlines have passed, in ms since 1970.
    pub fn now_ms(&self) -> u64 {
        self.leader.machine.catalog().expiry_ms(self.clock_ms)
    }

    /// Returns the latest catalog.
    pub fn catalog(&self) -> &Catalog {
        self.leader.machine.catalog()
    }

    /// Returns the latest state of any item, unless it needs a load.
    pub fn find(&mut self, key: &Key) -> Result<Option<Found>, RequestError> {
        self.authorize(Scope::Read, key)?;
        let item = ItemKey { table: self.scope.table.id, key: key.clone() };
        let found = self.leader.overlay.find_and_keep(&item, &self.prefetched);
        Ok(found.inspect_err(|error| self.leader.fail(error))?)
    }

    /// True if backpressure now delays writes to this large item. The scheduler checks only a procedure's declared
    /// keys, so a procedure that has not declared this item should stop without writing it.
    pub fn delays_writes_to(&self, state: &ItemState) -> bool {
        self.leader.scheduler.delays_large_writes(&self.leader.pressure())
            && self.leader.overlay.needs_pin(state)
    }

    /// Returns the latest state of one of the [needed keys](Procedure::needed_keys).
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

    /// Runs `write`, and gives its change an annotation for the region's listener.
    pub fn with_annotation<T>(
        &mut self,
        annotation: Option<ChangeAnnotation>,
        write: impl FnOnce(&mut Self) -> T,
    ) -> T {
        self.leader.overlay.set_annotation(annotation);
        let written = write(self);
        self.leader.overlay.set_annotation(None);
        written
    }

    /// Hands the region's listener an annotation without a change, after those of the earlier changes.
    pub fn report_annotation(&mut self, annotation: ChangeAnnotation) {
        self.leader.overlay.report_annotation(annotation);
    }

    /// Writes distinct items as one change, or not at all. It does not delete expired items first.
    ///
    /// With `work_max`, it gives way if the procedure's writes would exceed that, or outdate another's preparation.
    /// With `record`, the change holds the replies to that request.
    pub fn write(
        &mut self,
        writes: Vec<(Key, Operation)>,
        work_max: Option<Work>,
        record: Option<(IdempotentRequest, RecordedReplies)>,
    ) -> Result<ProcedureWrite, RequestError> {
        if writes.is_empty() {
            return Ok(ProcedureWrite::Done);
        }
        writes.iter().try_for_each(|(key, _)| self.authorize(Scope::Write, key))?;
        if let Some(user) = &self.scope.user
            && !writes.iter().all(|(key, _)| user.covers(self.scope.table.name.as_str(), key))
        {
            // Only the quotas of the procedure's declared keys are known.
            return Ok(ProcedureWrite::GaveWay);
        }
        let command = self.scope.command(writes, self.clock_ms);
        let states = self.leader.admitted_states(&command, &self.prefetched)?;
        self.leader.check_unconfirmed(&command, &states).or(Err(SubmitError::Overloaded))?;
        if let Some(work_max) = work_max {
            let work = self.work + self.leader.machine.work(&command, &states);
            let is_being_prepared = |entry: &ItemCommand| {
                self.leader.scheduler.is_being_prepared(&entry.item.table, &entry.item.key)
            };
            if work > work_max || command.items.iter().any(is_being_prepared) {
                return Ok(ProcedureWrite::GaveWay);
            }
            self.work = work;
        }
        let now_ms = self.leader.clock.now_ms();
        let machine = &mut self.leader.machine;
        let (decided, encoded) = match self.prepared.take() {
            Some(prepared) if !prepared.preparation.deletes_expired() => {
                let decided = machine.finish(now_ms, &command, prepared.preparation);
                free_elsewhere(command);
                (decided, prepared.encoded)
            }
            _ => {
                let states: PerItem<_> = states.iter().map(Option::as_deref).collect();
                (machine.decide(now_ms, command, &states), None)
            }
        };
        let mut decided = decided.map_err(|refusal| {
            self.leader.metrics.count_refusal((&refusal).into());
            SubmitError::Refused(refusal.cause().clone())
        })?;
        if let Some((request, replies)) = record {
            machine.record_replies(&mut decided.change, request, replies);
        }
        let dot = decided.change.dot;
        self.leader.stage_ahead(decided, encoded, self.ctx);
        self.last =
            Some(WriteAnswer { dot, items: AnsweredItems::Decided(PerItem::new()), times: None });
        Ok(ProcedureWrite::Done)
    }
}

impl fmt::Debug for LeaderTable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaderTable").field("scope", &self.scope).finish_non_exhaustive()
    }
}

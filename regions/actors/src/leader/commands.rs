//! The leader decides clients' commands on items.

use std::sync::Arc;
use std::time::Instant;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_protocol::EncodedItems;
use tombolo_replication::leader::{Decided, DecidedItem, Leader, PerItem, Preparer, WriteCommand};
use tombolo_replication::scheduler::{Sender, Ticket};
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError, with_causes};

use super::prepared::{PreparedWrite, free_elsewhere};
use super::scheduled::{Items, Requests, ReservedMemory, Scheduled};
use super::scheduling::Paced;
use super::{AnsweredItems, CommitWaiter, LeaderActor, WriteAnswer, send_reply};
use crate::error::SubmitError;
use crate::host::clock::instant;
use crate::status::metrics::WriteTimes;

/// The current state of each item of a command.
pub(super) type States = PerItem<Option<Arc<ItemState>>>;

/// A client's command. The reply comes when it is durable.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct Submit {
    pub(crate) command: WriteCommand,
    pub(crate) prefetched: Prefetched,
    /// The time at which the command entered the mailbox.
    pub(crate) enqueued: Instant,
    pub(crate) reply: oneshot::Sender<Result<WriteAnswer, SubmitError>>,
    pub(crate) memory: ReservedMemory,
    pub(crate) prepared: Option<Box<PreparedWrite>>,
}

impl Scheduled for Submit {
    fn sender(&self) -> Sender {
        Sender::Writer
    }

    fn items(&self) -> Items<'_> {
        Box::new(self.command.items.iter().map(|it| (&it.item.table, &it.item.key)))
    }

    fn requests(&self) -> Requests<'_> {
        Box::new(self.command.request.into_iter())
    }

    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        let mut items = self.command.items.iter().map(|entry| (&entry.item.table, &entry.item.key));
        overlay.look_up_items(&mut items, Needed::All, &self.prefetched)
    }

    fn memory(&mut self) -> Option<&mut ReservedMemory> {
        Some(&mut self.memory)
    }

    fn refuse(self, error: SubmitError) {
        send_reply(self.reply, Err(error));
    }

    fn run(mut self, ticket: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        if self.command.commit_point.is_none() && !ticket.has_waited() {
            return self.admit(ticket, leader, ctx);
        }
        leader.decide_as_home(|leader, clock_ms| {
            self.command.clock_ms = clock_ms;
            self.admit(ticket, leader, ctx);
        });
    }
}

impl Submit {
    /// Reads the command's items, and decides it unless it is refused or repeated.
    fn admit(self, ticket: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        let dequeued = instant();
        let command = &self.command;
        let mut states = match leader.admitted_states(command, &self.prefetched) {
            Ok(states) => states,
            Err(error) => return leader.decline(error, self.reply),
        };
        let claimed = command.only_item().filter(|_| command.claim > 0);
        if let (Some(claimed), [Some(state)]) = (claimed, states.as_mut_slice()) {
            let now_ms = leader.clock.now_ms();
            match leader.machine.rewrite_claim(now_ms, (&claimed.item, state), command.claim) {
                Ok(None) => {}
                Ok(Some((change, after))) => {
                    *state = Arc::new(after);
                    let staged = [(claimed.item.clone(), Arc::clone(state))];
                    // The command's own answer waits for this change.
                    leader.stage(change, staged, ctx, CommitWaiter::Other(Box::new(drop)));
                    if leader.is_failed {
                        return send_reply(self.reply, Err(SubmitError::Unknown));
                    }
                }
                Err(refusal) => return leader.refuse(refusal, self.reply),
            }
        }
        match leader.repeated(command.request) {
            Ok(None) => {}
            Ok(Some((record, lookup))) => {
                leader.metrics.repeated.inc();
                let record = match (claimed, states.as_slice()) {
                    (Some(_), [Some(state)]) => {
                        leader.machine.winning_attempt(record, &lookup, state)
                    }
                    _ => record,
                };
                let Self { command, reply, .. } = self;
                let items = command.items.into_iter().map(|it| it.item).collect();
                let repeated = WriteAnswer::repeated(items, record);
                // The original change may not be durable yet, so wait for it.
                return leader
                    .when_durable(move |result| send_reply(reply, result.map(|()| repeated)));
            }
            Err(error) => return leader.decline(error, self.reply),
        }
        match leader.check_unconfirmed(command, &states) {
            Ok(()) => self.decide(ticket, states, dequeued, leader, ctx),
            Err(error) => leader.decline(error, self.reply),
        }
    }

    /// Decides the command and stages its change, once it is its turn.
    fn decide(
        mut self,
        mut ticket: Ticket,
        mut states: States,
        dequeued: Instant,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) {
        let clock_ms = self.command.clock_ms;
        let prepared = leader.if_current(self.prepared.take(), &states, clock_ms, &mut ticket);
        let (decided, encoded) = match prepared {
            Some(prepared) if prepared.preparation.deletes_expired() => {
                return match leader.stage_deletions(&self.command, prepared.preparation, ctx) {
                    Ok(()) => leader.start(ticket, self, ctx),
                    Err(refusal) => leader.refuse(refusal, self.reply),
                };
            }
            Some(prepared) => {
                let now_ms = leader.clock.now_ms();
                let decided = leader.machine.finish(now_ms, &self.command, prepared.preparation);
                free_elsewhere(self.command);
                (decided, prepared.encoded)
            }
            None => {
                let work = leader.machine.work(&self.command, &states);
                self = match leader.pace(&mut ticket, self, work) {
                    Paced::Decide(submit) => submit,
                    Paced::Prepare(submit) => return submit.prepare(ticket, states, leader, ctx),
                    Paced::Held => return,
                };
                let now_ms = leader.clock.now_ms();
                // The command's own answer waits for the deletions of its expired items.
                let deleted = leader.with_deletions(ctx, |machine, deletions| {
                    machine.delete_expired(now_ms, &self.command, &mut states, deletions)
                });
                if let Err(refusal) = deleted {
                    return leader.refuse(refusal, self.reply);
                }
                if leader.is_failed {
                    return send_reply(self.reply, Err(SubmitError::Unknown));
                }
                let states: PerItem<_> = states.iter().map(Option::as_deref).collect();
                (leader.machine.decide(now_ms, self.command, &states), None)
            }
        };
        let Self { enqueued, reply, .. } = self;
        let decided = match decided {
            Ok(decided) => decided,
            Err(refusal) => return leader.refuse(refusal, reply),
        };
        let states = decided.states();
        let now = instant();
        let answer = WriteAnswer {
            dot: decided.change.dot,
            items: AnsweredItems::Decided(decided.items),
            times: Some(WriteTimes { enqueued, dequeued, staged: now, durable: now }),
        };
        let waiter = CommitWaiter::Command(reply, answer);
        leader.stage_encoded(decided.change, encoded, states, ctx, waiter);
    }

    fn prepare(
        self,
        ticket: Ticket,
        states: States,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) {
        leader.prepare(ticket, self, ctx, move |submit, preparer| {
            let prepare = |preparer: Preparer| preparer.command(submit.command.clone(), &states);
            submit.prepared = Some(PreparedWrite::new(preparer, prepare));
        });
    }
}

impl LeaderActor {
    /// Runs `decide`, and stages the deletions of expired items that it adds.
    pub(super) fn with_deletions<T>(
        &mut self,
        ctx: &mut Context<Self>,
        decide: impl FnOnce(&mut Leader, &mut Vec<Decided>) -> T,
    ) -> T {
        // Stage pending announcements first. The commit group may close between two of the following changes, and no
        // announcement can be added at that point.
        if let Err(error) = self.announce(ctx) {
            self.fail(&error);
        }
        let mut deletions = Vec::new();
        let result = decide(&mut self.machine, &mut deletions);
        for deletion in deletions {
            self.stage_ahead(deletion, None, ctx);
        }
        result
    }

    /// Stages a change, and returns its items. It sends no reply: a later answer waits for the same sync or the next.
    pub(super) fn stage_ahead(
        &mut self,
        decided: Decided,
        encoded: Option<EncodedItems>,
        ctx: &mut Context<Self>,
    ) -> PerItem<DecidedItem> {
        let states = decided.items.iter().filter_map(DecidedItem::written_state);
        self.stage_encoded(
            decided.change,
            encoded,
            states,
            ctx,
            CommitWaiter::Other(Box::new(drop)),
        );
        decided.items
    }

    /// Returns the states of the command's items, if this region may decide it now. It first commits the writes up
    /// to the command's commit point.
    pub(super) fn admitted_states(
        &mut self,
        command: &WriteCommand,
        prefetched: &Prefetched,
    ) -> Result<States, SubmitError> {
        // A repeated claim may still write.
        self.check_admission_of(command.request.filter(|_| command.claim == 0).into_iter())?;
        if self.machine.is_fenced(command) || self.machine.is_claim_fenced(command) {
            return Err(SubmitError::NotHome);
        }
        if let Some(point) = command.commit_point {
            let committed =
                command.tables().try_for_each(|table| self.overlay.commit_tentative(&table, point));
            committed.map_err(|error| self.unreadable(&error))?;
        }
        let states =
            command.items.iter().map(|entry| self.overlay.latest_with(&entry.item, prefetched));
        states.collect::<Result<_, _>>().map_err(|error| self.unreadable(&error))
    }

    /// Fails if clients' writes are refused now.
    pub(super) fn check_admission(&self) -> Result<(), SubmitError> {
        if self.membership_status.has_stopped_writes() {
            return Err(SubmitError::Leaving);
        }
        let Some(error) = self.admission_error() else { return Ok(()) };
        if matches!(error, SubmitError::Overloaded) {
            self.metrics.refused_overlay.inc();
        }
        Err(error)
    }

    /// Ends the region after a failed read of its state, and returns the error for the client.
    pub(super) fn unreadable(&mut self, error: &StorageError) -> SubmitError {
        self.fail(error);
        let unreadable = || SubmitError::Unreadable { detail: with_causes(error) };
        error.database().cloned().map_or_else(unreadable, SubmitError::from)
    }

    /// Refuses a command while one of its items or tables is full of tentative writes.
    pub(super) fn check_unconfirmed(
        &self,
        command: &WriteCommand,
        states: &States,
    ) -> Result<(), SubmitError> {
        let is_full = command.commit_point.is_some_and(|point| {
            command.tables().any(|table| self.overlay.is_full_of_tentative(&table))
                || states.iter().flatten().any(|state| point.is_full(state))
        });
        if is_full { Err(SubmitError::TooManyUnconfirmed) } else { Ok(()) }
    }

    /// Answers a command that was not decided.
    pub(super) fn decline<T: 'static>(
        &mut self,
        error: SubmitError,
        reply: oneshot::Sender<Result<T, SubmitError>>,
    ) {
        match error {
            SubmitError::Refused(refusal) => self.refuse(refusal, reply),
            // Wait until the view shows the new home, so that the caller finds it there.
            SubmitError::NotHome => {
                self.when_durable(move |result| send_reply(reply, result.and(Err(error))));
            }
            _ => send_reply(reply, Err(error)),
        }
    }
}

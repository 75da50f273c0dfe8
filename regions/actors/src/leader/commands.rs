//! The leader decides clients' commands on items.

use std::sync::Arc;
use std::time::Instant;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_protocol::EncodedItems;
use tombolo_replication::leader::{
    Decided, DecidedItem, Leader, PerItem, Preparer, WriteCommand, WriteRefusal,
};
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError, with_causes};

use super::fetching::{Items, ReadsItems, Requests};
use super::prepared::{PreparedWrite, free_elsewhere};
use super::turns::{Pace, TakesTurns, Ticket};
use super::{AnsweredItems, CommitWaiter, LeaderActor, Submit, WriteAnswer, send_reply};
use crate::error::SubmitError;
use crate::host::clock::{instant, wall_ms};
use crate::status::metrics::WriteTimes;

/// The current state of each item of a command.
pub(super) type States = PerItem<Option<Arc<ItemState>>>;

impl ReadsItems for Submit {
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

    fn is_prepared(&self) -> bool {
        self.prepared.is_some()
    }

    fn client_ticket(&mut self) -> Option<&mut Ticket> {
        Some(&mut self.ticket)
    }

    fn refuse(self: Box<Self>, error: SubmitError) {
        send_reply(self.reply, Err(error));
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.submit(*self, ctx);
    }
}

impl TakesTurns for Submit {
    fn ticket(&mut self) -> &mut Ticket {
        &mut self.ticket
    }
}

impl LeaderActor {
    pub(super) fn submit(&mut self, mut submit: Submit, ctx: &mut Context<Self>) {
        if submit.command.commit_point.is_none() && !submit.ticket.has_waited() {
            return self.decide_command(submit, ctx);
        }
        self.decide_as_home(|leader, clock_ms| {
            submit.command.clock_ms = clock_ms;
            leader.decide_command(submit, ctx);
        });
    }

    fn decide_command(&mut self, submit: Submit, ctx: &mut Context<Self>) {
        let dequeued = instant();
        let command = &submit.command;
        let mut states = match self.admit(command, &submit.prefetched) {
            Ok(states) => states,
            Err(error) => return self.decline(error, submit.reply),
        };
        let claimed = command.only_item().filter(|_| command.claim > 0);
        if let (Some(claimed), [Some(state)]) = (claimed, states.as_mut_slice()) {
            match self.machine.rewrite_claim(wall_ms(), (&claimed.item, state), command.claim) {
                Ok(None) => {}
                Ok(Some((change, after))) => {
                    *state = Arc::new(after);
                    let staged = [(claimed.item.clone(), Arc::clone(state))];
                    // The command's own answer waits for this change.
                    self.stage(change, staged, ctx, CommitWaiter::Other(Box::new(drop)));
                    if self.is_failed {
                        return send_reply(submit.reply, Err(SubmitError::Unknown));
                    }
                }
                Err(refusal) => return self.refuse(refusal, submit.reply),
            }
        }
        match self.repeated(command.request) {
            Ok(None) => {}
            Ok(Some((record, lookup))) => {
                self.metrics.repeated.inc();
                let record = match (claimed, states.as_slice()) {
                    (Some(_), [Some(state)]) => {
                        self.machine.winning_attempt(record, &lookup, state)
                    }
                    _ => record,
                };
                let Submit { command, reply, .. } = submit;
                let items = command.items.into_iter().map(|it| it.item).collect();
                let repeated = WriteAnswer::repeated(items, record);
                // The original change may not be durable yet, so wait for it.
                return self
                    .when_durable(move |result| send_reply(reply, result.map(|()| repeated)));
            }
            Err(error) => return self.decline(error, submit.reply),
        }
        match self.check_unconfirmed(command, &states) {
            Ok(()) => self.decide_new(submit, states, dequeued, ctx),
            Err(error) => self.decline(error, submit.reply),
        }
    }

    /// Decides a command that is admitted and no repetition, once it is its turn.
    fn decide_new(
        &mut self,
        mut submit: Submit,
        mut states: States,
        dequeued: Instant,
        ctx: &mut Context<Self>,
    ) {
        let prepared =
            self.if_current(submit.prepared.take(), &states, submit.command.clock_ms, ctx);
        let (decided, encoded) = match prepared {
            Some(prepared) if prepared.preparation.deletes_expired() => {
                return match self.stage_deletions(&submit.command, prepared.preparation, ctx) {
                    Ok(()) => self.restart(submit, ctx),
                    Err(refusal) => self.refuse(refusal, submit.reply),
                };
            }
            Some(prepared) => {
                let decided = self.machine.finish(wall_ms(), &submit.command, prepared.preparation);
                free_elsewhere(submit.command);
                (decided, prepared.encoded)
            }
            None => {
                let work = self.machine.work(&submit.command, &states);
                submit = match self.pace(submit, work, ctx) {
                    Pace::Decide(submit) => submit,
                    Pace::Prepare(submit) => return self.prepare_command(submit, states, ctx),
                    Pace::Wait => return,
                };
                if let Err(refusal) = self.delete_expired(&submit.command, &mut states, ctx) {
                    return self.refuse(refusal, submit.reply);
                }
                if self.is_failed {
                    return send_reply(submit.reply, Err(SubmitError::Unknown));
                }
                let states: PerItem<_> = states.iter().map(Option::as_deref).collect();
                (self.machine.decide(wall_ms(), submit.command, &states), None)
            }
        };
        let Submit { enqueued, reply, .. } = submit;
        let decided = match decided {
            Ok(decided) => decided,
            Err(refusal) => return self.refuse(refusal, reply),
        };
        let states = decided.states();
        let now = instant();
        let answer = WriteAnswer {
            dot: decided.change.dot,
            items: AnsweredItems::Decided(decided.items),
            times: Some(WriteTimes { enqueued, dequeued, staged: now, durable: now }),
        };
        self.stage_encoded(
            decided.change,
            encoded,
            states,
            ctx,
            CommitWaiter::Command(reply, answer),
        );
    }

    fn prepare_command(&mut self, submit: Submit, states: States, ctx: &mut Context<Self>) {
        self.prepare(submit, ctx, move |submit, preparer| {
            let prepare = |preparer: Preparer| preparer.command(submit.command.clone(), &states);
            submit.prepared = Some(PreparedWrite::new(preparer, prepare));
        });
    }

    /// Stages the deletions of the expired items that `command` writes. The command's own answer waits for them.
    fn delete_expired(
        &mut self,
        command: &WriteCommand,
        states: &mut [Option<Arc<ItemState>>],
        ctx: &mut Context<Self>,
    ) -> Result<(), WriteRefusal> {
        self.with_deletions(ctx, |machine, deletions| {
            machine.delete_expired(wall_ms(), command, states, deletions)
        })
    }

    /// Runs `decide`, and stages the deletions of expired items that it adds.
    pub(super) fn with_deletions<T>(
        &mut self,
        ctx: &mut Context<Self>,
        decide: impl FnOnce(&mut Leader, &mut Vec<Decided>) -> T,
    ) -> T {
        // The group may close between two of these changes, where no announcement can join it.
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

    /// Returns the states of the command's items, if this region may decide it now.
    pub(super) fn admit(
        &mut self,
        command: &WriteCommand,
        prefetched: &Prefetched,
    ) -> Result<States, SubmitError> {
        self.check_admission()?;
        if self.machine.is_fenced(command) {
            return Err(SubmitError::NotHome);
        }
        self.states_for(command, prefetched).map_err(|error| self.unreadable(&error))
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

    /// Commits the writes up to the command's commit point, and returns the states of its items.
    fn states_for(
        &mut self,
        command: &WriteCommand,
        prefetched: &Prefetched,
    ) -> Result<States, StorageError> {
        if let Some(point) = command.commit_point {
            command.tables().try_for_each(|table| self.overlay.commit_tentative(&table, point))?;
        }
        command.items.iter().map(|it| self.overlay.latest_with(&it.item, prefetched)).collect()
    }
}

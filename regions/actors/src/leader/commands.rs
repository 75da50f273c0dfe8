//! The leader decides clients' commands on items.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::{Decided, DecidedItem, PerItem, WriteCommand, WriteRefusal};
use tombolo_storage::{Prefetched, StorageError, with_causes};

use super::fetching::{Items, ReadsItems, Requests};
use super::{AnsweredItems, CommitWaiter, LeaderActor, Submit, WriteAnswer, send_reply};
use crate::error::SubmitError;
use crate::host::clock::{instant, wall_ms};
use crate::status::metrics::WriteTimes;

/// The current state of each item of a command.
type States = PerItem<Option<Arc<ItemState>>>;

impl ReadsItems for Submit {
    fn items(&self) -> Items<'_> {
        Box::new(self.command.items.iter().map(|it| (&it.item.table, &it.item.key)))
    }

    fn requests(&self) -> Requests<'_> {
        Box::new(self.command.request.into_iter())
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.submit(*self, ctx);
    }
}

impl LeaderActor {
    pub(super) fn submit(&mut self, mut submit: Submit, ctx: &mut Context<Self>) {
        if submit.command.commit_point.is_none() {
            return self.decide_command(submit, ctx);
        }
        self.decide_as_home(|leader, clock_ms| {
            submit.command.clock_ms = clock_ms;
            leader.decide_command(submit, ctx);
        });
    }

    fn decide_command(&mut self, submit: Submit, ctx: &mut Context<Self>) {
        let Submit { command, prefetched, enqueued, reply } = submit;
        let dequeued = instant();
        let (command, mut states) = match self.admit(command, &prefetched) {
            Ok(admitted) => admitted,
            Err(error) => return self.decline(error, reply),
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
                        return send_reply(reply, Err(SubmitError::Unknown));
                    }
                }
                Err(refusal) => return self.refuse(refusal, reply),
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
                let items = command.items.into_iter().map(|it| it.item).collect();
                let repeated = WriteAnswer::repeated(items, record);
                // The original change may not be durable yet, so wait for it.
                return self
                    .when_durable(move |result| send_reply(reply, result.map(|()| repeated)));
            }
            Err(error) => return self.decline(error, reply),
        }
        if let Err(error) = self.check_unconfirmed(&command, &states) {
            return self.decline(error, reply);
        }
        if let Err(refusal) = self.delete_expired(&command, &mut states, ctx) {
            return self.refuse(refusal, reply);
        }
        if self.is_failed {
            return send_reply(reply, Err(SubmitError::Unknown));
        }
        let states: PerItem<_> = states.iter().map(Option::as_deref).collect();
        match self.machine.decide(wall_ms(), command, &states) {
            Err(refusal) => self.refuse(refusal, reply),
            Ok(decided) => {
                let states = decided.states();
                let now = instant();
                let answer = WriteAnswer {
                    dot: decided.change.dot,
                    items: AnsweredItems::Decided(decided.items),
                    times: Some(WriteTimes { enqueued, dequeued, staged: now, durable: now }),
                };
                self.stage(decided.change, states, ctx, CommitWaiter::Command(reply, answer));
            }
        }
    }

    /// Stages the deletions of the expired items that `command` writes. The command's own answer waits for them.
    fn delete_expired(
        &mut self,
        command: &WriteCommand,
        states: &mut [Option<Arc<ItemState>>],
        ctx: &mut Context<Self>,
    ) -> Result<(), WriteRefusal> {
        let mut deletions = Vec::new();
        let result = self.machine.delete_expired(wall_ms(), command, states, &mut deletions);
        for deletion in deletions {
            self.stage_ahead(deletion, ctx);
        }
        result
    }

    /// Stages a change, and returns its items. It sends no reply: a later answer waits for the same sync or the next.
    pub(super) fn stage_ahead(
        &mut self,
        decided: Decided,
        ctx: &mut Context<Self>,
    ) -> PerItem<DecidedItem> {
        let states = decided.states();
        self.stage(decided.change, states, ctx, CommitWaiter::Other(Box::new(drop)));
        decided.items
    }

    /// Returns the command with the states of its items, if this region may decide it now.
    pub(super) fn admit(
        &mut self,
        command: WriteCommand,
        prefetched: &Prefetched,
    ) -> Result<(WriteCommand, States), SubmitError> {
        if let Some(error) = self.admission_error() {
            if matches!(error, SubmitError::Overloaded) {
                self.metrics.refused_overlay.inc();
            }
            return Err(error);
        }
        if self.machine.is_fenced(&command) {
            return Err(SubmitError::NotHome);
        }
        match self.states_for(&command, prefetched) {
            Ok(states) => Ok((command, states)),
            Err(error) => Err(self.unreadable(&error)),
        }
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

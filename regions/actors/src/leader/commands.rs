//! The leader decides clients' commands on items.

use std::sync::Arc;

use actix::prelude::*;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::{PerItem, WriteCommand};
use tombolo_storage::{StorageError, with_causes};

use super::{AnsweredItems, LeaderActor, Submit, Waiter, WriteAnswer, send_reply};
use crate::error::SubmitError;
use crate::host::clock::{instant, wall_ms};
use crate::status::metrics::WriteTimes;

impl LeaderActor {
    pub(super) fn submit(&mut self, submit: Submit, ctx: &mut Context<Self>) {
        let Submit { command, enqueued, reply } = submit;
        let dequeued = instant();
        if let Some(error) = self.admission_error() {
            if matches!(error, SubmitError::Overloaded) {
                self.metrics.refused_overlay.inc();
            }
            return send_reply(reply, Err(error));
        }
        if self.machine.is_fenced(&command) {
            // Wait until the view shows the new home, so that the caller finds it there.
            let fenced = SubmitError::NotHome(Box::new(command));
            return self.when_durable(move |result| send_reply(reply, result.and(Err(fenced))));
        }
        let mut states = match self.states_for(&command) {
            Ok(states) => states,
            Err(error) => {
                send_reply(reply, Err(SubmitError::Unreadable { detail: with_causes(&error) }));
                return self.fail(&error);
            }
        };
        let claimed = command.only_item().filter(|_| command.claim > 0);
        if let (Some(claimed), [Some(state)]) = (claimed, states.as_mut_slice()) {
            match self.machine.rewrite_claim(wall_ms(), (&claimed.item, state), command.claim) {
                Ok(None) => {}
                Ok(Some((change, after))) => {
                    *state = Arc::new(after);
                    let staged = [(claimed.item.clone(), Arc::clone(state))];
                    // The command's own answer waits for this change.
                    self.stage(change, staged, ctx, Waiter::Other(Box::new(drop)));
                    if self.is_failed {
                        return send_reply(reply, Err(SubmitError::Unknown));
                    }
                }
                Err(refusal) => return self.refuse(refusal, reply),
            }
        }
        let states: PerItem<_> = states.iter().map(Option::as_deref).collect();
        match command.request.map(|request| self.machine.repeated(&request)) {
            None | Some(Ok(None)) => {}
            Some(Ok(Some(record))) => {
                self.metrics.repeated.inc();
                let record = match (claimed, states.as_slice()) {
                    (Some(_), [Some(state)]) => self.machine.winning_attempt(record, state),
                    _ => record,
                };
                let items = command.items.into_iter().map(|it| it.item).collect();
                let repeated = WriteAnswer::repeated(items, record);
                // The original change may not be durable yet, so wait for it.
                return self
                    .when_durable(move |result| send_reply(reply, result.map(|()| repeated)));
            }
            Some(Err(refusal)) => return self.refuse(refusal, reply),
        }
        if let (Some(point), Ok(table)) = (command.commit_point, command.table())
            && (self.overlay.is_full_of_tentative(&table)
                || states.iter().flatten().any(|state| point.is_full(state)))
        {
            return send_reply(reply, Err(SubmitError::TooManyUnconfirmed));
        }
        match self.machine.decide(wall_ms(), command, &states) {
            Err(refusal) => self.refuse(refusal, reply),
            Ok(decided) => {
                let (states, now) = (decided.states(), instant());
                let answer = WriteAnswer {
                    dot: decided.change.dot,
                    items: AnsweredItems::Decided(decided.items),
                    times: Some(WriteTimes { enqueued, dequeued, staged: now, durable: now }),
                };
                self.stage(decided.change, states, ctx, Waiter::Command(reply, answer));
            }
        }
    }

    /// Commits the writes up to the command's commit point, and returns the states of its items.
    fn states_for(
        &mut self,
        command: &WriteCommand,
    ) -> Result<PerItem<Option<Arc<ItemState>>>, StorageError> {
        if let (Some(point), Ok(table)) = (command.commit_point, command.table()) {
            self.overlay.commit_tentative(&table, point)?;
        }
        command.items.iter().map(|it| self.overlay.latest(&it.item)).collect()
    }
}

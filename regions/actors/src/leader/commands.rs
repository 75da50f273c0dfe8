//! The leader decides clients' commands on items.

use std::sync::Arc;

use actix::prelude::*;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::{Decided, ItemCommand};
use tombolo_storage::{StorageError, with_causes};

use super::{ItemAfterWrite, LeaderActor, Submit, Waiter, WriteAnswer, send_reply};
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
        let mut state = match self.state_for(&command) {
            Ok(state) => state,
            Err(error) => {
                send_reply(reply, Err(SubmitError::Unreadable { detail: with_causes(&error) }));
                return self.fail(&error);
            }
        };
        if let Some(before) = state.as_deref().filter(|_| command.claim > 0) {
            match self.machine.rewrite_claim(wall_ms(), (&command.item, before), command.claim) {
                Ok(None) => {}
                Ok(Some((change, after))) => {
                    state = Some(Arc::new(after));
                    let staged = state.clone().map(|state| (command.item.clone(), state));
                    // The command's own answer waits for this change.
                    self.stage(change, staged, ctx, Waiter::Other(Box::new(drop)));
                    if self.is_failed {
                        return send_reply(reply, Err(SubmitError::Unknown));
                    }
                }
                Err(refusal) => return self.refuse(refusal, reply),
            }
        }
        match command.request.map(|request| self.machine.repeated(&request)) {
            None | Some(Ok(None)) => {}
            Some(Ok(Some(record))) => {
                self.metrics.repeated.inc();
                let record = match state.as_deref().filter(|_| command.claim > 0) {
                    Some(claimed) => self.machine.winning_attempt(record, claimed),
                    None => record,
                };
                let repeated = WriteAnswer::repeated(command.item, record);
                // The original change may not be durable yet, so wait for it.
                return self
                    .when_durable(move |result| send_reply(reply, result.map(|()| repeated)));
            }
            Some(Err(refusal)) => return self.refuse(refusal, reply),
        }
        if let Some(point) = command.commit_point
            && (self.overlay.is_full_of_tentative(&command.item.table)
                || state.as_deref().is_some_and(|state| point.is_full(state)))
        {
            return send_reply(reply, Err(SubmitError::TooManyUnconfirmed));
        }
        match self.machine.decide(wall_ms(), command, state.as_deref()) {
            Err(refusal) => self.refuse(refusal, reply),
            Ok(Decided { change, item, state, resolver, existed, returns_value, settled }) => {
                let (dot, state, now) = (change.dot, Arc::new(state), instant());
                let answer = WriteAnswer {
                    dot,
                    item: item.clone(),
                    existed,
                    returns_value,
                    after: ItemAfterWrite::Written { state: state.clone(), resolver },
                    settled,
                    times: Some(WriteTimes { enqueued, dequeued, staged: now, durable: now }),
                };
                self.stage(change, Some((item, state)), ctx, Waiter::Command(reply, answer));
            }
        }
    }

    /// Commits the writes up to the command's commit point, and returns the state of its item.
    fn state_for(&mut self, command: &ItemCommand) -> Result<Option<Arc<ItemState>>, StorageError> {
        if let Some(point) = command.commit_point {
            self.overlay.commit_tentative(&command.item.table, point)?;
        }
        self.overlay.latest(&command.item)
    }
}

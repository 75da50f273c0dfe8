//! The leader performs the steps of a state transfer on the recipient.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::Streams;
use tombolo_replication::state_transfer::{CausalBound, Donor, PartContent, StateHead};
use tombolo_storage::StateImportError;

use super::LeaderActor;
use super::fetching::{Items, ReadsItems};
use crate::error::SubmitError;

/// `reply` returns the adopted streams once the step is durable. `capacity` fires once the leader can take
/// more.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct RunTransferStep {
    pub(crate) step: TransferStep,
    pub(crate) reply: oneshot::Sender<Result<Streams, TransferStepError>>,
    pub(crate) capacity: oneshot::Sender<()>,
}

#[derive(Debug)]
pub(crate) enum TransferStep {
    /// Stops accepting writes.
    Begin,
    /// Joins a part of the donor's state.
    JoinPart { content: PartContent, donor: Box<Donor> },
    /// Adopts the donor's stream positions, after all parts have arrived.
    Adopt(StateHead),
    /// Gives up on missing changes that no region has any more.
    GiveUp(CausalBound),
    /// Accepts writes again.
    End,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum TransferStepError {
    #[error(transparent)]
    Closed(#[from] SubmitError),
    #[error(transparent)]
    Rejected(#[from] StateImportError),
}

impl TransferStepError {
    /// Returns true if changes from the log may let the step succeed.
    pub(crate) fn needs_log(&self) -> bool {
        matches!(self, Self::Rejected(error) if error.needs_log())
    }
}

impl Handler<RunTransferStep> for LeaderActor {
    type Result = ();

    fn handle(&mut self, message: RunTransferStep, ctx: &mut Self::Context) {
        if let Some(message) = self.unless_fetching(message, ctx) {
            self.run_step(message, ctx);
        }
    }
}

impl ReadsItems for RunTransferStep {
    fn items(&self) -> Items<'_> {
        match &self.step {
            TransferStep::JoinPart { content: PartContent::Items { table, items, .. }, .. } => {
                Box::new(items.iter().map(move |(key, _)| (table, key)))
            }
            _ => Box::new(core::iter::empty()),
        }
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.run_step(*self, ctx);
    }
}

impl LeaderActor {
    fn run_step(&mut self, message: RunTransferStep, ctx: &mut Context<Self>) {
        let RunTransferStep { mut step, reply, capacity } = message;
        let dropped = self.drop_unlisted(&mut step);
        if matches!(dropped, Ok(true)) {
            self.schedule_flush(ctx);
            let (wake, has_capacity) = oneshot::channel();
            self.when_capacity_available(move || super::send_reply(wake, ()), ctx);
            return Self::spawn_then(ctx, has_capacity, move |leader, _, ctx| {
                leader.handle(RunTransferStep { step, reply, capacity }, ctx);
            });
        }
        match dropped.and_then(|_| self.step(step)) {
            Ok(streams) => {
                self.schedule_flush(ctx);
                self.when_durable(move |result| {
                    super::send_reply(
                        reply,
                        result.map(|()| streams).map_err(TransferStepError::from),
                    );
                });
            }
            Err(error) => {
                // Commit the items that were staged before the error, so that a repetition has room.
                self.schedule_flush(ctx);
                super::send_reply(reply, Err(error));
            }
        }
        self.when_capacity_available(move || super::send_reply(capacity, ()), ctx);
    }

    /// Drops some of the items that the donor has removed, before a part is joined. Returns true if more
    /// remain.
    fn drop_unlisted(&mut self, step: &mut TransferStep) -> Result<bool, TransferStepError> {
        // A full disk or overlay delays the sender instead of failing, as for shipped changes.
        if self.is_failed {
            return Err(SubmitError::Unknown.into());
        }
        if self.stopping.is_some() {
            return Err(SubmitError::Stopping.into());
        }
        let TransferStep::JoinPart { content, donor } = step else { return Ok(false) };
        Ok(self.states().prune_unlisted(content, donor).map_err(StateImportError::from)?)
    }

    fn step(&mut self, step: TransferStep) -> Result<Streams, TransferStepError> {
        match step {
            TransferStep::Begin => self.is_catching_up = true,
            TransferStep::End => self.is_catching_up = false,
            TransferStep::JoinPart { content, donor } => {
                let joined = self.states().import(content, &donor).inspect_err(|error| {
                    if error.is_refused() {
                        self.metrics.states_refused.inc();
                    }
                })?;
                self.metrics.states_joined.inc_by(joined);
            }
            TransferStep::Adopt(head) => return Ok(self.states().adopt(&head)?),
            TransferStep::GiveUp(seen) => return Ok(self.states().skip_lost_changes(&seen)?),
        }
        Ok(Streams::default())
    }
}

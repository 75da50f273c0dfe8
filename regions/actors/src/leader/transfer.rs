//! The leader performs the steps of a state transfer on the recipient.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::Streams;
use tombolo_replication::state_transfer::{CausalBound, Donor, PartContent, StateHead};
use tombolo_storage::{LargeJoin, StateImportError};

use super::fetching::{Items, ReadsItems};
use super::{ImportError, LeaderActor};

#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct RunTransferStep {
    pub(crate) step: TransferStep,
    pub(crate) reply: oneshot::Sender<Result<StepResult, ImportError>>,
}

#[derive(Debug, Default)]
pub(crate) struct StepResult {
    /// The streams that have advanced.
    pub(crate) adopted: Streams,
    /// The joins without which the step is not complete.
    pub(crate) large: Vec<LargeJoin>,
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
        let RunTransferStep { mut step, reply } = message;
        let dropped = self.drop_unlisted(&mut step);
        if matches!(dropped, Ok(true)) {
            self.schedule_flush(ctx);
            return self.handle_with_capacity(RunTransferStep { step, reply }, ctx);
        }
        let result = dropped.and_then(|_| self.step(step));
        self.reply_to_import(result, reply, ctx);
    }

    /// Drops some of the items that the donor has removed, before a part is joined. Returns true if more
    /// remain.
    fn drop_unlisted(&mut self, step: &mut TransferStep) -> Result<bool, ImportError> {
        self.check_running()?;
        let TransferStep::JoinPart { content, donor } = step else { return Ok(false) };
        Ok(self.states().prune_unlisted(content, donor).map_err(StateImportError::from)?)
    }

    fn step(&mut self, step: TransferStep) -> Result<StepResult, ImportError> {
        let mut result = StepResult::default();
        match step {
            TransferStep::Begin => self.is_catching_up = true,
            TransferStep::End => self.is_catching_up = false,
            TransferStep::JoinPart { content, donor } => {
                let imported = self.states().import(content, &donor)?;
                self.metrics.states_joined.inc_by(imported.changed);
                result.large = imported.large;
            }
            TransferStep::Adopt(head) => result.adopted = self.states().adopt(&head)?,
            TransferStep::GiveUp(seen) => {
                result.adopted = self.states().skip_lost_changes(&seen)?;
            }
        }
        Ok(result)
    }
}

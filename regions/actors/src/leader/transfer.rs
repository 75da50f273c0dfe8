//! The leader performs the steps of a state transfer on the recipient.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::Streams;
use tombolo_replication::scheduler::Ticket;
use tombolo_replication::state_transfer::{CausalBound, Donor, PartContent, StateHead};
use tombolo_storage::{LargeJoin, StateImportError};

use super::scheduled::{Items, Scheduled};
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

impl Scheduled for RunTransferStep {
    fn items(&self) -> Items<'_> {
        match &self.step {
            TransferStep::JoinPart { content: PartContent::Items { table, items, .. }, .. } => {
                Box::new(items.iter().map(move |(key, _)| (table, key)))
            }
            _ => Box::new(core::iter::empty()),
        }
    }

    fn run(self, _: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        let Self { mut step, reply } = self;
        let dropped = step.drop_unlisted(leader);
        if matches!(dropped, Ok(true)) {
            leader.schedule_flush(ctx);
            return leader.start_with_room(Self { step, reply }, ctx);
        }
        let result = dropped.and_then(|_| step.perform(leader));
        leader.reply_to_import(result, reply, ctx);
    }
}

impl TransferStep {
    /// Drops some of the items that the donor has removed, before a part is joined. Returns true if more
    /// remain.
    fn drop_unlisted(&mut self, leader: &mut LeaderActor) -> Result<bool, ImportError> {
        leader.check_running()?;
        let Self::JoinPart { content, donor } = self else { return Ok(false) };
        Ok(leader.states().prune_unlisted(content, donor).map_err(StateImportError::from)?)
    }

    fn perform(self, leader: &mut LeaderActor) -> Result<StepResult, ImportError> {
        let mut result = StepResult::default();
        match self {
            Self::Begin => leader.is_catching_up = true,
            Self::End => leader.is_catching_up = false,
            Self::JoinPart { content, donor } => {
                let imported = leader.states().import(content, &donor)?;
                leader.metrics.states_joined.inc_by(imported.changed);
                result.large = imported.large;
            }
            Self::Adopt(head) => result.adopted = leader.states().adopt(&head)?,
            Self::GiveUp(seen) => {
                #[cfg(feature = "planted-bugs")]
                let catalog = leader.machine.catalog().clone();
                result.adopted = leader.states().skip_lost_changes(&seen)?;
                #[cfg(feature = "planted-bugs")]
                crate::planted::forget_given_up(leader.states(), catalog)?;
            }
        }
        Ok(result)
    }
}

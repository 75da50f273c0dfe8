//! The leader performs the steps of a state transfer on the recipient.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::Streams;
use tombolo_replication::catch_up::{Content, Giver, Head, Seen};
use tombolo_storage::NotTaken;

use super::Leader;
use crate::error::SubmitError;

/// Performs one step. `reply` returns the adopted streams once the step is durable. The other channel fires
/// once the leader has capacity for more.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct TakeState {
    pub(crate) step: StateStep,
    pub(crate) reply: oneshot::Sender<Result<Streams, NotTakenOver>>,
    pub(crate) taken: oneshot::Sender<()>,
}

/// One step of a state transfer.
#[derive(Debug)]
pub(crate) enum StateStep {
    /// Stops accepting writes.
    Begin,
    /// Joins a part of the donor's state.
    Take { content: Content, giver: Box<Giver> },
    /// Adopts the donor's stream positions, after all parts have arrived.
    Adopt(Head),
    /// Gives up on missing changes that no region has any more.
    GiveUp(Seen),
    /// Accepts writes again.
    End,
}

/// The reason why a step failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotTakenOver {
    #[error(transparent)]
    Closed(#[from] SubmitError),
    #[error(transparent)]
    NotTaken(#[from] NotTaken),
}

impl NotTakenOver {
    /// Returns true if changes from the log may let the step succeed.
    pub(crate) fn wants_the_log(&self) -> bool {
        matches!(self, Self::NotTaken(error) if error.wants_the_log())
    }
}

impl Handler<TakeState> for Leader {
    type Result = ();

    fn handle(&mut self, message: TakeState, ctx: &mut Self::Context) {
        let TakeState { mut step, reply, taken } = message;
        let given_up = self.give_up_unlisted(&mut step);
        if matches!(given_up, Ok(true)) {
            self.schedule_flush(ctx);
            let (roomy, is_roomy) = oneshot::channel();
            self.when_roomy(move || super::answer(roomy, ()), ctx);
            return Self::once_done(ctx, is_roomy, move |leader, _, ctx| {
                leader.handle(TakeState { step, reply, taken }, ctx);
            });
        }
        match given_up.and_then(|_| self.step(step)) {
            Ok(streams) => {
                self.schedule_flush(ctx);
                self.when_durable(move |result| {
                    super::answer(reply, result.map(|()| streams).map_err(NotTakenOver::from));
                });
            }
            Err(error) => super::answer(reply, Err(error)),
        }
        self.when_roomy(move || super::answer(taken, ()), ctx);
    }
}

impl Leader {
    /// Drops some of the items that the donor has removed, before a part is joined. Returns true if more
    /// remain.
    fn give_up_unlisted(&mut self, step: &mut StateStep) -> Result<bool, NotTakenOver> {
        // A full disk or overlay delays the sender instead of failing, as for shipped changes.
        if self.is_failed {
            return Err(SubmitError::Unknown.into());
        }
        if self.stopping.is_some() {
            return Err(SubmitError::Stopping.into());
        }
        let StateStep::Take { content, giver } = step else { return Ok(false) };
        Ok(self.states().give_up_unlisted(content, giver).map_err(NotTaken::from)?)
    }

    fn step(&mut self, step: StateStep) -> Result<Streams, NotTakenOver> {
        match step {
            StateStep::Begin => self.is_catching_up = true,
            StateStep::End => self.is_catching_up = false,
            StateStep::Take { content, giver } => {
                let taken = self.states().take(content, &giver).inspect_err(|error| {
                    if error.is_refused() {
                        self.meters.states_refused.inc();
                    }
                })?;
                self.meters.states_joined.inc_by(taken);
            }
            StateStep::Adopt(head) => return Ok(self.states().adopt(&head)?),
            StateStep::GiveUp(seen) => return Ok(self.states().give_up(&seen)?),
        }
        Ok(Streams::default())
    }
}

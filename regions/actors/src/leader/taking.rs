//! Taking what a peer shows, for a region that catches up by state.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::Streams;
use tombolo_replication::catch_up::{Content, Giver, Head, Seen};
use tombolo_storage::NotTaken;

use super::Leader;
use crate::error::SubmitError;

/// Do this step. The reply comes when it is durable, with the streams that were adopted; `taken`
/// is told when there is room for another.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct TakeState {
    pub(crate) step: StateStep,
    pub(crate) reply: oneshot::Sender<Result<Streams, NotTakenOver>>,
    pub(crate) taken: oneshot::Sender<()>,
}

/// What is to be done.
#[derive(Debug)]
pub(crate) enum StateStep {
    /// Decide nothing from now on.
    Begin,
    /// Take a part of what the giver shows.
    Take { content: Content, giver: Box<Giver> },
    /// All of it is here: its streams are.
    Adopt(Head),
    /// Nobody has any more of these streams than was taken.
    GiveUp(Seen),
    /// Decide again.
    End,
}

/// Why something was not taken.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotTakenOver {
    #[error(transparent)]
    Closed(#[from] SubmitError),
    #[error(transparent)]
    NotTaken(#[from] NotTaken),
}

impl NotTakenOver {
    /// Whether the log may bring what makes it possible.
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
    /// Gives up a piece of what was removed elsewhere before a part is taken; answers whether there is more.
    fn give_up_unlisted(&mut self, step: &mut StateStep) -> Result<bool, NotTakenOver> {
        // A full disk or overlay is waited for, as by what other regions ship.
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

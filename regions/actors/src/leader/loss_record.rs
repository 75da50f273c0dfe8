//! The leader stages the [record of a loss](tombolo_replication::LossRecords).

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::Loss;

use super::{CommitWaiter, LeaderActor, send_reply};
use crate::error::SubmitError;

/// Records a loss. The reply comes once the record is durable.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct RecordLoss {
    pub(crate) loss: Loss,
    pub(crate) reply: oneshot::Sender<Result<(), SubmitError>>,
}

impl Handler<RecordLoss> for LeaderActor {
    type Result = ();

    fn handle(&mut self, RecordLoss { loss, reply }: RecordLoss, ctx: &mut Self::Context) {
        self.record_start(ctx);
        if let Some(error) = self.record_error() {
            return send_reply(reply, Err(error));
        }
        if self.has_unstaged_change() {
            return send_reply(reply, Err(SubmitError::Overloaded));
        }
        match self.machine.record_loss(self.clock.now_ms(), loss) {
            Ok(change) => {
                let waiter = CommitWaiter::Other(Box::new(|result| send_reply(reply, result)));
                self.stage(change, None, ctx, waiter);
            }
            Err(refusal) => send_reply(reply, Err(SubmitError::Refused(refusal))),
        }
    }
}

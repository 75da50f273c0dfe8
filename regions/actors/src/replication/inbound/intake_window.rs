//! The intake window bounds the inputs that one connection has queued at the intake.
//!
//! The intake may wait a whole disk sync for the leader. The connection keeps reading meanwhile, so that
//! everything it reads shares the next sync.

use std::collections::VecDeque;

use actix::Addr;
use tokio::sync::oneshot::{self, error::TryRecvError};
use tombolo_causality::ReplicaId;
use tombolo_protocol::RefusalCode;
use tombolo_replication::intake::{BatchRefusal, Input};

use crate::leader::intake::{DeliverInput, IntakeActor};
use crate::peers::connection::ConnectionError;

/// Reading pauses at this much decoded input until the intake replies.
const UNANSWERED_BYTES_MAX: usize = 2 << 20;
/// The overhead counted for each input.
const INPUT_BYTES: usize = 1 << 10;

/// One connection's inputs that await the intake's reply.
#[derive(Debug, Default)]
pub(super) struct IntakeWindow {
    /// Reply channels and sizes, oldest first.
    inputs: VecDeque<(oneshot::Receiver<Result<(), BatchRefusal>>, usize)>,
    bytes: usize,
}

impl IntakeWindow {
    /// Sends an input to the intake. Fails if it or an earlier one was refused. A later refusal surfaces with
    /// the peer's next input, at the latest a heartbeat.
    pub(super) async fn send(
        &mut self,
        intake: &Addr<IntakeActor>,
        input: Input,
    ) -> Result<(), ConnectionError> {
        self.collect_replies().await?;
        let (reply, answer) = oneshot::channel();
        let bytes = bytes_of(&input);
        intake.send(DeliverInput { input, reply }).await.map_err(|_| ConnectionError::Stopped)?;
        self.inputs.push_back((answer, bytes));
        self.bytes += bytes;
        self.collect_replies().await
    }

    /// Collects the available replies, and waits for more while the window is full.
    async fn collect_replies(&mut self) -> Result<(), ConnectionError> {
        while let Some((answer, bytes)) = self.inputs.front_mut() {
            let answered = match answer.try_recv() {
                Err(TryRecvError::Empty) if self.bytes < UNANSWERED_BYTES_MAX => break,
                Err(TryRecvError::Empty) => answer.await.ok(),
                answered => answered.ok(),
            };
            self.bytes -= *bytes;
            self.inputs.pop_front();
            answered.ok_or(ConnectionError::Stopped)?.map_err(|reason| refusing(&reason))?;
        }
        Ok(())
    }
}

fn bytes_of(input: &Input) -> usize {
    INPUT_BYTES
        + match input {
            Input::Received { batch, .. } => batch.memory_bytes(),
            Input::Heartbeat { vector, .. } => vector.len() * size_of::<(ReplicaId, u64)>(),
            _ => 0,
        }
}

fn refusing(reason: &BatchRefusal) -> ConnectionError {
    let code = match reason {
        BatchRefusal::Forked { .. } | BatchRefusal::OwnFuture { .. } => RefusalCode::Forked,
        _ => RefusalCode::Malformed,
    };
    ConnectionError::Refusing { code, detail: reason.to_string() }
}

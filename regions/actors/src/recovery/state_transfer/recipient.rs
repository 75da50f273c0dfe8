//! The recipient drives the state machine of a state transfer and performs its actions.

use core::pin::Pin;
use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tombolo_protocol::limits::STREAMS_MAX;
use tombolo_replication::state_transfer::EndOfLog;
use tombolo_replication::state_transfer::coordinator::{
    TransferAction, TransferContext, TransferCoordinator, TransferEvent,
};
use tombolo_replication::{Streams, intake};
use tombolo_storage::disk::Disk;
use tombolo_storage::{PendingTransfer, StorageError, with_causes};

use super::donor_client::{DonorClient, DonorConnection};
use crate::host;
use crate::host::clock::monotonic_ms;
use crate::host::watch;
use crate::leader::intake::{IntakeActor, deliver_to_intake};
use crate::leader::{LeaderActor, RunTransferStep, TransferStep, TransferStepError};
use crate::status::transfer_status::TransferStatus;

const WRITE_RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct TransferRecipient {
    pub(crate) donors: Arc<DonorClient>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) intake: Addr<IntakeActor>,
    pub(crate) published: watch::Receiver<u64>,
}

/// The region is stopping: a thread has ended, or the disk has failed.
#[derive(Debug)]
struct Stopped;

/// A step that the leader is performing. It yields the resulting event.
type Step = Pin<Box<dyn Future<Output = Result<TransferEvent, Stopped>>>>;

#[derive(Default)]
struct InProgress {
    connection: Option<DonorConnection>,
    step: Option<Step>,
}

impl TransferRecipient {
    /// Resumes `pending`, then runs a transfer whenever the peers' logs cannot supply missing changes.
    pub(crate) async fn run(
        mut self,
        pending: Option<PendingTransfer>,
        gaps: mpsc::Receiver<EndOfLog>,
    ) {
        let pending = pending.map(|PendingTransfer { from, goal }| (from, goal));
        // The task is essential, so its end stops the region.
        self.drive(TransferCoordinator::resume(STREAMS_MAX, pending), gaps).await.ok();
    }

    async fn drive(
        &mut self,
        mut machine: TransferCoordinator,
        mut gaps: mpsc::Receiver<EndOfLog>,
    ) -> Result<core::convert::Infallible, Stopped> {
        let mut in_progress = InProgress::default();
        loop {
            let event = self.next(&machine, &mut in_progress, &mut gaps).await?;
            for action in self.decide(&mut machine, event) {
                self.perform(action, &mut in_progress).await?;
            }
        }
    }

    async fn next(
        &mut self,
        machine: &TransferCoordinator,
        in_progress: &mut InProgress,
        gaps: &mut mpsc::Receiver<EndOfLog>,
    ) -> Result<TransferEvent, Stopped> {
        let InProgress { connection, step } = in_progress;
        let due_ms = machine.due_ms();
        let due = due_ms.map_or(0, |due_ms| due_ms.saturating_sub(monotonic_ms()));
        tokio::select! {
            biased;
            end = gaps.recv() => end.map(TransferEvent::OutOfLog).ok_or(Stopped),
            received = async { Some(connection.as_mut()?.receive().await) }, if connection.is_some() => {
                Ok(match received {
                    Some(Ok(event)) => event,
                    Some(Err(error)) => {
                        tracing::info!(%error, "state transfer failed; retrying");
                        *connection = None;
                        TransferEvent::Disconnected
                    }
                    None => TransferEvent::Disconnected,
                })
            }
            done = async { Some(step.as_mut()?.await) }, if step.is_some() => {
                *step = None;
                done.unwrap_or(Err(Stopped))
            }
            changed = self.published.changed(), if machine.watches_visibility() => {
                changed.map(|()| TransferEvent::Poll).map_err(|_| Stopped)
            }
            () = sleep(Duration::from_millis(due)), if due_ms.is_some() => Ok(TransferEvent::Poll),
        }
    }

    fn decide(
        &self,
        machine: &mut TransferCoordinator,
        event: TransferEvent,
    ) -> Vec<TransferAction> {
        let (view, peers) = (self.donors.views.load_full(), self.donors.peers());
        let mut knowledge = self.transfer.locked();
        let context = TransferContext {
            now_ms: monotonic_ms(),
            starts: knowledge.starts,
            visible: view.vector(),
            peers: &peers,
            adoptable: &|head| {
                let ours = (&view.position().streams, &**view.exceptions());
                head.adoptable(self.donors.own, ours).map(drop)
            },
        };
        let actions = machine.handle(&context, event);
        knowledge.seen = machine.reported();
        actions
    }

    async fn perform(
        &self,
        action: TransferAction,
        in_progress: &mut InProgress,
    ) -> Result<(), Stopped> {
        match action {
            TransferAction::Request { from, pull } => {
                let connection = &mut in_progress.connection;
                connection.get_or_insert_with(|| self.donors.connect(from)).request(pull);
            }
            TransferAction::Disconnect(because) => {
                in_progress.connection = None;
                if let Some(reason) = because {
                    tracing::warn!(%reason, "state transfer aborted");
                }
            }
            TransferAction::Persist { from, goal } => {
                let pending = PendingTransfer { from, goal };
                self.write(move |disk| pending.write(disk)).await?;
            }
            TransferAction::Suspend => {
                tracing::warn!("state transfer started; requests for data get 503 until it ends");
                self.transfer.begin();
                // The intake replies once the leader has accepted all earlier changes.
                deliver_to_intake(&self.intake, intake::Input::TransferStarted)
                    .await
                    .ok_or(Stopped)?
                    .ok();
                self.step(TransferStep::Begin).await?.map_err(|_| Stopped)?;
            }
            TransferAction::Merge { content, donor } => {
                let step = TransferStep::JoinPart { content, donor: Box::new(donor) };
                in_progress.step = Some(self.start_step(step, TransferEvent::Merged));
            }
            TransferAction::Adopt(head) => {
                in_progress.step =
                    Some(self.start_step(TransferStep::Adopt(head), TransferEvent::Adopted));
            }
            TransferAction::GiveUp(seen) => {
                tracing::error!(streams = ?seen.streams.vector(), "no region holds these changes");
                in_progress.step =
                    Some(self.start_step(TransferStep::GiveUp(seen), TransferEvent::GivenUp));
            }
            TransferAction::End => {
                self.write(PendingTransfer::remove).await?;
                self.step(TransferStep::End).await?.map_err(|_| Stopped)?;
                self.transfer.end();
                tracing::info!("state transfer finished");
            }
        }
        Ok(())
    }

    /// Sends a step to the leader. Resumes the intake if the step advances streams or needs changes from the
    /// log.
    fn start_step(&self, step: TransferStep, done: TransferEvent) -> Step {
        let (step, intake) = (self.step(step), self.intake.clone());
        Box::pin(async move {
            let result = step.await?;
            let streams = match &result {
                Ok(_) if done == TransferEvent::Merged => None,
                Ok(streams) => Some(streams.clone()),
                Err(error) => error.needs_log().then(Streams::default),
            };
            if let Some(streams) = streams {
                let sent = deliver_to_intake(&intake, intake::Input::Adopted { streams }).await;
                // The intake never refuses this input.
                sent.ok_or(Stopped)?.ok();
            }
            Ok(event(result, done))
        })
    }

    /// Retries `write` while a resource is exhausted. Later actions must wait for it.
    async fn write(
        &self,
        write: impl Fn(&dyn Disk) -> Result<(), StorageError> + Clone + Send + 'static,
    ) -> Result<(), Stopped> {
        loop {
            let (disk, write) = (Arc::clone(&self.disk), write.clone());
            let written = host::blocking(move || write(&*disk)).await;
            let Err(error) = written.map_err(|_| Stopped)? else { return Ok(()) };
            let reason = with_causes(&error);
            if error.exhausted().is_none() {
                tracing::error!(
                    reason,
                    "cannot save the state transfer's progress; stopping the region"
                );
                return Err(Stopped);
            }
            tracing::warn!(
                reason,
                "cannot save the state transfer's progress; waiting for disk space or file descriptors"
            );
            sleep(WRITE_RETRY_INTERVAL).await;
        }
    }

    /// Sends a step to the leader. Returns once it is durable and the leader has capacity for another.
    fn step(
        &self,
        step: TransferStep,
    ) -> impl Future<Output = Result<Result<Streams, TransferStepError>, Stopped>> + 'static {
        let ((reply, done), (capacity, has_capacity)) = (oneshot::channel(), oneshot::channel());
        let sent = self.leader.send(RunTransferStep { step, reply, capacity });
        async move {
            sent.await.map_err(|_| Stopped)?;
            let done = done.await.map_err(|_| Stopped)?;
            has_capacity.await.map_err(|_| Stopped)?;
            Ok(done)
        }
    }
}

/// Returns `done` if the step succeeded, and a refusal otherwise.
fn event(result: Result<Streams, TransferStepError>, done: TransferEvent) -> TransferEvent {
    match result {
        Ok(_) => done,
        Err(reason) => {
            tracing::warn!(%reason, "cannot merge a peer's snapshot");
            TransferEvent::Refused
        }
    }
}

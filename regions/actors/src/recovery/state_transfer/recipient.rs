//! The recipient drives the state machine of a state transfer and performs its actions.

use core::pin::Pin;
use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tombolo_causality::RegionId;
use tombolo_protocol::limits::STREAMS_MAX;
use tombolo_protocol::{BatchFrame, Frame};
use tombolo_replication::state_transfer::PartContent;
use tombolo_replication::state_transfer::coordinator::{
    TransferAction, TransferContext, TransferCoordinator, TransferEvent,
};
use tombolo_replication::{LossCause, Streams, intake};
use tombolo_storage::disk::Disk;
use tombolo_storage::{Exhausted, PendingTransfer, Spool, StorageError, with_causes};

use super::donor_client::{DonorClient, DonorConnection, DonorEvent};
use super::replay::SpoolReplay;
use super::spool::{SharedSpool, SpoolOptions};
use crate::host;
use crate::host::clock::monotonic_ms;
use crate::host::watch;
use crate::leader::intake::{IntakeActor, deliver_to_intake};
use crate::leader::{ImportError, LeaderActor, RunTransferStep, TransferStep, join_beside};
use crate::status::health::RegionHealth;
use crate::status::loss_status::LossStatus;
use crate::status::metrics::RegionMetrics;
use crate::status::transfer_status::TransferStatus;

/// No further part is taken while one with this much memory is merged. The next may be as large.
const LONE_PART_BYTES: usize = 16 << 20;

const WRITE_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The longest pause between two events while there is a spool. The disk may have filled, or the donor returned.
const SPOOL_POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) struct TransferRecipient {
    pub(crate) donors: Arc<DonorClient>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) spool: SpoolOptions,
    pub(crate) health: Arc<RegionHealth>,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) losses: Arc<LossStatus>,
    pub(crate) metrics: Arc<RegionMetrics>,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) intake: Addr<IntakeActor>,
    pub(crate) published: watch::Receiver<u64>,
}

/// The region is stopping: a thread has ended, or the disk has failed.
#[derive(Debug)]
pub(super) struct Stopped;

/// A step of the leader, or the replay of the spool. It yields the resulting event.
type PendingStep = Pin<Box<dyn Future<Output = Result<TransferEvent, Stopped>>>>;

#[derive(Default)]
struct InProgress {
    connection: Option<DonorConnection>,
    step: Option<PendingStep>,
    /// The memory of the items that `step` merges.
    merged_bytes: usize,
    spool: Option<SharedSpool>,
    /// The batch of the current event.
    batch: Option<BatchFrame>,
    replay: Option<PendingStep>,
    /// The event that an action has caused.
    next_event: Option<TransferEvent>,
}

impl TransferRecipient {
    /// Resumes `pending`, then runs a transfer whenever the peers' logs cannot supply missing changes.
    pub(crate) async fn run(
        mut self,
        pending: Option<PendingTransfer>,
        gaps: mpsc::Receiver<TransferEvent>,
    ) {
        let pending = pending.map(|PendingTransfer { from, goal }| (from, goal));
        // The task is essential, so its end stops the region.
        self.drive(TransferCoordinator::resume(STREAMS_MAX, pending), gaps).await.ok();
    }

    async fn drive(
        &mut self,
        mut machine: TransferCoordinator,
        mut gaps: mpsc::Receiver<TransferEvent>,
    ) -> Result<core::convert::Infallible, Stopped> {
        let mut in_progress = InProgress::default();
        loop {
            if self
                .spool
                .disk_space
                .as_ref()
                .is_some_and(|space| space.exhausted() == Some(Exhausted::Space))
            {
                self.free_spool(&in_progress).await?;
            }
            let event = match in_progress.next_event.take() {
                Some(event) => event,
                None => self.next(&machine, &mut in_progress, &mut gaps).await?,
            };
            for action in self.decide(&mut machine, event) {
                self.perform(action, &mut in_progress).await?;
            }
        }
    }

    async fn next(
        &mut self,
        machine: &TransferCoordinator,
        in_progress: &mut InProgress,
        gaps: &mut mpsc::Receiver<TransferEvent>,
    ) -> Result<TransferEvent, Stopped> {
        let InProgress { connection, step, merged_bytes, spool, batch, replay, .. } = in_progress;
        let reads = connection.is_some() && machine.has_room() && *merged_bytes < LONE_PART_BYTES;
        let due_ms = machine.due_ms();
        let due = due_ms.map_or(0, |due_ms| due_ms.saturating_sub(monotonic_ms()));
        tokio::select! {
            biased;
            gap = gaps.recv() => gap.ok_or(Stopped),
            done = async { Some(step.as_mut()?.await) }, if step.is_some() => {
                *step = None;
                *merged_bytes = 0;
                done.unwrap_or(Err(Stopped))
            }
            done = async { Some(replay.as_mut()?.await) }, if replay.is_some() => {
                *replay = None;
                done.unwrap_or(Err(Stopped))
            }
            received = async { Some(connection.as_mut()?.receive().await) }, if reads => {
                Ok(match received {
                    Some(Ok(DonorEvent { event, batch: logged })) => {
                        *batch = logged;
                        event
                    }
                    Some(Err(error)) => {
                        tracing::info!(%error, "state transfer failed; retrying");
                        *connection = None;
                        TransferEvent::Disconnected
                    }
                    None => TransferEvent::Disconnected,
                })
            }
            changed = self.published.changed(), if machine.watches_visibility() => {
                changed.map(|()| TransferEvent::Poll).map_err(|_| Stopped)
            }
            () = sleep(Duration::from_millis(due)), if due_ms.is_some() => Ok(TransferEvent::Poll),
            () = sleep(SPOOL_POLL_INTERVAL), if spool.is_some() => Ok(TransferEvent::Poll),
        }
    }

    fn decide(
        &self,
        machine: &mut TransferCoordinator,
        event: TransferEvent,
    ) -> Vec<TransferAction> {
        let view = self.donors.views.load_full();
        let peers = self.donors.peers();
        let mut knowledge = self.transfer.locked();
        let context = TransferContext {
            now_ms: monotonic_ms(),
            starts: knowledge.starts,
            own: self.donors.own,
            visible: view.vector(),
            losses: view.catalog().losses(),
            is_impaired: self.health.is_storage_impaired(),
            peers: &peers,
            adoptable: &|head| {
                let ours = (&view.position().streams, &**view.exceptions());
                head.adoptable(self.donors.own, ours).map(drop)
            },
        };
        let actions = machine.handle(&context, event);
        knowledge.seen = machine.reported();
        self.transfer.set_progress(machine.progress());
        actions
    }

    async fn perform(
        &self,
        action: TransferAction,
        in_progress: &mut InProgress,
    ) -> Result<(), Stopped> {
        match action {
            TransferAction::ReportStall { from, origin } => {
                self.metrics.stall_transfers.inc();
                tracing::warn!(donor = %from, %origin, "no journal delivers a stalled stream; asking for a peer's state");
            }
            TransferAction::Request { from, pull } => {
                self.request(from, Frame::Pull(pull), in_progress);
            }
            TransferAction::RequestAll { from, pulls } => {
                self.request(from, Frame::PullAll(pulls), in_progress);
            }
            TransferAction::Follow { from, after } => {
                if in_progress.spool.is_none() {
                    tracing::info!(donor = %from, "spooling the donor's log");
                    in_progress.spool = Some(SharedSpool::new(&self.spool, &self.transfer));
                }
                self.request(from, Frame::Follow { after }, in_progress);
            }
            TransferAction::Spool => Self::append(in_progress).await?,
            TransferAction::Replay { from } => {
                in_progress.replay =
                    in_progress.spool.clone().map(|spool| self.start_replay(from, spool));
            }
            TransferAction::DiscardSpool => {
                in_progress.replay = None;
                if let Some(spool) = in_progress.spool.take() {
                    spool.with(Spool::discard).await?;
                }
            }
            TransferAction::Disconnect(because) => {
                in_progress.connection = None;
                if let Some(reason) = because {
                    tracing::warn!(%reason, "state transfer aborted");
                }
            }
            TransferAction::Persist { from, goal } => {
                let pending = PendingTransfer { from, goal };
                self.write(move |disk| pending.write(disk), in_progress).await?;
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
                if matches!(content, PartContent::StateHead(_)) {
                    self.transfer.count_copy();
                }
                in_progress.merged_bytes = content.item_bytes();
                let step = TransferStep::JoinPart { content, donor: Box::new(donor) };
                in_progress.step = Some(self.start_step(step, TransferEvent::Merged));
            }
            TransferAction::Adopt(head) => {
                in_progress.step =
                    Some(self.start_step(TransferStep::Adopt(head), TransferEvent::Adopted));
            }
            TransferAction::GiveUp(seen) => {
                tracing::error!(streams = ?seen.streams.vector(), "no region holds these changes");
                self.note_partial_copy(&seen.streams).await;
                in_progress.step =
                    Some(self.start_step(TransferStep::GiveUp(seen), TransferEvent::GivenUp));
            }
            TransferAction::End => {
                self.write(PendingTransfer::remove, in_progress).await?;
                self.step(TransferStep::End).await?.map_err(|_| Stopped)?;
                if !self.donors.views.load().vector().is_empty() {
                    self.transfer.record_cluster_data();
                }
                self.transfer.end();
                tracing::info!("state transfer finished");
            }
        }
        Ok(())
    }

    /// Notes the loss before the `lost` streams are given up, so that a crash cannot hide it.
    async fn note_partial_copy(&self, lost: &Streams) {
        if !self.donors.views.load().catalog().gate().allows(LossCause::Partial.protocol_min()) {
            return;
        }
        for (origin, _) in lost.iter().filter(|(origin, _)| !origin.is_agreed()) {
            self.losses.tracker().handle_partial_copy(origin.region, self.losses.now_ms());
            self.losses.added.notify_one();
        }
        // The recorder of losses repeats a write that has failed.
        if let Err(error) = self.losses.store().await {
            tracing::warn!(
                error = with_causes(&error),
                "cannot write the file of unrecorded losses"
            );
        }
    }

    fn request(&self, donor: RegionId, request: Frame, in_progress: &mut InProgress) {
        in_progress.connection.get_or_insert_with(|| self.donors.connect(donor)).request(request);
    }

    /// Adds the batch of the current event to the spool.
    async fn append(in_progress: &mut InProgress) -> Result<(), Stopped> {
        let Some(batch) = in_progress.batch.take() else { return Ok(()) };
        let Some(spool) = &in_progress.spool else { return Ok(()) };
        if let Err(reason) = spool.with(|spool| spool.append(batch)).await? {
            tracing::warn!(%reason, "cannot spool the donor's log; another copy may follow");
            in_progress.next_event = Some(TransferEvent::SpoolClosed);
        }
        Ok(())
    }

    /// Gives the spool's disk space to the state, which could otherwise wait for it for ever.
    async fn free_spool(&self, in_progress: &InProgress) -> Result<(), Stopped> {
        let Some(spool) = &in_progress.spool else { return Ok(()) };
        let bytes = self.transfer.spool_bytes();
        if bytes > 0 {
            tracing::warn!(
                bytes,
                "deleting the spool, because the disk is full; another copy may follow"
            );
            spool.with(Spool::discard).await?;
        }
        Ok(())
    }

    fn start_replay(&self, donor: RegionId, spool: SharedSpool) -> PendingStep {
        let replay = SpoolReplay {
            donor,
            spool,
            window_bytes: self.spool.window_bytes,
            donors: Arc::clone(&self.donors),
            intake: self.intake.clone(),
            leader: self.leader.clone(),
        };
        Box::pin(async { replay.run().await.map(|()| TransferEvent::Replayed) })
    }

    /// Sends a step to the leader. Resumes the intake if the step advances streams or needs changes from the
    /// log.
    fn start_step(&self, step: TransferStep, done: TransferEvent) -> PendingStep {
        let step = self.step(step);
        let intake = self.intake.clone();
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
        in_progress: &InProgress,
    ) -> Result<(), Stopped> {
        loop {
            let disk = Arc::clone(&self.disk);
            let write = write.clone();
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
            if self.spool.disk_space.is_some() && error.exhausted() == Some(Exhausted::Space) {
                self.free_spool(in_progress).await?;
            }
            sleep(WRITE_RETRY_INTERVAL).await;
        }
    }

    /// Sends a step to the leader. Returns once it is durable and the leader has capacity for another.
    fn step(
        &self,
        step: TransferStep,
    ) -> impl Future<Output = Result<Result<Streams, ImportError>, Stopped>> + 'static {
        let (reply, done) = oneshot::channel();
        let sent = self.leader.send(RunTransferStep { step, reply });
        let leader = self.leader.clone();
        let metrics = Arc::clone(&self.metrics);
        async move {
            sent.await.map_err(|_| Stopped)?;
            let done = done.await.map_err(|_| Stopped)?;
            let completed = async {
                let result = done?;
                for join in result.large {
                    join_beside(&leader, join).await?;
                }
                Ok(result.adopted)
            };
            let completed = completed.await;
            if completed.as_ref().is_err_and(ImportError::is_refused) {
                metrics.states_refused.inc();
            }
            Ok(completed)
        }
    }
}

/// Returns `done` if the step succeeded, and a refusal otherwise.
fn event(result: Result<Streams, ImportError>, done: TransferEvent) -> TransferEvent {
    match result {
        Ok(_) => done,
        Err(reason) => {
            tracing::warn!(%reason, "cannot merge a peer's snapshot");
            TransferEvent::Refused
        }
    }
}

//! The driver runs the agreement's state machine and syncs the voter's state.
//!
//! On a full disk it sends nothing until the state is written. The other voters continue without it.

use core::convert::Infallible;
use core::time::Duration;
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tombolo_agreement::{
    AgreementError, NodeStep, RaftParticipant, RegionFacts, Status, VoterState,
};
use tombolo_storage::disk::Disk;
use tombolo_storage::{SPACE_RETRY_INTERVAL, StorageError, voter_state};

use super::{AgreementHandle, AgreementInput, INPUTS_MAX, LocalMember};
use crate::host;
use crate::host::watch;
use crate::status::loss_status::LossStatus;

/// The task that owns the agreement's state machine.
#[derive(Debug)]
pub(crate) struct AgreementDriver {
    pub(super) node: RaftParticipant,
    pub(super) agreement: Arc<AgreementHandle>,
    pub(super) inputs: mpsc::Receiver<AgreementInput>,
    pub(super) publish: watch::Sender<Arc<Status>>,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) tick: Duration,
}

#[derive(Debug, thiserror::Error)]
enum DriverError {
    #[error(transparent)]
    Machine(#[from] AgreementError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Thread(#[from] tokio::task::JoinError),
}

impl AgreementDriver {
    /// Runs until an error, which stops the region. `member` is `None` on a witness.
    pub(crate) async fn run(mut self, member: Option<LocalMember>) {
        let Err(error) = self.drive(member).await;
        let error = &error as &dyn std::error::Error;
        tracing::error!(error, "the Raft task failed; stopping the region");
    }

    async fn drive(&mut self, mut member: Option<LocalMember>) -> Result<Infallible, DriverError> {
        let mut ticks = interval(self.tick);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut reads = self.agreement.reads.subscribe();
        let mut catalog = member.as_ref().map(|member| member.membership.watch_catalog());
        let transport = Arc::clone(&self.agreement.transport);
        let losses = member.as_ref().map(|member| Arc::clone(&member.membership_status.losses));
        let mut inputs = Vec::new();
        let mut ticked = Duration::ZERO;
        loop {
            tokio::select! {
                biased;
                due = ticks.tick() => {
                    // A late tick shifts all later ones, and the links follow.
                    ticked += self.tick;
                    transport.links.cadence.set_origin(due.checked_sub(ticked));
                    self.node.tick();
                    transport.dial_missing();
                }
                _ = self.inputs.recv_many(&mut inputs, INPUTS_MAX) => {
                    if inputs.iter().all(|input| self.is_repetition(input)) {
                        inputs.drain(..).try_for_each(|input| self.handle_input(input))?;
                        continue;
                    }
                }
                Ok(()) = reads.changed() => {}
                Some(()) = async { catalog.as_mut()?.changed().await.ok() } => {}
            }
            transport.set_gate(member.as_ref().map(|it| it.membership.gate()).unwrap_or_default());
            let facts = member.as_mut().map(LocalMember::facts).unwrap_or_default();
            self.node.observe(RegionFacts { connected: transport.connected(), ..facts });
            self.node.read(*reads.borrow_and_update());
            inputs.drain(..).try_for_each(|input| self.handle_input(input))?;
            self.perform(losses.as_ref()).await?;
        }
    }

    fn is_repetition(&self, input: &AgreementInput) -> bool {
        matches!(input, AgreementInput::Packet(_, packet) if self.node.is_repetition(packet))
    }

    fn handle_input(&mut self, input: AgreementInput) -> Result<(), AgreementError> {
        match input {
            AgreementInput::Packet(via, packet) => self.node.receive(via, *packet)?,
            AgreementInput::Propose(proposal) => self.node.propose(*proposal)?,
            AgreementInput::TakeLead => self.node.take_lead()?,
            AgreementInput::DeclareLost(region) => self.node.declare_lost(region),
            AgreementInput::WithdrawLoss(region) => self.node.withdraw_loss(region),
            AgreementInput::Connections => {
                self.node.set_witnesses(self.agreement.transport.witnesses());
            }
        }
        Ok(())
    }

    async fn perform(&mut self, losses: Option<&Arc<LossStatus>>) -> Result<(), DriverError> {
        loop {
            match self.node.poll()? {
                NodeStep::Persist(durable) => {
                    self.persist(durable.into(), losses).await?;
                    self.node.synced();
                }
                NodeStep::Proceed(packets, status) => {
                    for (via, packet) in packets {
                        self.agreement.transport.send(via, packet);
                    }
                    self.publish_status(*status);
                    return Ok(());
                }
            }
        }
    }

    async fn persist(
        &mut self,
        durable: Arc<VoterState>,
        losses: Option<&Arc<LossStatus>>,
    ) -> Result<(), DriverError> {
        let to_notify = losses.filter(|_| self.node.has_earlier_voter());
        loop {
            match write_voter_state(Arc::clone(&self.disk), Arc::clone(&durable), to_notify).await {
                Err(DriverError::Storage(error)) if error.exhausted().is_some() => {
                    let before = Status::clone(&self.agreement.status());
                    self.publish_status(Status { leadership: None, stream: None, ..before });
                    sleep(SPACE_RETRY_INTERVAL).await;
                    // Drop queued inputs: they are stale, and their senders repeat them.
                    while self.inputs.try_recv().is_ok() {}
                }
                written => return written,
            }
        }
    }

    fn publish_status(&self, status: Status) {
        let before = self.agreement.status();
        if *before == status {
            return;
        }
        let leader = status.leadership.map(|it| it.leader);
        let term = status.term;
        if before.leadership != status.leadership || before.voters() != status.voters() {
            let leader = leader.map(tracing::field::display);
            let voters = status.voters();
            tracing::info!(leader, term, ?voters, "Raft leader or voters changed");
        }
        self.publish.send_replace(Arc::new(status));
    }
}

/// Writes the voter's state; durable at return. `to_notify` first stores that the region had an earlier voter.
///
/// The leader soon removes that voter's seat. After a crash, nothing else would show that the directory has replaced another.
async fn write_voter_state(
    disk: Arc<dyn Disk>,
    durable: Arc<VoterState>,
    to_notify: Option<&Arc<LossStatus>>,
) -> Result<(), DriverError> {
    if let Some(losses) = to_notify {
        losses.tracker().handle_earlier_voter(losses.now_ms());
        losses.store().await?;
    }
    Ok(host::blocking(move || voter_state::write(&*disk, &durable)).await??)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::VersionVector;
    use tombolo_replication::{
        Catalog, LossCause, LossContext, LossEvidence, LossTracker, StartFindings, StartRole,
    };
    use tombolo_storage::disk::RealDisk;
    use tombolo_storage::loss_evidence;

    use super::*;

    #[tokio::test]
    async fn the_loss_that_an_earlier_voter_shows_is_stored_before_the_voters_state() {
        let folder = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(folder.path()).unwrap());
        let running = "a:ffffffffffffffff:0".parse().unwrap();
        let findings = StartFindings {
            stored: None,
            running,
            cause: None,
            needs_transfer: false,
            has_joined_group: false,
            role: StartRole::Member,
        };
        let context =
            LossContext { catalog: &Catalog::default(), applied: &VersionVector::new(), now_ms: 0 };
        let losses = Arc::new(LossStatus::new(running, Arc::clone(&disk)));
        *losses.tracker() = LossTracker::start(LossEvidence::default(), findings, context);
        // A folder with the name of the state's file makes its write fail.
        disk.create_folder("agreement").unwrap();

        write_voter_state(Arc::clone(&disk), Arc::default(), Some(&losses)).await.unwrap_err();
        let stored = loss_evidence::read(&*disk).unwrap();
        let causes: Vec<_> = stored.unrecorded.iter().map(|loss| loss.cause).collect();
        assert_eq!(causes, [LossCause::Empty]);
    }
}

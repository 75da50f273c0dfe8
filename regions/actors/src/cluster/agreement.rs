//! These tasks run the agreement's state machine, on members and witnesses alike.
//!
//! ```text
//! CatalogOrder ─ proposals, reads ─▶ Driver ─ packets ─▶ Transport ═▶ peers
//!      ▲                              │  └─ state ─▶ disk
//!      └─────────── status ◀──────────┴─ agreed changes ─▶ IntakeActor ─▶ LeaderActor
//! ```

mod driver;
mod member;
mod transport;

use std::sync::Arc;

use tokio::sync::{Mutex, mpsc};
use tombolo_agreement::{Options, Packet, Proposal, RaftParticipant, Role, Status, VoterState};
use tombolo_causality::{Partition, RegionId, ReplicaId};
use tombolo_replication::space::SpaceId;
use tombolo_settings::Settings;
use tombolo_storage::disk::Disk;
use tombolo_storage::{StorageError, voter_state, with_causes};

pub(crate) use self::driver::AgreementDriver;
pub(crate) use self::member::LocalMember;
pub(crate) use self::transport::Transport;
use crate::error::{StartError, SubmitError};
use crate::host::clock::{ms, random, wall_ms};
use crate::host::watch;
use crate::peers::links::Links;
use crate::status::spaces::SpacesStatus;

/// The capacity of the driver's queue. Senders wait while it is full.
const INPUTS_MAX: usize = 256;

#[derive(Debug)]
pub(crate) enum AgreementInput {
    /// A packet arrived on the connection with that region.
    Packet(RegionId, Box<Packet>),
    /// A connection has begun or ended, or the witnesses have changed.
    Connections,
    Propose(Box<Proposal>),
    /// The leader is heard, but cannot serve.
    TakeLead,
    DeclareLost(RegionId),
    WithdrawLoss(RegionId),
}

/// The handle of a running driver.
#[derive(Debug)]
pub(crate) struct AgreementHandle {
    pub(crate) status: watch::Receiver<Arc<Status>>,
    pub(crate) transport: Arc<Transport>,
    /// Serializes this region's proposals, which would otherwise displace each other.
    pub(crate) proposal_lock: Mutex<()>,
    inputs: mpsc::Sender<AgreementInput>,
    /// The number of the latest read.
    reads: watch::Sender<u64>,
}

/// A voter's state at startup.
#[derive(Debug)]
pub(crate) struct Voter {
    pub(crate) own: ReplicaId,
    pub(crate) durable: VoterState,
    /// True if every member has confirmed the directory.
    pub(crate) is_confirmed: bool,
}

impl AgreementHandle {
    /// Creates the handle and its driver. The caller runs the driver.
    pub(crate) fn new(
        settings: &Settings,
        Voter { own, durable, is_confirmed }: Voter,
        links: &Arc<Links>,
        disk: &Arc<dyn Disk>,
    ) -> Result<(Arc<Self>, AgreementDriver), StartError> {
        let tick = settings.replication.heartbeat;
        let election_ticks = ms(settings.replication.silence_max) / ms(tick).max(1);
        let options = Options {
            region: own.region,
            stream: (!settings.is_witness())
                .then_some(ReplicaId { partition: Partition::AGREED, ..own }),
            witnesses: settings.cluster.witnesses.iter().map(|witness| witness.name).collect(),
            election_ticks: usize::try_from(election_ticks).unwrap_or_default().max(3),
            nonce: random().map_err(StartError::Random)?,
            // Minutes since 1970 outrun the elections of any working cluster.
            recovery_term: u32::try_from(wall_ms() / 60_000).unwrap_or_default(),
            is_confirmed,
        };
        let first = Arc::new(Status { term: durable.term, ..Status::default() });
        let (publish, status) = watch::channel(first);
        let (inputs, receiver) = mpsc::channel(INPUTS_MAX);
        let transport = Transport::new(settings, own, links, status.clone(), inputs.clone());
        let agreement = Arc::new(Self {
            status,
            transport: Arc::new(transport),
            proposal_lock: Mutex::default(),
            inputs,
            reads: watch::Sender::new(0),
        });
        let driver = AgreementDriver {
            node: RaftParticipant::new(options, durable)?,
            agreement: Arc::clone(&agreement),
            inputs: receiver,
            publish,
            disk: Arc::clone(disk),
            tick,
        };
        Ok((agreement, driver))
    }

    pub(crate) fn status(&self) -> Arc<Status> {
        Arc::clone(&self.status.borrow())
    }

    pub(crate) async fn send(&self, input: AgreementInput) -> Result<(), SubmitError> {
        self.inputs.send(input).await.map_err(|_| SubmitError::Stopping)
    }

    /// Begins a read and returns its number.
    pub(crate) fn begin_read(&self) -> u64 {
        let mut read = 0;
        self.reads.send_modify(|latest| {
            *latest += 1;
            read = *latest;
        });
        read
    }

    /// Keeps the witness as the list names it, until the region stops.
    ///
    /// The witness of a space can change while its members run, so they take it from the list of spaces.
    pub(crate) async fn follow_witness(self: Arc<Self>, spaces: SpacesStatus, id: SpaceId) {
        let mut known = spaces.get();
        let mut current = None;
        loop {
            if let Some(space) = known.list.as_ref().and_then(|list| list.get(id)) {
                // A region that leaves votes as a member until its copy stops.
                let has_copy = |name| space.copy(name).is_some_and(|copy| copy.state.runs());
                let name = space.witness.filter(|name| !has_copy(*name));
                let witness =
                    name.and_then(|name| Some((name, known.addresses.get(&name)?.clone())));
                if current.as_ref() != Some(&witness) {
                    self.transport.set_witness(witness.as_ref());
                    current = Some(witness);
                    if self.send(AgreementInput::Connections).await.is_err() {
                        return;
                    }
                }
            }
            known = spaces.after(&known).await;
        }
    }
}

/// Reads the voter's state. A damaged one counts as lost: the region rejoins under a new id.
pub(crate) fn read_voter_state(disk: &dyn Disk) -> Result<VoterState, StorageError> {
    match voter_state::read(disk) {
        Err(error) if error.is_damage() => {
            tracing::warn!(
                error = with_causes(&error),
                "the Raft state file is corrupt; rejoining under a new voter id"
            );
            Ok(VoterState::default())
        }
        read => read,
    }
}

/// The agreement at one moment, as far as one region knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgreementReport {
    /// False until the Raft group is founded.
    pub has_begun: bool,
    /// The leader, if one is known.
    pub leader: Option<RegionId>,
    /// The highest term known.
    pub term: u64,
    /// The regions that vote.
    pub voters: Vec<RegionId>,
    /// The regions that follow the log without a vote.
    pub learners: Vec<RegionId>,
    /// The witnesses in this region's settings, or that of its space.
    pub witnesses: Vec<RegionId>,
    /// Members and witnesses that are reachable neither directly nor through another region.
    pub silent: Vec<RegionId>,
    /// Members that have no connection with this region, nor with a member or witness that it hears.
    pub disconnected: Vec<RegionId>,
    /// Members and witnesses that run an earlier release.
    pub upgrade_needed: Vec<RegionId>,
}

impl AgreementReport {
    pub(crate) fn new(agreement: &AgreementHandle) -> Self {
        let status = agreement.status();
        let without_relay = status.relays.iter().filter(|(_, relays)| relays.is_empty());
        Self {
            has_begun: status.term > 0,
            leader: status.leadership.map(|leadership| leadership.leader),
            term: status.term,
            voters: status.voters(),
            learners: status.regions_with_role(Role::Learner),
            witnesses: agreement.transport.witnesses(),
            silent: status.silent.clone(),
            disconnected: without_relay.map(|(member, _)| *member).collect(),
            upgrade_needed: Vec::new(),
        }
    }
}

//! The event queue carries observations from the regions to the world, which checks them in order.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_region::{
    ForkRecoveryError, MemberError, PeerVerification, Rewritten, StartError, VerifyError, Witness,
};
use tombolo_replication::ItemKey;

use crate::coverage::{FaultKind, PathKind};
use crate::disk::SimulatedDisk;
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::oracle::WriteRequestRecord;
use crate::region::OpenedRegion;
use crate::request::{Request, SimulatedReply};
use crate::survey::WorldSurvey;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProcessId {
    pub(crate) region: RegionIndex,
    /// The number of this process among those of its region.
    pub(crate) generation: u64,
}

/// A fault that a workload asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DirectedFault {
    pub(crate) kind: FaultKind,
    pub(crate) region: RegionIndex,
    /// The other end of a link, or else `region`.
    pub(crate) peer: RegionIndex,
    /// The end of a pause. Other faults last until the workload ends them.
    pub(crate) end: Instant,
}

/// The home of each table that has one.
pub(crate) type Homes = BTreeMap<String, RegionIndex>;

#[derive(Debug)]
pub(crate) enum ObservedEvent {
    /// A region opened or failed to start.
    Started(ProcessId, Result<OpenedRegion, StartError>),
    /// A region failed.
    Failed(ProcessId),
    /// A region stopped cleanly.
    Stopped(ProcessId),
    /// A journal group is durable and visible.
    Committed(RegionIndex, Vec<u8>),
    /// A command is on its way to the leader.
    Submitted(WriteRequestRecord),
    /// A region has answered a read of an item from a view with this vector.
    Read { item: ItemKey, shown: Vec<String>, vector: VersionVector },
    /// A session no longer requires changes beyond these stream ends.
    SessionTruncated { client: usize, ends: BTreeMap<ReplicaId, u64> },
    /// The strategies workload sends a request to a region.
    WorkloadRequest(RegionIndex, Box<Request>, oneshot::Sender<SimulatedReply>),
    /// The workload asks for a survey.
    SurveyDue(oneshot::Sender<WorldSurvey>),
    /// The workload adds a line to the event log.
    Noted(String),
    /// The strategies workload is ready for the outage of its plan.
    OutageDue,
    /// The application wants this region cut off from all others for good.
    CutOffDue(RegionIndex),
    /// The application wants that region to go down.
    LossDue(RegionIndex),
    /// The workload of failovers wants this fault.
    FaultDue(DirectedFault),
    /// The workload of failovers wants its fault to end.
    MendDue,
    /// The workload of failovers asks for the homes of a recovered cluster, or for what the cluster lacks.
    HomesDue(oneshot::Sender<Result<Homes, String>>),
    /// The strategies workload ended with this verdict.
    WorkloadEnded(Result<(), Violation>),
    /// A client receives a reply.
    Replied { client: usize, number: u64, reply: SimulatedReply },
    /// The world's `number`th duplicate process opened its copied directory or failed to start.
    DuplicateStarted { number: u64, result: Result<tombolo_region::Region, StartError> },
    /// An operator tried to rewrite a forked history onto an empty disk.
    Rewritten(ProcessId, Result<Rewritten, ForkRecoveryError>, SimulatedDisk),
    /// A region has compared itself with its peers.
    Compared(ProcessId, Result<Vec<PeerVerification>, VerifyError>),
    /// The witness opened or failed to start.
    WitnessStarted(ProcessId, Result<Witness, StartError>),
    /// The witness failed.
    WitnessFailed(ProcessId),
    /// A promotion ended, and left out these regions.
    Promoted(Result<Vec<RegionId>, MemberError>),
    /// A region took a coverage path.
    PathTaken(RegionIndex, PathKind),
    /// A region logged an error, or any line if the event log is enabled.
    Logged(RegionIndex, String),
}

/// The queue of observed events. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Events(Arc<EventQueue>);

#[derive(Debug, Default)]
struct EventQueue {
    events: Mutex<VecDeque<ObservedEvent>>,
    arrived: Notify,
}

impl Events {
    pub(crate) fn push(&self, event: ObservedEvent) {
        // Logging is optional, so a log line must not wake the world.
        let wakes = !matches!(event, ObservedEvent::Logged(..) | ObservedEvent::Noted(_));
        self.0.events.lock().push_back(event);
        if wakes {
            self.0.arrived.notify_one();
        }
    }

    pub(crate) fn next(&self) -> Option<ObservedEvent> {
        self.0.events.lock().pop_front()
    }

    /// Waits until an event has arrived since the last call.
    pub(crate) async fn arrived(&self) {
        self.0.arrived.notified().await;
    }
}

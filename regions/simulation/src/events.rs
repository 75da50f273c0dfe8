//! The event queue carries observations from the regions to the world, which checks them in order.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, oneshot};
use tombolo_actors::{NotRecovered, Rewritten, StartError, Verified, VerifyError};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::ItemKey;

use crate::coverage::PathKind;
use crate::disk::SimulatedDisk;
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::region::Opened;
use crate::request::{Reply, Request};
use crate::truth::Decision;

/// A process of a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Process {
    pub(crate) region: RegionIndex,
    /// The number of this process among those of its region.
    pub(crate) life: u64,
}

/// An event that the world observes.
#[derive(Debug)]
pub(crate) enum Happened {
    /// A region opened or failed to start.
    Started(Process, Result<Opened, StartError>),
    /// A region failed.
    Failed(Process),
    /// A region stopped cleanly.
    Stopped(Process),
    /// A journal group is durable and visible.
    Committed(RegionIndex, Vec<u8>),
    /// A command is on its way to the leader.
    Submitted(Decision),
    /// A region has answered a read of an item from a view with this vector.
    Read { item: ItemKey, shown: Vec<String>, vector: VersionVector },
    /// A session no longer requires changes beyond these stream ends.
    LetGo { client: usize, ends: BTreeMap<ReplicaId, u64> },
    /// The strategies workload sends a request to a region.
    Asked(RegionIndex, Box<Request>, oneshot::Sender<Reply>),
    /// The strategies workload ended with this verdict.
    Judged(Result<(), Violation>),
    /// A client receives a reply.
    Replied { client: usize, number: u64, reply: Reply },
    /// The world's `number`th duplicate process opened its copied directory or failed to start.
    SecondStarted { number: u64, result: Result<tombolo_actors::Region, StartError> },
    /// An operator tried to rewrite a forked history onto an empty disk.
    Rewritten(Process, Result<Rewritten, NotRecovered>, SimulatedDisk),
    /// A region has compared itself with its peers.
    Compared(Process, Result<Vec<Verified>, VerifyError>),
    /// A region took a coverage path.
    Went(RegionIndex, PathKind),
    /// A region logged an error, or any line if the event log is enabled.
    Said(RegionIndex, String),
}

/// The queue of observed events. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Events(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    events: Mutex<VecDeque<Happened>>,
    arrived: Notify,
}

impl Events {
    fn lock(&self) -> MutexGuard<'_, VecDeque<Happened>> {
        self.0.events.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn push(&self, happened: Happened) {
        // Logging is optional, so a log line must not wake the world.
        let wakes = !matches!(happened, Happened::Said(..));
        self.lock().push_back(happened);
        if wakes {
            self.0.arrived.notify_one();
        }
    }

    pub(crate) fn next(&self) -> Option<Happened> {
        self.lock().pop_front()
    }

    /// Waits until an event has arrived since the last call.
    pub(crate) async fn arrived(&self) {
        self.0.arrived.notified().await;
    }
}

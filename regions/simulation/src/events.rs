//! A queue of events on the regions' machines, in their order, for the world to check.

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
    /// Counts the processes of the region.
    pub(crate) life: u64,
}

/// One of the things that happen.
#[derive(Debug)]
pub(crate) enum Happened {
    /// A region has opened, or did not start.
    Started(Process, Result<Opened, StartError>),
    /// A region cannot go on.
    Failed(Process),
    /// A region has stopped in good order.
    Stopped(Process),
    /// A group of the journal is durable and shown.
    Committed(RegionIndex, Vec<u8>),
    /// A command is on its way to the leader.
    Submitted(Decision),
    /// A region has answered a read of an item from a view with this vector.
    Read { item: ItemKey, shown: Vec<String>, vector: VersionVector },
    /// A session no longer requires what lies beyond these ends of streams.
    LetGo { client: usize, ends: BTreeMap<ReplicaId, u64> },
    /// The workload of the strategies asks a region.
    Asked(RegionIndex, Box<Request>, oneshot::Sender<Reply>),
    /// That workload has ended with this verdict.
    Judged(Result<(), Violation>),
    /// A client is told.
    Replied { client: usize, number: u64, reply: Reply },
    /// The same of a second process on a copied directory, the `number`th of the world.
    SecondStarted { number: u64, result: Result<tombolo_actors::Region, StartError> },
    /// An operator has tried to write a forked history anew, on an empty disk.
    Rewritten(Process, Result<Rewritten, NotRecovered>, SimulatedDisk),
    /// A region has compared itself with its peers.
    Compared(Process, Result<Vec<Verified>, VerifyError>),
    /// A region has said in its log which way it went.
    Went(RegionIndex, PathKind),
    /// Another line of a region's log, where those are written down.
    Said(RegionIndex, String),
}

/// See the module. Cloning shares it.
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
        // Lines are written down or not: the world must not wake for them.
        let wakes = !matches!(happened, Happened::Said(..));
        self.lock().push_back(happened);
        if wakes {
            self.0.arrived.notify_one();
        }
    }

    pub(crate) fn next(&self) -> Option<Happened> {
        self.lock().pop_front()
    }

    /// Ends when something has happened since it was last called.
    pub(crate) async fn arrived(&self) {
        self.0.arrived.notified().await;
    }
}

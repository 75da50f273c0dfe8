//! A node's durable knowledge, as its region may use it.

use std::sync::Arc;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use crate::state::{Proposal, Role, Snapshot};

/// The leader of the agreement, and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// The region that leads. It holds data.
    pub leader: RegionId,
    /// Terms never go back.
    pub term: u32,
}

/// A majority has confirmed the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Confirmed {
    /// It did so after all reads up to this one had begun.
    pub read: u64,
    /// The leader.
    pub leadership: Leadership,
    /// Includes every change agreed before those reads began.
    pub frontier: VersionVector,
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Status {
    /// The highest term known here; 0 until agreement has begun.
    pub term: u64,
    /// The applied state, once this node is in a group.
    pub snapshot: Option<Arc<Snapshot>>,
    /// The leader as this node believes. It may have been deposed.
    pub leadership: Option<Leadership>,
    /// The stream that names the next change, while a leader takes proposals.
    pub stream: Option<ReplicaId>,
    /// The last leader that this process has known.
    pub last_leader: Option<RegionId>,
    /// Members and witnesses that are not heard, and not declared lost.
    pub silent: Vec<RegionId>,
    /// Whether every member has reported to this process, or is declared lost.
    pub has_heard_all: bool,
    /// The latest confirmed read.
    pub confirmed: Option<Confirmed>,
    /// The agreed change that the region is to apply next.
    pub due: Option<Proposal>,
}

impl Status {
    /// The regions that vote, by name.
    pub fn voters(&self) -> Vec<RegionId> {
        self.seated_as(Role::Voter)
    }

    /// The regions that have `role`, by name.
    pub fn seated_as(&self, role: Role) -> Vec<RegionId> {
        let seats = self.snapshot.iter().flat_map(|snapshot| snapshot.seats.values());
        let mut regions: Vec<_> = seats.filter(|it| it.role == role).map(|it| it.region).collect();
        regions.sort_unstable();
        regions
    }
}

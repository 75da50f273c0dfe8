//! The status exposes a node's durable state to its region.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use crate::state::{Proposal, RaftSnapshot, Role};

/// The leader of the agreement, and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// The leading region, which is never a witness.
    pub leader: RegionId,
    /// The leader's term. Terms never decrease.
    pub term: u32,
}

/// A majority's confirmation of the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmedRead {
    /// All reads up to this one began before the confirmation.
    pub read: u64,
    /// The leader.
    pub leadership: Leadership,
    /// A vector that includes every change agreed before the confirmed reads began.
    pub frontier: VersionVector,
}

/// A node's view of the agreement.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Status {
    /// The highest term known here; 0 until agreement has begun.
    pub term: u64,
    /// The applied state, once this node is in a group.
    pub snapshot: Option<Arc<RaftSnapshot>>,
    /// The leader known to this node. It may have been deposed.
    pub leadership: Option<Leadership>,
    /// The stream that issues the next dot, while a leader accepts proposals.
    pub stream: Option<ReplicaId>,
    /// The last leader that this process has known.
    pub last_leader: Option<RegionId>,
    /// The members and witnesses that are unreachable but not declared lost.
    pub silent: Vec<RegionId>,
    /// Each member without a direct connection, and the connected regions that report one with it.
    pub relays: BTreeMap<RegionId, Vec<RegionId>>,
    /// Before the first group, the reachable members that delay it: they are not ready, or have another catalog.
    pub unready: Vec<RegionId>,
    /// True if this process has heard of a seat that its region held under another voter id.
    pub has_earlier_voter: bool,
    /// The latest confirmed read.
    pub confirmed: Option<ConfirmedRead>,
    /// The agreed change that the region must apply next.
    pub next_to_apply: Option<Proposal>,
}

impl Status {
    /// Returns the voting regions, sorted by name.
    pub fn voters(&self) -> Vec<RegionId> {
        self.regions_with_role(Role::Voter)
    }

    /// Returns the regions with `role`, sorted by name.
    pub fn regions_with_role(&self, role: Role) -> Vec<RegionId> {
        let seats = self.snapshot.iter().flat_map(|snapshot| snapshot.seats.values());
        let mut regions: Vec<_> = seats.filter(|it| it.role == role).map(|it| it.region).collect();
        regions.sort_unstable();
        regions
    }
}

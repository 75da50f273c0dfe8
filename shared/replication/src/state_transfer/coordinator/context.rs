//! The transfer context describes the region and its peers at the time of an event.

use core::fmt;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::super::{AdoptionError, CausalBound, StateHead};
use crate::{LossRecords, StreamPosition};

/// A peer that could be a donor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DonorCandidate {
    /// Its name.
    pub region: RegionId,
    /// Its replica on the last connection.
    pub replica: Option<ReplicaId>,
    /// True if the peer is reachable.
    pub is_usable: bool,
    /// True if its log may still arrive: its connection is open, has just ended, or is only paused.
    pub may_ship: bool,
    /// The changes that it has reported.
    pub has: VersionVector,
}

/// The region's situation at the time of an event.
#[derive(Clone, Copy)]
pub struct TransferContext<'a> {
    /// The monotonic time, in ms.
    pub now_ms: u64,
    /// The number of identity checks that starting regions have sent to this one.
    pub starts: u64,
    /// The replica that this region runs.
    pub own: ReplicaId,
    /// The changes that are visible, or would be if the region were serving.
    pub visible: &'a VersionVector,
    /// The record of losses.
    pub losses: &'a LossRecords,
    /// True if the region could not store a transfer now, as on a full disk.
    pub is_impaired: bool,
    /// All peers, in the order of their names.
    pub peers: &'a [DonorCandidate],
    /// Checks that the streams of a head can be adopted.
    pub adoptable: &'a dyn Fn(&StateHead) -> Result<(), AdoptionError>,
}

impl fmt::Debug for TransferContext<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("Here");
        debug
            .field("now_ms", &self.now_ms)
            .field("shown", self.visible)
            .field("peers", &self.peers);
        debug.finish_non_exhaustive()
    }
}

impl TransferContext<'_> {
    pub(super) fn peer(&self, region: RegionId) -> Option<&DonorCandidate> {
        self.peers.iter().find(|peer| peer.region == region)
    }

    pub(super) fn is_usable(&self, region: RegionId) -> bool {
        self.peer(region).is_some_and(|peer| peer.is_usable)
    }

    /// Returns the streams that are short of `goal` here and that no peer can advance. The result is empty
    /// while any peer is unreachable.
    pub(super) fn lost(&self, goal: &CausalBound) -> CausalBound {
        let are_all_reachable = self.peers.iter().all(|peer| peer.is_usable);
        let is_lost = |(origin, at): &(ReplicaId, StreamPosition)| {
            let local_seq = self.visible.get(origin);
            at.seq > local_seq && self.peers.iter().all(|peer| peer.has.get(origin) <= local_seq)
        };
        let streams = goal.streams.iter().filter(|_| are_all_reachable).filter(is_lost).collect();
        CausalBound { streams, stamp_floor: goal.stamp_floor }
    }

    /// Returns true if all peers are reachable and some change in `goal` is on none of them.
    pub(super) fn is_lost(&self, goal: &CausalBound) -> bool {
        let is_nowhere = |(origin, at): (ReplicaId, StreamPosition)| {
            self.peers.iter().all(|peer| peer.has.get(&origin) < at.seq)
        };
        self.peers.iter().all(|peer| peer.is_usable) && goal.streams.iter().any(is_nowhere)
    }

    /// Returns the peer after `region` in cyclic name order, preferring a reachable one.
    pub(super) fn peer_after(&self, region: RegionId) -> RegionId {
        let (before, behind): (Vec<&DonorCandidate>, Vec<&DonorCandidate>) =
            self.peers.iter().partition(|peer| peer.region <= region);
        let mut others = behind.iter().chain(&before).filter(|peer| peer.region != region);
        let first = others.clone().next();
        others.find(|peer| peer.is_usable).or(first).map_or(region, |peer| peer.region)
    }
}

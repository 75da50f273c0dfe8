//! Acknowledgements track which peers hold a change, and whether they meet a write concern.
//!
//! A peer reports the changes that it has durably applied. If its link is cut, other peers relay its reports.
//! Both kinds of report only grow within one incarnation; a new incarnation resets them.
//!
//! A peer never counts as a holder of a change that it has quarantined. It announces such changes before it
//! acknowledges them. A hello precedes both, so it proves receipt but not visibility. Relayed reports stop
//! before the first quarantined change, so they can only understate a peer's progress.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use crate::exceptions::truncate_before;
use crate::{Exceptions, circuit_breaker};

/// The changes that one peer is known to have stored and applied.
#[derive(Clone, Debug, Default)]
pub struct PeerProgress {
    /// The peer's replica on its last connection.
    replica: Option<ReplicaId>,
    /// The changes that the peer itself reported as stored.
    direct: VersionVector,
    /// The changes that it acknowledged after announcing its quarantined ones.
    acknowledged: VersionVector,
    /// The replica that announced quarantined changes, and their dots.
    quarantined: (Option<ReplicaId>, BTreeSet<Dot>),
    /// The peer's replica and vector, as relayed by others.
    relayed: Option<(ReplicaId, VersionVector)>,
    /// True if the peer last refused this region as an unknown member.
    denies_membership: bool,
    /// The peer's incarnations that began before a majority last confirmed the catalog, and the changes that
    /// this region had applied then.
    vetted: (Vec<ReplicaId>, VersionVector),
}

/// The reachability of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerContact {
    /// The peer reports directly.
    Direct,
    /// The link to the peer is cut.
    Cut,
}

impl From<circuit_breaker::BreakerState> for PeerContact {
    fn from(breaker: circuit_breaker::BreakerState) -> Self {
        if breaker == circuit_breaker::BreakerState::Closed { Self::Direct } else { Self::Cut }
    }
}

impl PeerProgress {
    /// Records a new connection to `replica`. Its `vector` may have shrunk if the peer lost its directory.
    pub fn record_connection(&mut self, replica: ReplicaId, vector: &VersionVector) {
        if self.relayed.as_ref().is_some_and(|(holder, _)| *holder != replica) {
            self.relayed = None;
        }
        if self.replica.is_some_and(|before| before != replica) {
            self.acknowledged = VersionVector::new();
        }
        self.replica = Some(replica);
        self.denies_membership = false;
        self.direct.clone_from(vector);
        self.acknowledged.meet(vector);
    }

    /// Records an incoming hello, which proves that `vector` is stored but not that it is visible.
    ///
    /// A hello from another incarnation is ignored: it may be late, and its changes lost. The outgoing
    /// connection identifies the current incarnation.
    pub fn record_hello(&mut self, replica: ReplicaId, vector: &VersionVector) {
        if self.replica.is_none_or(|known| known == replica) {
            self.direct.join(vector);
        }
    }

    /// Records the quarantined changes of `replica`, up to the quarantine limit. The list only grows within
    /// an incarnation, whichever connection reports first. A new incarnation starts a new list.
    pub fn record_quarantined(&mut self, replica: ReplicaId, dots: &[Dot]) {
        let (announcer, known) = &mut self.quarantined;
        if *announcer != Some(replica) {
            *announcer = Some(replica);
            known.clear();
        }
        for dot in dots {
            if known.len() < Exceptions::CHANGES_MAX {
                known.insert(*dot);
            }
        }
    }

    /// Records that the peer has applied `vector`, apart from quarantined changes. Returns true on progress.
    pub fn record_ack(&mut self, vector: &VersionVector) -> bool {
        let has_advanced = !self.acknowledged.descends(vector);
        self.direct.join(vector);
        self.acknowledged.join(vector);
        has_advanced
    }

    /// Records a relayed report that the peer is `replica` and has `vector`. Returns true on progress.
    pub fn record_relayed(
        &mut self,
        contact: PeerContact,
        replica: ReplicaId,
        vector: &VersionVector,
    ) -> bool {
        if contact == PeerContact::Direct && self.replica != Some(replica) {
            // The report is about an earlier incarnation, and the peer's own reports take precedence.
            return false;
        }
        match &mut self.relayed {
            Some((holder, known)) if *holder == replica => {
                let has_advanced = !known.descends(vector);
                known.join(vector);
                has_advanced
            }
            relayed => {
                *relayed = Some((replica, vector.clone()));
                true
            }
        }
    }

    /// Records that the peer refuses this region as an unknown member.
    pub fn record_denial(&mut self) {
        self.denies_membership = true;
    }

    /// Returns the peer's replica on its last connection.
    pub fn replica(&self) -> Option<ReplicaId> {
        self.replica
    }

    /// Returns the incarnations of the peer whose reports count.
    pub fn incarnations(&self) -> impl Iterator<Item = ReplicaId> {
        self.replica.into_iter().chain(self.relayed.as_ref().map(|(holder, _)| *holder))
    }

    /// Records that a majority has confirmed the catalog in `applied`, after `incarnations` were known.
    pub fn record_vetted(&mut self, incarnations: Vec<ReplicaId>, applied: VersionVector) {
        self.vetted = (incarnations, applied);
    }

    /// Returns true if a region with `applied` knows every failover that the peer may have forgotten.
    ///
    /// A new incarnation may have lost a fence that the one before had answered. It would then confirm writes
    /// of the former home, which the cut voids.
    pub fn is_vetted(&self, applied: &VersionVector) -> bool {
        let (vetted, confirmed) = &self.vetted;
        self.incarnations().all(|it| vetted.contains(&it)) && !has_later_catalog(confirmed, applied)
    }

    /// Returns true if the peer has an agreed change that `applied` lacks.
    pub fn has_later_catalog(&self, applied: &VersionVector) -> bool {
        let relayed = self.relayed.iter().map(|(_, vector)| vector);
        relayed.chain([&self.direct]).any(|vector| has_later_catalog(vector, applied))
    }

    /// Returns true if the peer is known to have nothing beyond `visible` from any current or former
    /// sequencer. This covers the streams of `region` and those of all replicas outside `living`.
    ///
    /// A peer that denies this region's membership has membership changes that are missing here.
    pub fn has_no_more(
        &self,
        region: RegionId,
        living: &BTreeSet<ReplicaId>,
        visible: &VersionVector,
    ) -> bool {
        let is_sequencer_stream =
            |replica: &ReplicaId| replica.region == region || !living.contains(replica);
        let mut theirs = self.direct.iter().filter(|(replica, _)| is_sequencer_stream(replica));
        let has_reported = self.replica.is_some() || !self.direct.is_empty();
        has_reported
            && !self.denies_membership
            && theirs.all(|(replica, seq)| seq <= visible.get(&replica))
    }

    /// Returns the quarantined changes that the peer has announced.
    pub fn quarantined(&self) -> &BTreeSet<Dot> {
        &self.quarantined.1
    }

    /// Returns the changes that the peer itself reported as stored.
    pub fn direct(&self) -> &VersionVector {
        &self.direct
    }

    /// Returns true if a direct or relayed report proves that the peer has applied `dot`.
    pub fn contains(&self, dot: &Dot) -> bool {
        let relayed = self.relayed.as_ref();
        !self.quarantined.1.contains(dot)
            && (self.acknowledged.contains(dot)
                || relayed.is_some_and(|(_, vector)| vector.contains(dot)))
    }

    /// Returns the last sequence of `replica` that the peer has acknowledged, directly or through another.
    pub fn acknowledged_of(&self, replica: &ReplicaId) -> u64 {
        let relayed = self.relayed.as_ref().map_or(0, |(_, vector)| vector.get(replica));
        self.acknowledged.get(replica).max(relayed)
    }

    /// Returns all changes that the peer is known to have stored.
    pub fn vector(&self) -> VersionVector {
        let mut vector = self.direct.clone();
        if let Some((_, relayed)) = &self.relayed {
            vector.join(relayed);
        }
        vector
    }

    /// Returns the report to relay to others: the peer's replica and its applied changes.
    pub fn report_to_relay(&self) -> Option<(ReplicaId, VersionVector)> {
        match &self.relayed {
            Some((holder, vector)) if Some(*holder) != self.replica => {
                Some((*holder, vector.clone()))
            }
            relayed => {
                let mut vector = truncate_before(&self.acknowledged, &self.quarantined.1);
                if let Some((_, relayed)) = relayed {
                    vector.join(relayed);
                }
                Some((self.replica?, vector))
            }
        }
    }
}

fn has_later_catalog(vector: &VersionVector, applied: &VersionVector) -> bool {
    vector.iter().any(|(stream, seq)| stream.is_agreed() && seq > applied.get(&stream))
}

/// A write concern delays a response until enough regions hold the write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteConcern {
    /// The number of regions that must have durably applied the write, this one included.
    pub regions_min: usize,
    /// The deadline, in monotonic ms.
    pub until_ms: u64,
}

/// The status of a write concern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConcernStatus {
    /// Enough regions hold the write.
    Met,
    /// Check again after the next acknowledgement, or at the deadline.
    Wait {
        /// The deadline, in monotonic ms.
        until_ms: u64,
    },
    /// The deadline has passed. The write is not rolled back.
    Unmet,
}

impl WriteConcern {
    /// Returns the status given that `holders` regions hold the write.
    pub fn progress(&self, now_ms: u64, holders: usize) -> ConcernStatus {
        if holders >= self.regions_min {
            ConcernStatus::Met
        } else if now_ms < self.until_ms {
            ConcernStatus::Wait { until_ms: self.until_ms }
        } else {
            ConcernStatus::Unmet
        }
    }
}

#[cfg(test)]
mod tests;

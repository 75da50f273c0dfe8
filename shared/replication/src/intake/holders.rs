//! The intake tracks which peers can supply missing changes from their logs.
//!
//! A peer with a short log, or after a state transfer, has applied changes that it cannot send. Once it
//! reports that, the other holders are tried first. Heartbeats arrive in a repeating order, so the first peer
//! would otherwise be asked forever.

use std::collections::BTreeMap;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

#[derive(Debug, Default)]
pub(super) struct ChangeHolders {
    /// The last vector that each peer reported.
    visible: BTreeMap<RegionId, VersionVector>,
    /// For each stream and peer, the sequence whose successors the peer's log lacks.
    not_held: BTreeMap<ReplicaId, BTreeMap<RegionId, u64>>,
}

impl ChangeHolders {
    pub(super) fn record_vector(&mut self, peer: RegionId, vector: &VersionVector) {
        self.visible.insert(peer, vector.clone());
    }

    /// Returns the vector of the last heartbeat of `peer`, while it is connected.
    pub(super) fn vector(&self, peer: RegionId) -> Option<&VersionVector> {
        self.visible.get(&peer)
    }

    /// Records that the log of `peer` lacks the changes of `origin` after `after`.
    pub(super) fn record_truncation(&mut self, peer: RegionId, origin: ReplicaId, after: u64) {
        self.not_held.entry(origin).or_default().insert(peer, after);
    }

    pub(super) fn remove_peer(&mut self, peer: RegionId) {
        self.visible.remove(&peer);
        for peers in self.not_held.values_mut() {
            peers.remove(&peer);
        }
    }

    /// Picks the peer for the rest of `origin`. It stays `peer`, unless that has nothing beyond `after` and
    /// so would not respond.
    pub(super) fn choose_for_rest(
        &self,
        peer: RegionId,
        origin: ReplicaId,
        after: u64,
    ) -> RegionId {
        let has_more = |visible: &VersionVector| visible.get(&origin) > after;
        if self.visible.get(&peer).is_none_or(has_more) {
            return peer;
        }
        let other = self.visible.iter().find(|(_, visible)| has_more(visible));
        other.map_or(peer, |(other, _)| *other)
    }

    /// Picks the peer for the changes after `after`, preferring `peer`. Starts over with `peer` once all have
    /// reported truncated logs.
    pub(super) fn choose(&mut self, peer: RegionId, origin: ReplicaId, after: u64) -> RegionId {
        let Some(peers) = self.not_held.get(&origin) else { return peer };
        // A log that lacks a later position lacks the earlier ones too.
        let is_truncated = |peer: &RegionId| peers.get(peer).is_some_and(|at| *at >= after);
        if !is_truncated(&peer) {
            return peer;
        }
        let mut others = self.visible.iter().filter(|(other, _)| !is_truncated(other));
        let other =
            others.find(|(_, visible)| visible.get(&origin) > after).map(|(other, _)| *other);
        other.unwrap_or_else(|| {
            self.not_held.remove(&origin);
            peer
        })
    }
}

//! The read router picks a region that meets a request's session guarantees and staleness bound.
//!
//! ```text
//! this region has it ─▶ Serve
//! not yet ─▶ Wait ─ time is up ─▶ Forward to the nearest that has it ─ nobody ─▶ Refuse
//! ```
//!
//! The required changes are fixed when the request starts. Only a view that contains all of them may respond,
//! except for changes that are [lost](ReadRouter::waive_lost) or [stranded](ReadRouter::waive_stranded). Staleness is
//! measured for each view ([`LocalView`]). A peer checks a forwarded request against the same requirements and never
//! forwards it again.

mod lost;
mod stranded;

use std::collections::BTreeMap;

use tombolo_causality::{RegionId, ReplicaId, Session, VersionVector};

pub use self::lost::{Report, RoutingContext};
use crate::{Consistency, TableId};

/// Returns the changes that a region must have applied to serve a request of `session`.
pub fn required(consistency: Consistency, session: &Session) -> VersionVector {
    consistency.level().required(session)
}

/// The origin of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hop {
    /// From a client.
    First,
    /// From another region. It is not forwarded again.
    Forwarded,
}

/// The view of this region.
#[derive(Clone, Copy, Debug)]
pub struct LocalView<'a> {
    /// The visible changes.
    pub vector: &'a VersionVector,
    /// An upper bound for the age of acknowledged writes that are missing in it, in ms.
    pub staleness_ms: u64,
}

/// A peer as the router sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadCandidate {
    /// Its name.
    pub region: RegionId,
    /// Its current replica, once all changes sent by earlier incarnations have arrived and their holders have
    /// reported them.
    pub replica: Option<ReplicaId>,
    /// The changes that it is known to have applied.
    pub vector: VersionVector,
    /// True if it is reachable.
    pub is_usable: bool,
    /// The round-trip time, if known.
    pub rtt_us: Option<u64>,
}

/// The next step for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutingDecision {
    /// Answer it here and now.
    Serve,
    /// Route again when more changes are visible, or at the deadline.
    Wait {
        /// The deadline, in monotonic ms.
        until_ms: u64,
    },
    /// Have this peer answer it.
    Forward {
        /// The chosen peer.
        to: RegionId,
    },
    /// No reachable region is known to meet the requirements.
    Refuse,
}

/// The routing state of one request.
#[derive(Clone, Debug)]
pub struct ReadRouter {
    required: VersionVector,
    staleness_ms_max: Option<u64>,
    /// The table that the bound concerns, if it is a single one.
    table: Option<TableId>,
    /// The last sequence that is still required of each stream with waived changes.
    last_seqs: BTreeMap<ReplicaId, u64>,
    /// The part of `last_seqs` whose later changes are lost, not stranded.
    lost_seqs: BTreeMap<ReplicaId, u64>,
    until_ms: u64,
    hop: Hop,
    /// The peers that failed to serve the request.
    tried: Vec<RegionId>,
}

impl ReadRouter {
    /// Creates a router that waits locally for `required` until `until_ms`.
    pub fn new(required: VersionVector, until_ms: u64, hop: Hop) -> Self {
        Self {
            required,
            staleness_ms_max: None,
            table: None,
            last_seqs: BTreeMap::new(),
            lost_seqs: BTreeMap::new(),
            until_ms,
            hop,
            tried: Vec::new(),
        }
    }

    /// Requires a staleness of `staleness_ms_max` or less as well.
    #[must_use]
    pub fn no_staler_than(self, staleness_ms_max: u64) -> Self {
        Self { staleness_ms_max: Some(staleness_ms_max), ..self }
    }

    /// Confines the staleness bound to one table.
    #[must_use]
    pub fn of_table(self, table: Option<TableId>) -> Self {
        Self { table, ..self }
    }

    /// Returns the table that the staleness bound concerns, if it is a single one.
    pub fn table(&self) -> Option<TableId> {
        self.table
    }

    /// Returns the end of the local wait, in monotonic ms.
    pub fn until_ms(&self) -> u64 {
        self.until_ms
    }

    /// Returns the request's staleness bound.
    pub fn staleness_ms_max(&self) -> Option<u64> {
        self.staleness_ms_max
    }

    /// Returns true if the request has a staleness bound.
    pub fn is_bounded(&self) -> bool {
        self.staleness_ms_max.is_some()
    }

    /// Returns true if this view may serve the request.
    pub fn is_met_by(&self, view: LocalView<'_>) -> bool {
        self.has_required(view.vector) && self.allows(view.staleness_ms)
    }

    /// Returns true if this staleness is within the bound.
    pub fn allows(&self, staleness_ms: u64) -> bool {
        self.staleness_ms_max.is_none_or(|max| staleness_ms <= max)
    }

    /// Returns true if `vector` contains all required changes, regardless of staleness.
    pub fn has_required(&self, vector: &VersionVector) -> bool {
        vector.descends(&self.required)
    }

    /// Decides what to do at `now_ms`.
    pub fn route(
        &self,
        now_ms: u64,
        view: LocalView<'_>,
        peers: impl IntoIterator<Item = ReadCandidate>,
    ) -> RoutingDecision {
        if self.is_met_by(view) {
            return RoutingDecision::Serve;
        }
        if now_ms < self.until_ms {
            return RoutingDecision::Wait { until_ms: self.until_ms };
        }
        if self.hop == Hop::Forwarded {
            return RoutingDecision::Refuse;
        }
        let eligible = peers.into_iter().filter(|peer| self.is_eligible(peer));
        // A peer with an unknown round-trip time ranks last.
        let nearest = eligible.min_by_key(|peer| (peer.rtt_us.unwrap_or(u64::MAX), peer.region));
        nearest.map_or(RoutingDecision::Refuse, |peer| RoutingDecision::Forward { to: peer.region })
    }

    /// Lets a bounded read wait for the answers to the heartbeats that idle links sent at `sent_ms`. An answer
    /// that takes longer than the bound or `silence_ms_max` is of no use.
    pub fn await_heartbeats(&mut self, sent_ms: u64, silence_ms_max: u64) {
        if let Some(bound_ms) = self.staleness_ms_max() {
            self.until_ms = self.until_ms.max(sent_ms + bound_ms.min(silence_ms_max));
        }
    }

    /// Returns the last sequence that is still required of each stream with waived changes.
    pub fn last_seqs(&self) -> &BTreeMap<ReplicaId, u64> {
        &self.last_seqs
    }

    /// Requires these streams only up to their `last_seqs`. Returns true if there are any.
    fn waive(&mut self, last_seqs: BTreeMap<ReplicaId, u64>) -> bool {
        self.required.truncate(&last_seqs);
        let is_any = !last_seqs.is_empty();
        self.last_seqs.extend(last_seqs);
        is_any
    }

    /// Excludes a peer that failed to serve the request.
    pub fn failed(&mut self, peer: RegionId) {
        self.tried.push(peer);
    }

    /// Returns true if `peer` is reachable, untried and expected to have the required changes.
    ///
    /// A peer is assumed to have its own region's writes even without a report. It verifies that itself,
    /// along with its staleness.
    fn is_eligible(&self, peer: &ReadCandidate) -> bool {
        let has = |(replica, seq): (ReplicaId, u64)| {
            replica.region == peer.region || seq <= peer.vector.get(&replica)
        };
        peer.is_usable && !self.tried.contains(&peer.region) && self.required.iter().all(has)
    }
}

#[cfg(test)]
mod tests;

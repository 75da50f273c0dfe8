//! The read router: where a request is answered that must not meet less than its session has, or nothing
//! older than it allows.
//!
//! ```text
//! this region has it ─▶ Serve
//! not yet ─▶ Wait ─ time is up ─▶ Forward to the nearest that has it ─ nobody ─▶ Refuse
//! ```
//!
//! Never an older value: what is required is fixed when the request begins, and only a view that
//! contains all of it answers, but for what is [lost](ReadRouter::let_go). Staleness is measured anew for
//! each view ([`Shown`]). The receiver of a forwarded request holds it against the same, and passes it no
//! further.

mod lost;

use std::collections::BTreeMap;

use tombolo_causality::{RegionId, ReplicaId, Session, VersionVector};

pub use self::lost::Here;
use crate::Consistency;

/// The changes that a region must show before it answers a request of `session`.
pub fn required(consistency: Consistency, session: &Session) -> VersionVector {
    consistency.level().required(session)
}

/// How a request came here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hop {
    /// From a client.
    First,
    /// From another region, which has it already: it goes no further.
    Forwarded,
}

/// The view of this region.
#[derive(Clone, Copy, Debug)]
pub struct Shown<'a> {
    /// The changes that it shows.
    pub vector: &'a VersionVector,
    /// An upper bound for the age of acknowledged writes that are missing in it, in ms.
    pub staleness_ms: u64,
}

/// A peer as the router sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Which.
    pub region: RegionId,
    /// Who it is, once all that an earlier life of it had sent has arrived, and whoever has it has said so.
    pub replica: Option<ReplicaId>,
    /// What it is known to show.
    pub vector: VersionVector,
    /// Whether it can be asked.
    pub is_usable: bool,
    /// How far away it is, where that is known.
    pub rtt_us: Option<u64>,
}

/// What is to be done with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// Answer it here and now.
    Serve,
    /// Look again when this region shows more, or at this time.
    Wait {
        /// When the wait ends, in monotonic ms.
        until_ms: u64,
    },
    /// Have this peer answer it.
    Forward {
        /// Whom.
        to: RegionId,
    },
    /// Nobody who can be reached is known to have what is required.
    Refuse,
}

/// See the module. One for each request.
#[derive(Clone, Debug)]
pub struct ReadRouter {
    required: VersionVector,
    staleness_ms_max: Option<u64>,
    /// Of what was lost of it.
    ends: BTreeMap<ReplicaId, u64>,
    until_ms: u64,
    hop: Hop,
    /// Who was asked in vain.
    tried: Vec<RegionId>,
}

impl ReadRouter {
    /// A router of a request that requires so much and waits here until `until_ms`.
    pub fn new(required: VersionVector, until_ms: u64, hop: Hop) -> Self {
        let (staleness_ms_max, ends, tried) = (None, BTreeMap::new(), Vec::new());
        Self { required, staleness_ms_max, ends, until_ms, hop, tried }
    }

    /// Requires a staleness of `staleness_ms_max` or less as well.
    #[must_use]
    pub fn no_staler_than(self, staleness_ms_max: u64) -> Self {
        Self { staleness_ms_max: Some(staleness_ms_max), ..self }
    }

    /// Whether the request has a bound for staleness.
    pub fn is_bounded(&self) -> bool {
        self.staleness_ms_max.is_some()
    }

    /// Whether a region with this view may answer.
    pub fn is_met_by(&self, shown: Shown<'_>) -> bool {
        self.has_required(shown.vector)
            && self.staleness_ms_max.is_none_or(|max| shown.staleness_ms <= max)
    }

    /// Whether `vector` contains all that is required, whatever the staleness.
    pub fn has_required(&self, vector: &VersionVector) -> bool {
        vector.descends(&self.required)
    }

    /// Decides what to do at `now_ms`.
    pub fn route(
        &self,
        now_ms: u64,
        shown: Shown<'_>,
        peers: impl IntoIterator<Item = Peer>,
    ) -> Route {
        if self.is_met_by(shown) {
            return Route::Serve;
        }
        if now_ms < self.until_ms {
            return Route::Wait { until_ms: self.until_ms };
        }
        if self.hop == Hop::Forwarded {
            return Route::Refuse;
        }
        let able = peers.into_iter().filter(|peer| self.can_ask(peer));
        // One whose distance is not known is the farthest.
        let nearest = able.min_by_key(|peer| (peer.rtt_us.unwrap_or(u64::MAX), peer.region));
        nearest.map_or(Route::Refuse, |peer| Route::Forward { to: peer.region })
    }

    /// `peer` was asked and could not answer: it is not asked again.
    pub fn failed(&mut self, peer: RegionId) {
        self.tried.push(peer);
    }

    /// Whether `peer` can be reached and should have what is required. What its own replicas wrote
    /// it is taken to have, though it has not been heard since: it looks again itself. How old is what it
    /// shows only it can tell.
    fn can_ask(&self, peer: &Peer) -> bool {
        let has = |(replica, seq): (ReplicaId, u64)| {
            replica.region == peer.region || seq <= peer.vector.get(&replica)
        };
        peer.is_usable && !self.tried.contains(&peer.region) && self.required.iter().all(has)
    }
}

#[cfg(test)]
mod tests;

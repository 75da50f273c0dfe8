//! The intake detects origins that have lost their own changes.
//!
//! A region that lost its directory normally recovers its earlier incarnations' changes from peers and ships
//! them to all. But the peer that holds them may be partitioned from it, or refuse it. The other regions must
//! then ask that peer, although the origin is reachable.

use std::collections::BTreeMap;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

#[derive(Debug, Default)]
pub(super) struct OriginLosses {
    /// Each region's last reported position in its own streams.
    reported: BTreeMap<RegionId, VersionVector>,
    /// The sequence at which a peer was ahead in a stream, and the time of the first such report.
    ahead: BTreeMap<ReplicaId, (u64, u64)>,
}

impl OriginLosses {
    pub(super) fn record(&mut self, region: RegionId, vector: &VersionVector) {
        let own = vector.iter().filter(|(replica, _)| replica.region == region);
        self.reported.insert(region, own.collect());
    }

    /// Returns true if `origin` and this region have lacked changes for over `wait_ms` that a peer has
    /// through `up_to`. Changes in flight arrive within that time, and their author has them first.
    pub(super) fn has_lost(
        &mut self,
        (now_ms, wait_ms): (u64, u64),
        origin: ReplicaId,
        (local_seq, up_to): (u64, u64),
    ) -> bool {
        let reported =
            self.reported.get(&origin.region).map_or(0, |reported| reported.get(&origin));
        if up_to <= reported.max(local_seq) {
            self.ahead.remove(&origin);
            return false;
        }
        let ahead = self.ahead.entry(origin).or_insert((up_to, now_ms));
        if ahead.0 <= reported.max(local_seq) {
            *ahead = (up_to, now_ms);
        }
        now_ms - ahead.1 > wait_ms
    }
}

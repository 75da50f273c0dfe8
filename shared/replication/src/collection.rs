//! The sequencer proposes the collection horizon, up to which tombstones may be garbage collected.
//!
//! ```text
//!  heartbeats ─▶ PeerWatermark (one per peer) ─▶ horizon() ─▶ leader ─▶ Body::Collect ─▶ every catalog
//! ```
//!
//! The horizon is the minimum of the members' watermarks. A watermark counts only once all of it is visible
//! here, so the author of any change still missing here had applied the whole horizon. The change that
//! announces the horizon depends on everything visible here. Causal delivery thus ensures that a region that
//! applies it has every change concurrent with a removal within the horizon.
//!
//! Collection never reduces availability: an unreachable member only delays the horizon.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use crate::Membership;
use crate::exceptions::truncate_before;

/// An agreed collection horizon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgreedHorizon {
    /// The vector up to which tombstones are collected.
    pub horizon: VersionVector,
    /// The change that announced the horizon.
    pub by: Dot,
    /// The horizon's times.
    pub times: ExpiryTimes,
}

/// The times that let regions collect expired items, in ms since 1970. Neither ever decreases.
///
/// One horizon announces a time, and no region that has applied it judges deadlines by an earlier one. A later
/// horizon that contains the announcement makes the time final. So collection trusts no region's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExpiryTimes {
    /// The announced time.
    pub announced_ms: u64,
    /// The final time, up to which items are collected.
    pub expired_ms: u64,
}

impl AgreedHorizon {
    /// Returns the final time of a later horizon with this `vector`.
    pub(crate) fn expired_ms_within(&self, vector: &VersionVector) -> u64 {
        if vector.contains(&self.by) { self.times.announced_ms } else { self.times.expired_ms }
    }

    /// Returns true if `horizon` adds nothing to this horizon except the change that announced it.
    pub(crate) fn covers(&self, horizon: &VersionVector) -> bool {
        let mut covered = self.horizon.clone();
        if covered.get(&self.by.replica) + 1 == self.by.seq {
            covered.learn(self.by);
        }
        covered.descends(horizon)
    }
}

/// The latest watermark of one peer that is fully visible here.
///
/// Only one watermark is pending at a time, so memory stays constant however long its changes take to arrive.
#[derive(Clone, Debug, Default)]
pub struct PeerWatermark {
    replica: Option<ReplicaId>,
    pending: Option<VersionVector>,
    stable: Option<VersionVector>,
}

impl PeerWatermark {
    /// Records a heartbeat from `replica` while this region has applied `visible`.
    ///
    /// Returns true if the incarnation changed. The peer may then have lost acknowledged data, and others may
    /// still relay writes of its earlier incarnation.
    pub fn record_heartbeat(
        &mut self,
        replica: ReplicaId,
        watermark: &VersionVector,
        visible: &VersionVector,
    ) -> bool {
        let is_new_incarnation = self.record_replica(replica);
        let pending = self.pending.get_or_insert_with(|| watermark.clone());
        if visible.descends(pending) {
            self.stable = self.pending.take();
        }
        is_new_incarnation
    }

    /// Records the peer's current replica, from a direct or relayed report. Returns true if it changed.
    pub fn record_replica(&mut self, replica: ReplicaId) -> bool {
        let is_new_incarnation = self.replica.is_some_and(|before| before != replica);
        if is_new_incarnation {
            self.reset();
        }
        self.replica = Some(replica);
        is_new_incarnation
    }

    /// Discards the watermarks, because a region has started or holds collection.
    pub fn reset(&mut self) {
        (self.pending, self.stable) = (None, None);
    }

    /// Returns the latest watermark that is fully visible here.
    pub fn stable(&self) -> Option<&VersionVector> {
        self.stable.as_ref()
    }
}

/// Returns the horizon that `own` may propose: the changes that all `members` have applied.
///
/// Returns `None` if a member has not reported, or has not applied the removal of a region and might still
/// accept its changes.
pub fn horizon(
    own: RegionId,
    visible: &VersionVector,
    members: &Membership,
    reports: impl Fn(RegionId) -> Option<VersionVector>,
) -> Option<VersionVector> {
    let mut horizon = visible.clone();
    for member in members.listed().iter().filter(|member| member.region != own) {
        let stable = reports(member.region)?;
        if members.removed().iter().any(|removed| !stable.contains(&removed.by)) {
            return None;
        }
        horizon.meet(&stable);
    }
    Some(horizon)
}

/// Truncates `horizon` before the first change that only some regions have quarantined, because those regions
/// still hold the data that it removed. `quarantined` has one entry per region.
pub fn undisputed(horizon: &VersionVector, quarantined: &[BTreeSet<Dot>]) -> VersionVector {
    let is_disputed = |dot: &&Dot| !quarantined.iter().all(|of_one| of_one.contains(*dot));
    truncate_before(horizon, quarantined.iter().flatten().filter(is_disputed))
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::MemberCommand;
    use crate::fixtures::{founding, region, replica, replica_id, vector};

    /// A partitioned peer that loses its directory no longer has the changes that it reported.
    #[test]
    fn a_relayed_new_incarnation_resets_the_watermark() {
        let mut reports = PeerWatermark::default();
        reports.record_heartbeat(replica("b"), &vector(&[("a", 5)]), &vector(&[("a", 5)]));
        assert!(!reports.record_replica(replica("b")) && reports.stable().is_some());
        assert!(reports.record_replica(replica_id("b", 2)) && reports.stable().is_none());
    }

    #[test]
    fn a_watermark_counts_once_it_is_visible() {
        let mut reports = PeerWatermark::default();
        let b = replica("b");
        assert!(!reports.record_heartbeat(b, &vector(&[("b", 5)]), &vector(&[("b", 4)])));
        assert_eq!(reports.stable(), None);
        // Later watermarks are skipped while one is pending.
        reports.record_heartbeat(b, &vector(&[("b", 9)]), &vector(&[("b", 6)]));
        assert_eq!(reports.stable(), Some(&vector(&[("b", 5)])));
        reports.record_heartbeat(b, &vector(&[("b", 10)]), &vector(&[("b", 9)]));
        assert_eq!(reports.stable(), Some(&vector(&[("b", 5)])));
        reports.record_heartbeat(b, &vector(&[("b", 11)]), &vector(&[("b", 10)]));
        assert_eq!(reports.stable(), Some(&vector(&[("b", 10)])));
    }

    #[test]
    fn a_heartbeat_of_a_new_incarnation_resets_the_watermark() {
        let mut reports = PeerWatermark::default();
        reports.record_heartbeat(replica("b"), &vector(&[("a", 5)]), &vector(&[("a", 5)]));
        assert!(reports.record_heartbeat(
            replica_id("b", 2),
            &vector(&[("a", 2)]),
            &vector(&[("a", 1)])
        ));
        assert_eq!(reports.stable(), None);
    }

    #[test]
    fn the_horizon_is_the_minimum_over_all_members() {
        let list = founding(&["a", "b", "c"]);
        let visible = vector(&[("a", 9), ("b", 9), ("c", 9)]);
        let reports = |c: Option<VersionVector>| {
            move |of: RegionId| {
                if of == region("b") { Some(vector(&[("a", 4), ("b", 8)])) } else { c.clone() }
            }
        };
        let proposed =
            horizon(region("a"), &visible, &list, reports(Some(vector(&[("a", 7), ("b", 2)]))));
        assert_eq!(proposed, Some(vector(&[("a", 4), ("b", 2)])));
        assert_eq!(horizon(region("a"), &visible, &list, reports(None)), None);
        assert_eq!(horizon(region("a"), &visible, &founding(&["a"]), |_| None), Some(visible));
    }

    #[test]
    fn a_removed_region_stops_counting_once_all_apply_the_removal() {
        let by = Dot::new(replica("a"), 5);
        let list = founding(&["a", "b", "c"])
            .after(MemberCommand::Remove { region: region("c"), is_lost: false }, by);
        let visible = vector(&[("a", 9)]);
        let of_b = |seq| horizon(region("a"), &visible, &list, |_| Some(vector(&[("a", seq)])));
        assert_eq!(of_b(4), None);
        assert_eq!(of_b(6), Some(vector(&[("a", 6)])));
    }

    #[test]
    fn only_a_disputed_quarantine_limits_the_horizon() {
        let horizon = vector(&[("a", 9), ("b", 9)]);
        let dots = |seqs: &[u64]| -> BTreeSet<Dot> {
            seqs.iter().map(|seq| Dot::new(replica("b"), *seq)).collect()
        };
        assert_eq!(
            undisputed(&horizon, &[dots(&[3, 7]), dots(&[3])]),
            vector(&[("a", 9), ("b", 6)])
        );
        assert_eq!(undisputed(&horizon, &[dots(&[3, 7]), dots(&[3, 7])]), horizon);
        assert_eq!(undisputed(&horizon, &[dots(&[]), dots(&[1])]), vector(&[("a", 9)]));
    }

    #[test]
    fn a_horizon_covers_its_own_announcement() {
        let by = Dot::new(replica("a"), 10);
        let collected = AgreedHorizon {
            horizon: vector(&[("a", 9), ("b", 3)]),
            by,
            times: ExpiryTimes::default(),
        };
        assert!(collected.covers(&vector(&[("a", 10), ("b", 3)])));
        assert!(!collected.covers(&vector(&[("a", 11)])));
        assert!(!collected.covers(&vector(&[("b", 4)])));
        let behind =
            AgreedHorizon { horizon: vector(&[("a", 7)]), by, times: ExpiryTimes::default() };
        assert!(!behind.covers(&vector(&[("a", 10)])));
    }
}

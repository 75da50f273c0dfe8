//! The record of losses lists the events that may have lost acknowledged writes.
//!
//! Say that region `a` acknowledges a write behind a cut, and then loses its disk. No region knows of that write, so
//! nothing can list it. The cluster can only notice that `a` came back empty. It keeps that fact in the catalog, so that
//! no report claims to be complete.
//!
//! A record is an ordinary change of one region. It needs no majority, and the records need no order. The catalog keeps
//! them apart from the start records, so that a crash loop cannot push them out.

mod tracker;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

pub use self::tracker::{
    CaughtUp, LossContext, LossEvidence, LossStep, LossTracker, OwnWrites, StartFindings,
    StartRole, Suspicion,
};
use crate::Catalog;
use crate::tentative::CommittedWrites;

/// The kind of event that may have lost writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LossCause {
    /// A member came back with an empty directory.
    Empty,
    /// A member came back from a backup.
    Restored,
    /// A member came back with an old copy of its directory.
    Outdated,
    /// A member's database has lost commits.
    RolledBack,
    /// A member was removed as lost, or while it was unreachable.
    Removed,
    /// A member came back with a directory that `tombolo recover-fork` has made.
    Recovered,
    /// A failover has voided writes that a member had committed. No stream has lost a change.
    Voided,
    /// A region has copied a part of some changes, and their last holder was lost. A transaction may be incomplete.
    Partial,
}

/// An event that may have lost acknowledged writes. Losses sort by their time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Loss {
    /// The time at which it was noticed, in ms since 1970.
    pub at_ms: u64,
    /// The region whose writes may be lost.
    pub region: RegionId,
    /// The kind of event.
    pub cause: LossCause,
}

/// A loss that a change has recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LossRecord {
    /// The event.
    pub loss: Loss,
    /// The change that records it.
    pub dot: Dot,
    /// The last changes of the region that the record's author had. Only later ones can be lost. It is empty for
    /// [`LossCause::Voided`] and [`LossCause::Partial`].
    pub last: VersionVector,
}

/// The latest losses of a cluster, the oldest first. Clones share them.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LossRecords {
    records: Arc<Vec<LossRecord>>,
    imported: Arc<VersionVector>,
}

impl LossCause {
    /// Returns the name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::Restored => "restored",
            Self::Outdated => "outdated",
            Self::RolledBack => "rolled_back",
            Self::Removed => "removed",
            Self::Recovered => "recovered",
            Self::Voided => "voided",
            Self::Partial => "partial",
        }
    }

    /// Returns the first protocol that reads a record with this cause.
    pub fn protocol_min(self) -> u8 {
        match self {
            Self::Voided => CommittedWrites::PROTOCOL_MIN,
            Self::Partial => 7,
            _ => Loss::PROTOCOL_MIN,
        }
    }
}

impl Loss {
    /// The first protocol that reads the record of a loss.
    pub const PROTOCOL_MIN: u8 = 6;

    /// The time in which a proposed removal may still be agreed, as when a majority returns.
    const PROPOSAL_MS: u64 = 24 * 60 * 60 * 1_000;
    /// The time in which several regions may note one removal.
    const SAME_REMOVAL_MS: u64 = 60_000;

    /// Returns true if the event has ended a directory or the membership of `region`. A voided region has lost no change.
    /// After a partial copy, the region may run intact, long after it lost those changes.
    pub fn has_ended(self, region: RegionId) -> bool {
        self.region == region && !matches!(self.cause, LossCause::Voided | LossCause::Partial)
    }

    /// Returns false if this is the removal of a region that `catalog` still has as a member.
    pub fn has_happened(self, catalog: &Catalog) -> bool {
        let is_removed = catalog.members().is_some_and(|members| !members.contains(self.region));
        self.cause != LossCause::Removed || is_removed
    }

    /// Returns true if this is a proposed removal that will no longer happen.
    pub fn has_lapsed(self, catalog: &Catalog, now_ms: u64) -> bool {
        !self.has_happened(catalog) && now_ms.abs_diff(self.at_ms) > Self::PROPOSAL_MS
    }
}

impl LossRecord {
    /// Returns the record that the change `dot` makes, whose author has `seen` these changes.
    pub fn new(loss: Loss, dot: Dot, seen: &VersionVector) -> Self {
        let earlier = writes_of(loss.region, seen)
            .filter(|(replica, _)| *replica != dot.replica && loss.has_ended(replica.region));
        Self { loss, dot, last: earlier.collect() }
    }

    /// Returns true if the loss may have taken changes of `replica`. The `applied` changes may show that it began later.
    fn may_have_hit(&self, replica: ReplicaId, applied: &VersionVector) -> bool {
        let is_later = self.last.get(&replica) == 0 && applied.get(&replica) > 0;
        self.loss.has_ended(replica.region) && !is_later
    }
}

impl LossRecords {
    /// The most records of a cluster. The oldest are dropped first.
    pub const RECORDS_MAX: usize = 64;

    /// Returns the empty record of a cluster that begins with the `imported` changes of another cluster's backup.
    pub fn after_import(imported: VersionVector) -> Self {
        Self { records: Arc::default(), imported: Arc::new(imported) }
    }

    /// Returns the changes that came from another cluster. They show no earlier directory of a member.
    pub fn imported(&self) -> &VersionVector {
        &self.imported
    }

    /// Returns the records, the oldest first.
    pub fn as_slice(&self) -> &[LossRecord] {
        &self.records
    }

    /// Returns true if `loss` is recorded, or is a removal that another region has recorded at about the same time.
    pub fn covers(&self, loss: Loss) -> bool {
        let is_same_removal = |other: Loss| {
            other.cause == LossCause::Removed
                && Loss { at_ms: loss.at_ms, ..other } == loss
                && other.at_ms.abs_diff(loss.at_ms) <= Loss::SAME_REMOVAL_MS
        };
        self.records.iter().any(|record| record.loss == loss || is_same_removal(record.loss))
    }

    /// Returns true if `region` has recorded that it is voided, later than `after_ms`.
    pub fn has_voided(&self, region: RegionId, after_ms: u64) -> bool {
        self.records.iter().any(|LossRecord { loss, .. }| {
            loss.cause == LossCause::Voided && loss.region == region && loss.at_ms > after_ms
        })
    }

    /// Adds a record. The result does not depend on the order of additions.
    pub fn add(&mut self, record: LossRecord) {
        let key = |it: &LossRecord| (it.loss, it.dot);
        let Err(at) = self.records.binary_search_by_key(&key(&record), key) else { return };
        let records = Arc::make_mut(&mut self.records);
        records.insert(at, record);
        if records.len() > Self::RECORDS_MAX {
            records.remove(0);
        }
    }

    /// Adds all that `other` knows.
    pub fn join(&mut self, other: &Self) {
        Arc::make_mut(&mut self.imported).join(&other.imported);
        other.records.iter().for_each(|record| self.add(record.clone()));
    }

    /// Returns the latest loss that may have taken writes of `replica`, in a region that has `applied` these changes.
    pub fn latest_of(&self, replica: ReplicaId, applied: &VersionVector) -> Option<Loss> {
        let mut others = self.records.iter().rev().filter(|it| it.dot.replica != replica);
        others.find(|record| record.may_have_hit(replica, applied)).map(|record| record.loss)
    }

    /// Returns true if the records show that no recovery has rewritten the changes of `stream`, or is about to.
    /// `running` is the replica that its region runs now, or `None` if that is no member.
    ///
    /// Only a record of the running replica counts. After an older one, a recovery may have yet to write its own.
    pub fn has_orphaned(
        &self,
        stream: ReplicaId,
        running: Option<ReplicaId>,
        applied: &VersionVector,
    ) -> bool {
        let hits = || self.records.iter().filter(|record| record.may_have_hit(stream, applied));
        let is_current = |record: &LossRecord| match running {
            Some(running) => running != stream && running == record.dot.replica,
            None => record.loss.cause == LossCause::Removed,
        };
        hits().any(is_current) && hits().all(|record| record.loss.cause != LossCause::Recovered)
    }

    /// Returns the incarnations that had ended before one of the records among `changes`.
    fn ended_before(&self, changes: &VersionVector) -> BTreeSet<ReplicaId> {
        let records = self.records.iter().filter(|record| changes.contains(&record.dot));
        records.flat_map(|record| record.last.iter()).map(|(replica, _)| replica).collect()
    }
}

/// Returns the entries of `vector` that `region` has written by itself.
fn writes_of(region: RegionId, vector: &VersionVector) -> impl Iterator<Item = (ReplicaId, u64)> {
    vector.iter().filter(move |(replica, _)| replica.region == region && !replica.is_agreed())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{founding, region, remove, replica_id};

    fn record(at_ms: u64, seen: &VersionVector) -> LossRecord {
        let loss = Loss { at_ms, region: region("a"), cause: LossCause::Empty };
        LossRecord::new(loss, Dot::new(replica_id("a", 2), at_ms), seen)
    }

    #[test]
    fn a_proposed_removal_is_a_loss_only_once_it_is_agreed_and_counts_once() {
        let loss = Loss { at_ms: 5, region: region("b"), cause: LossCause::Removed };
        let late_ms = 6 + Loss::PROPOSAL_MS;
        let mut catalog = Catalog::default();
        assert!(!loss.has_happened(&catalog));
        assert!(!loss.has_lapsed(&catalog, 6) && loss.has_lapsed(&catalog, late_ms));

        let by = Dot::new(replica_id("a", 1), 1);
        catalog.update_members(founding(&["a", "b"]).after(remove("b"), by));
        assert!(loss.has_happened(&catalog) && !loss.has_lapsed(&catalog, late_ms));

        let mut records = LossRecords::default();
        records.add(LossRecord::new(loss, by, &VersionVector::new()));
        assert!(records.covers(Loss { at_ms: 9, ..loss }));
        assert!(!records.covers(Loss { at_ms: late_ms, ..loss }));
        assert!(!records.covers(Loss { region: region("c"), ..loss }));
    }

    #[test]
    fn the_oldest_losses_are_dropped_in_any_order() {
        let count = LossRecords::RECORDS_MAX as u64 + 2;
        let mut forward = LossRecords::default();
        let mut backward = LossRecords::default();
        for at_ms in 1..=count {
            forward.add(record(at_ms, &VersionVector::new()));
            backward.add(record(count + 1 - at_ms, &VersionVector::new()));
        }
        assert_eq!(forward, backward);
        assert_eq!(forward.as_slice().len(), LossRecords::RECORDS_MAX);
        assert_eq!(forward.as_slice()[0].loss.at_ms, 3);
        forward.join(&backward);
        assert_eq!(forward, backward);
    }

    #[test]
    fn a_partial_copy_ends_no_incarnation() {
        let running = replica_id("a", 2);
        let applied: VersionVector = [(replica_id("a", 1), 5), (running, 1)].into_iter().collect();
        let loss = Loss { at_ms: 1, region: region("a"), cause: LossCause::Partial };
        let record = LossRecord::new(loss, Dot::new(replica_id("b", 1), 1), &applied);
        assert_eq!(record.last, VersionVector::new());
        assert!((1..=3).all(|nth| !record.may_have_hit(replica_id("a", nth), &applied)));

        let mut tracker = LossTracker::unexamined(running);
        tracker.handle_partial_copy(region("a"), 1);
        tracker.handle_partial_copy(region("a"), 2);
        tracker.excuse();
        assert_eq!(tracker.evidence().unrecorded, [loss]);
    }

    #[test]
    fn voided_writes_hit_no_stream_and_end_no_incarnation() {
        let [earlier, author] = [1, 2].map(|nth| replica_id("a", nth));
        let applied: VersionVector = [(earlier, 5), (author, 1)].into_iter().collect();
        let loss = Loss { at_ms: 7, region: region("a"), cause: LossCause::Voided };
        let mut records = LossRecords::default();
        records.add(LossRecord::new(loss, Dot::new(author, 1), &applied));
        assert_eq!(records.latest_of(replica_id("a", 3), &applied), None);
        assert_eq!(records.ended_before(&applied), BTreeSet::new());

        let asked = [("a", 6), ("a", 7), ("b", 6)];
        let is_recorded = asked.map(|(name, after_ms)| records.has_voided(region(name), after_ms));
        assert_eq!(is_recorded, [true, false, false]);
    }

    #[test]
    fn a_loss_spares_other_regions_and_later_incarnations() {
        let [lost, author, later, unheard] = [1, 2, 3, 4].map(|nth| replica_id("a", nth));
        let other = replica_id("b", 1);
        let mut applied: VersionVector = [(lost, 5), (other, 9)].into_iter().collect();
        let mut records = LossRecords::default();
        records.add(record(1, &applied));
        assert_eq!(records.as_slice()[0].last, [(lost, 5)].into_iter().collect());

        applied.raise(later, 1);
        let is_hit = |replica| records.latest_of(replica, &applied).is_some();
        assert_eq!([lost, unheard].map(is_hit), [true; 2]);
        assert_eq!([author, later, other].map(is_hit), [false; 3]);
    }
}

//! The coverage tells where each change of a stopped region is: in the cluster, in the journal, or in neither.
//!
//! A change in neither is *released*: the journal has reached its limit, or a state transfer brought the change.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tombolo_actors::StoppedRegion;
use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::WriteId;
use tombolo_replication::tentative::Fate;
use tombolo_replication::{Catalog, Change, TableId};

use crate::unshipped::{UnshippedError, changes};

#[derive(Debug, Default)]
pub(crate) struct ExportCoverage {
    cluster: VersionVector,
    /// All changes of the region.
    held: VersionVector,
    /// The sequences in the journal, ascending. Only a state transfer begins another range.
    journaled: BTreeMap<ReplicaId, Vec<RangeInclusive<u64>>>,
    /// The latest commit point of each home and epoch.
    committed: BTreeMap<(ReplicaId, u32), u64>,
    /// The number of running totals in the journal, of the replicas that have unshipped changes.
    pub(crate) running_totals: u64,
}

impl ExportCoverage {
    /// Reads all changes of `region`.
    pub(crate) fn read(
        region: &StoppedRegion,
        cluster: &VersionVector,
    ) -> Result<Self, UnshippedError> {
        let held = VersionVector::clone(region.view.vector());
        let mut coverage = Self { cluster: cluster.clone(), held, ..Self::default() };
        changes::for_each(region, &mut |change| {
            coverage.add(change);
            Ok(())
        })?;
        Ok(coverage)
    }

    fn add(&mut self, change: &Change) {
        let dot = change.dot;
        self.add_dot(dot);
        if let Some(tentative) = &change.tentative {
            let epoch = change.stamp.epoch().reign;
            let committed = self.committed.entry((dot.replica, epoch)).or_default();
            *committed = tentative.committed.max(*committed);
        }
        // A fork recovery may hold later changes than the view.
        if self.has_unshipped(&dot.replica) || dot.seq > self.held.get(&dot.replica) {
            let totals = change.deltas().iter().filter_map(|item| item.delta.tally(dot));
            self.running_totals += totals.count() as u64;
        }
    }

    fn add_dot(&mut self, dot: Dot) {
        self.held.learn(dot);
        let ranges = self.journaled.entry(dot.replica).or_default();
        match ranges.last_mut() {
            Some(last) if last.end() + 1 == dot.seq => *last = *last.start()..=dot.seq,
            _ => ranges.push(dot.seq..=dot.seq),
        }
    }

    pub(crate) fn is_shipped(&self, dot: &Dot) -> bool {
        self.cluster.contains(dot)
    }

    pub(crate) fn is_released(&self, dot: &Dot) -> bool {
        !self.is_shipped(dot) && self.journaled_since(dot).is_none()
    }

    /// Returns true if `dot` is released, or follows a released change of its replica.
    pub(crate) fn reaches_released(&self, dot: &Dot) -> bool {
        let first_unshipped = self.cluster.get(&dot.replica).saturating_add(1);
        !self.is_shipped(dot)
            && self.journaled_since(dot).is_none_or(|since| since > first_unshipped)
    }

    /// Returns the sequence from which the journal has every change up to `dot`.
    pub(crate) fn journaled_since(&self, dot: &Dot) -> Option<u64> {
        let ranges = self.journaled.get(&dot.replica)?;
        let range = ranges.iter().find(|range| range.contains(&dot.seq))?;
        Some(*range.start())
    }

    pub(crate) fn has_unshipped(&self, replica: &ReplicaId) -> bool {
        self.held.get(replica) > self.cluster.get(replica)
    }

    /// Counts the changes that the cluster lacks.
    pub(crate) fn unshipped(&self) -> u64 {
        self.held.iter().map(|(replica, seq)| seq.saturating_sub(self.cluster.get(&replica))).sum()
    }

    /// Counts the released changes.
    pub(crate) fn released(&self) -> u64 {
        let mut released = self.unshipped();
        for (replica, ranges) in &self.journaled {
            let shipped = self.cluster.get(replica);
            for range in ranges {
                released -= range.end().saturating_sub(shipped.max(range.start() - 1));
            }
        }
        released
    }

    /// Returns true if a write that was made tentatively is void, or was never seen to be confirmed.
    pub(crate) fn is_void(&self, catalog: &Catalog, table: &TableId, written: WriteId) -> bool {
        let epoch = written.stamp.epoch().reign;
        let committed = self.committed.get(&(written.dot.replica, epoch));
        let is_confirmed = committed.is_some_and(|committed| written.dot.seq <= *committed);
        let Some(table) = catalog.by_id(table) else { return !is_confirmed };
        // A home without followers acknowledges its writes alone.
        let holder = table.reign.holder.filter(|holder| holder.epoch == epoch);
        let was_alone = holder.is_some_and(|holder| holder.redundancy.copies == 1);
        match catalog.fate(table, epoch, written.dot) {
            Fate::Void => true,
            Fate::Committed => false,
            Fate::Tentative | Fate::Forgotten => !is_confirmed && !was_alone,
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId};

    use super::*;

    fn dot(seq: u64) -> Dot {
        Dot::new(ReplicaId::new(RegionId::new("c").unwrap(), Incarnation(1)), seq)
    }

    fn coverage(shipped: u64, held: u64, journaled: &[u64]) -> ExportCoverage {
        let mut coverage = ExportCoverage::default();
        coverage.cluster.learn(dot(shipped));
        coverage.held.learn(dot(held));
        for seq in journaled {
            coverage.add_dot(dot(*seq));
        }
        coverage
    }

    fn sequences(test: impl Fn(&Dot) -> bool) -> Vec<u64> {
        (1..=9).filter(|seq| test(&dot(*seq))).collect()
    }

    #[test]
    fn a_journal_that_overlaps_the_cluster_has_released_nothing() {
        let coverage = coverage(6, 9, &[5, 6, 7, 8, 9]);
        assert_eq!(coverage.unshipped(), 3);
        assert_eq!(coverage.released(), 0);
        assert!(sequences(|dot| coverage.reaches_released(dot)).is_empty());
    }

    #[test]
    fn changes_before_the_journal_and_within_a_state_transfer_are_released() {
        let coverage = coverage(2, 9, &[4, 5, 8, 9]);
        assert_eq!(coverage.unshipped(), 7);
        assert_eq!(coverage.released(), 3);
        assert_eq!(sequences(|dot| coverage.is_released(dot)), [3, 6, 7]);
        assert_eq!(sequences(|dot| coverage.reaches_released(dot)), [3, 4, 5, 6, 7, 8, 9]);
    }

    #[test]
    fn a_cluster_that_is_ahead_lacks_nothing() {
        let coverage = coverage(9, 5, &[4, 5]);
        assert_eq!(coverage.unshipped(), 0);
        assert_eq!(coverage.released(), 0);
    }
}

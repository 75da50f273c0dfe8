//! Two backups under one name need not hold the same data.
//!
//! For example, a region loses its volume and starts on an empty one. It founds an empty cluster with the old id, and
//! takes backups of that. They are the newest, but must never displace the real ones.
//!
//! Two backups are *related* if their authors and vectors name a common incarnation. A vector never drops an entry, so
//! this holds across restarts, restores and a wiped member. Related backups form one *history*. Items could not tell,
//! because a first backup may be empty while its archive has everything.
//!
//! A start does not ask the bucket whether the region had data. The bucket's outage would then keep regions down.

use std::collections::BTreeSet;

use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};

use super::BackupManifest;

/// The incarnations that a backup, or a whole history, descends from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lineage(BTreeSet<(RegionId, Incarnation)>);

impl Lineage {
    /// Returns the lineage of the changes `vector`, as `author` holds them.
    pub fn new(author: ReplicaId, vector: &VersionVector) -> Self {
        let replicas = vector.iter().map(|(replica, _)| replica).chain([author]);
        Self(replicas.map(|replica| (replica.region, replica.incarnation)).collect())
    }

    /// Returns true if it names the incarnation of `replica`.
    pub fn contains(&self, replica: ReplicaId) -> bool {
        self.0.contains(&(replica.region, replica.incarnation))
    }

    /// Returns true if both name a common incarnation.
    pub fn is_related_to(&self, other: &Self) -> bool {
        !self.0.is_disjoint(&other.0)
    }

    /// Returns the lineage of its history, which has its relatives among `others`, and theirs.
    #[must_use]
    pub fn with_relatives<'a>(mut self, others: impl Iterator<Item = &'a Self>) -> Self {
        let mut rest: Vec<_> = others.collect();
        while let Some(index) = rest.iter().position(|other| self.is_related_to(other)) {
            self.0.extend(&rest.swap_remove(index).0);
        }
        self
    }
}

impl BackupManifest {
    /// Returns the lineage of the backup without its archive.
    pub fn lineage(&self) -> Lineage {
        Lineage::new(self.author, &self.vector)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Partition;

    use super::*;

    fn replica(incarnation: u64) -> ReplicaId {
        ReplicaId::new(RegionId::new("us").unwrap(), Incarnation(incarnation))
    }

    fn lineage(author: u64, writers: &[u64]) -> Lineage {
        Lineage::new(replica(author), &writers.iter().map(|it| (replica(*it), 1)).collect())
    }

    #[test]
    fn a_history_has_the_relatives_of_its_relatives() {
        let all = [lineage(1, &[]), lineage(9, &[9]), lineage(2, &[1]), lineage(3, &[2])];
        assert!(!all[3].is_related_to(&all[0]));
        let history = all[3].clone().with_relatives(all.iter());
        assert_eq!(all.each_ref().map(|it| history.is_related_to(it)), [true, false, true, true]);
    }

    #[test]
    fn an_agreed_change_names_the_incarnation_that_has_led() {
        let agreed = ReplicaId { partition: Partition::AGREED, ..replica(1) };
        let later = Lineage::new(replica(2), &[(agreed, 1)].into_iter().collect());
        assert!(later.is_related_to(&lineage(1, &[])));
    }
}

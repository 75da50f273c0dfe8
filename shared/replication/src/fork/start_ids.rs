//! The start records of two regions show a fork, also where no journal reaches back to it.
//!
//! A copy that keeps its incarnation writes a record before any other change. So the first record that only one
//! history has is the first change after the fork. A fork from before the first records, or between two live
//! processes, leaves no such trace.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, ReplicaId, StartId, VersionVector};

use crate::{StartRecord, StartRecords};

/// The ids of starts, by the changes that record them.
pub type StartIds = BTreeMap<Dot, StartId>;

/// Returns the ids of `records`, without those of given-up changes: a disk that returns lacks them, and is no fork.
///
/// A region's full list stays whole, because its length shows that older records may be dropped.
pub fn start_ids(records: &StartRecords) -> StartIds {
    let is_full = |region| records.of_region(region).len() == StartRecords::PER_REGION_MAX;
    let ids = records.as_slice().iter().map(|record| (record.dot, record.id));
    ids.filter(|(dot, id)| !StartRecord::is_given_up(*dot, *id) || is_full(dot.replica.region))
        .collect()
}

/// Returns the last common sequence of each stream that has forked. Both regions have applied all of `shared`.
pub fn fork_points(
    ours: &StartIds,
    theirs: &StartIds,
    shared: &VersionVector,
) -> BTreeMap<ReplicaId, u64> {
    let mut points = BTreeMap::new();
    for (one, other) in [(ours, theirs), (theirs, ours)] {
        // An earlier release lists the records of given-up changes too.
        for (dot, id) in one.iter().filter(|(dot, id)| !StartRecord::is_given_up(**dot, **id)) {
            if shared.contains(dot) && other.get(dot) != Some(id) && !may_have_dropped(other, *dot)
            {
                let before = dot.seq.saturating_sub(1);
                let point = points.entry(dot.replica).or_insert(before);
                *point = before.min(*point);
            }
        }
    }
    points
}

/// Returns true if `ids` may lack a record at `dot` because it was among the oldest of its region.
fn may_have_dropped(ids: &StartIds, dot: Dot) -> bool {
    let has_earlier =
        ids.range(Dot::new(dot.replica, 1)..).next().is_some_and(|(it, _)| *it <= dot);
    let of_region = ids.keys().filter(|it| it.replica.region == dot.replica.region);
    !has_earlier && of_region.count() >= StartRecords::PER_REGION_MAX
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{replica, vector};

    /// Compares two histories of 9 changes. Each record has a sequence and an id.
    fn common(ours: &[(u64, u64)], theirs: &[(u64, u64)]) -> Option<u64> {
        let ids = |records: &[(u64, u64)]| -> StartIds {
            let each = records.iter();
            each.map(|(seq, id)| (Dot::new(replica("a"), *seq), StartId::from_random(*id)))
                .collect()
        };
        fork_points(&ids(ours), &ids(theirs), &vector(&[("a", 9)])).get(&replica("a")).copied()
    }

    #[test]
    fn histories_fork_before_the_first_record_that_differs() {
        assert_eq!(common(&[(2, 1)], &[(2, 1), (5, 2), (7, 3)]), Some(4));
        assert_eq!(common(&[(2, 1), (5, 2)], &[(2, 1), (8, 3)]), Some(4));
        assert_eq!(common(&[(5, 2)], &[(5, 3)]), Some(4));
    }

    #[test]
    fn a_record_beyond_the_shorter_history_is_no_fork() {
        assert_eq!(common(&[(2, 1)], &[(2, 1), (10, 2)]), None);
    }

    #[test]
    fn given_up_changes_are_no_fork_from_the_disk_that_has_them() {
        let record = |seq| StartRecord {
            dot: Dot::new(replica("a"), seq),
            id: StartId::from_random(seq),
            number: seq,
        };
        let shared = vector(&[("a", 5_000)]);
        for (count, listed) in [(2, 2), (StartRecords::PER_REGION_MAX as u64, 1024)] {
            let disk: StartRecords = (1..=count).map(record).collect();
            let mut cluster = disk.clone();
            cluster.give_up(Dot::new(replica("a"), 4_000), 5_000);
            assert_eq!(start_ids(&cluster).len(), listed);
            let unfiltered = cluster.as_slice().iter().map(|it| (it.dot, it.id)).collect();
            for theirs in [start_ids(&cluster), unfiltered] {
                assert_eq!(fork_points(&start_ids(&disk), &theirs, &shared), BTreeMap::new());
            }
        }
    }

    #[test]
    fn a_dropped_record_is_no_fork() {
        let full: Vec<_> = (3..).take(StartRecords::PER_REGION_MAX).map(|seq| (seq, seq)).collect();
        let old: Vec<_> = (1..=9).map(|seq| (seq, seq)).collect();
        assert_eq!(common(&old, &full), None);
        assert_eq!(common(&old[..6], &full), Some(6));
    }
}

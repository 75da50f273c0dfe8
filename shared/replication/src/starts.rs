//! The start records tell which start of a replica wrote each change, and so whether a token saw a lost one.
//!
//! A start that keeps its incarnation writes a record before any other change. Say that region `a` restarts at change 6
//! with the id X, and writes up to 9. It is put back to change 5, and records the id Y at 6. A token with `a:8` carries
//! X, but the records now give Y for that change. So the token saw a lost write.
//!
//! Changes that a region [gives up](StartRecords::give_up) get records too. The vector counts them as applied, so their
//! versions would otherwise pass for those of collected deletions. Agreed changes have no records, because they touch
//! no item. A scan's cursor carries no ids, because it promises no freshness.
//!
//! Sequences stay dense, so vectors, hashes and horizons keep their meaning. docs/design/recovery.md gives the reasons.

use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, StartId, StartTag, StartTags, VersionVector};

/// One start of a replica. It wrote the changes from its record up to the replica's next record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartRecord {
    /// The change that records the start.
    pub dot: Dot,
    /// The start's id.
    pub id: StartId,
    /// Its place among the starts of its region. The records with the lowest numbers are dropped first.
    pub number: u64,
}

/// The latest starts of each region, sorted by their dots. Clones share them.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StartRecords(Arc<Vec<StartRecord>>);

impl StartRecord {
    /// The first protocol that reads start records, and tokens with their ids.
    pub const PROTOCOL_MIN: u8 = 6;

    /// Returns true if no start has written this record, and it marks changes that were given up.
    pub fn is_given_up(dot: Dot, id: StartId) -> bool {
        id == Self::given_up_id(dot)
    }

    /// Derives an id from `dot`, so that all regions get the same. Stored records depend on this formula.
    fn given_up_id(Dot { replica, seq }: Dot) -> StartId {
        let hash = blake3::Hasher::new()
            .update(&replica.incarnation.0.to_le_bytes())
            .update(&seq.to_le_bytes())
            .finalize();
        let [a, b, c, d, ..] = *hash.as_bytes();
        StartId::from_random(u32::from_le_bytes([a, b, c, d]).into())
    }
}

impl StartRecords {
    /// The most records of one region. A token from before the oldest is not checked.
    pub const PER_REGION_MAX: usize = 1024;

    /// Returns the records in the order of their dots.
    pub fn as_slice(&self) -> &[StartRecord] {
        &self.0
    }

    /// True if no start is recorded.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a record. The result does not depend on the order of additions.
    pub fn add(&mut self, record: StartRecord) {
        let Err(at) = self.0.binary_search_by_key(&record.dot, |it| it.dot) else { return };
        Arc::make_mut(&mut self.0).insert(at, record);
        let of_region = self.of_region(record.dot.replica.region);
        if of_region.len() > Self::PER_REGION_MAX {
            let oldest = of_region.iter().min_by_key(|it| (it.number, it.dot)).copied();
            Arc::make_mut(&mut self.0).retain(|it| Some(*it) != oldest);
        }
    }

    /// Ends the starts that wrote the changes from `first` up to the sequence `last`, which no region has whole.
    ///
    /// The earlier tags of those changes are then lost, also if the write has survived. Regions that know the same
    /// starts add equal records.
    pub fn give_up(&mut self, first: Dot, last: u64) {
        let is_inside = |it: &&StartRecord| {
            it.dot.replica == first.replica
                && (first.seq..last).contains(&it.dot.seq)
                && !StartRecord::is_given_up(it.dot, it.id)
        };
        let followers = self.0.iter().filter(is_inside).map(|it| it.dot.seq + 1);
        let seqs: Vec<_> = followers.chain([first.seq]).collect();
        for dot in seqs.into_iter().map(|seq| Dot::new(first.replica, seq)) {
            // The record is dropped right after the start that it ends.
            let number = self.record_of(dot).map_or(0, |ended| ended.number);
            self.add(StartRecord { dot, id: StartRecord::given_up_id(dot), number });
        }
    }

    /// Adds all records of `other`.
    pub fn join(&mut self, other: &Self) {
        other.0.iter().for_each(|record| self.add(*record));
    }

    /// Returns the number for the next start of `region`.
    pub(crate) fn next_number(&self, region: RegionId) -> u64 {
        self.of_region(region).iter().map(|it| it.number.saturating_add(1)).max().unwrap_or(0)
    }

    /// Returns the record of the start that wrote `dot`: the last one at or before it.
    pub fn record_of(&self, dot: Dot) -> Option<&StartRecord> {
        let end = self.0.partition_point(|it| it.dot <= dot);
        self.0[..end].last().filter(|it| it.dot.replica == dot.replica)
    }

    /// Returns the tag of `dot`. It is certain only if this region has applied that change.
    pub fn tag(&self, dot: Dot) -> StartTag {
        StartTag { dot, start: self.record_of(dot).map(|record| record.id) }
    }

    /// Returns the tags of all entries of `vector`.
    pub fn tags(&self, vector: &VersionVector) -> StartTags {
        vector.dots().map(|dot| self.tag(dot)).collect()
    }

    /// Returns the tags of a token that now names `vector`, and had the tags `earlier`.
    ///
    /// An earlier tag stays until a region has found that its change is not lost. Otherwise the token would hide a loss.
    pub fn retag(
        &self,
        vector: &VersionVector,
        earlier: &StartTags,
        applied: &VersionVector,
    ) -> StartTags {
        let mut tags = earlier.clone();
        tags.retain(|tag| !applied.contains(&tag.dot) || self.is_lost(*tag, applied));
        for dot in vector.dots() {
            if tags.iter().all(|tag| tag.dot != dot) {
                tags.add(self.tag(dot));
            }
        }
        tags
    }

    /// Returns true if the tagged change is known to be lost, in a region that has `applied` these changes.
    pub fn is_lost(&self, tag: StartTag, applied: &VersionVector) -> bool {
        let of_region = || self.of_region(tag.dot.replica.region);
        match (self.tag(tag.dot).start, tag.start) {
            (found, named) if found == named => false,
            (_, None) => true,
            // The record of that start may have been dropped.
            (None, _) if of_region().len() == Self::PER_REGION_MAX => false,
            // The record of an unknown start may still be on its way.
            (_, Some(named)) => {
                applied.contains(&tag.dot) || of_region().iter().any(|it| it.id == named)
            }
        }
    }

    /// Returns true if one of the tagged changes is known to be lost.
    pub fn has_lost(&self, tags: &StartTags, applied: &VersionVector) -> bool {
        tags.iter().any(|tag| self.is_lost(tag, applied))
    }

    /// Returns false if a tagged change is not `applied`, and its start is not the last one recorded here.
    pub fn knows_starts(&self, tags: &StartTags, applied: &VersionVector) -> bool {
        tags.iter().all(|tag| applied.contains(&tag.dot) || self.tag(tag.dot) == tag)
    }

    pub(crate) fn of_region(&self, region: RegionId) -> &[StartRecord] {
        let begin = self.0.partition_point(|it| it.dot.replica.region < region);
        let end = self.0.partition_point(|it| it.dot.replica.region <= region);
        &self.0[begin..end]
    }
}

impl FromIterator<StartRecord> for StartRecords {
    fn from_iter<I: IntoIterator<Item = StartRecord>>(all: I) -> Self {
        let mut records = Self::default();
        all.into_iter().for_each(|record| records.add(record));
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{replica, replica_id, vector};

    fn record(seq: u64, id: u64) -> StartRecord {
        StartRecord { dot: Dot::new(replica("a"), seq), id: StartId::from_random(id), number: seq }
    }

    fn tag(seq: u64, id: Option<u64>) -> StartTag {
        StartTag { dot: Dot::new(replica("a"), seq), start: id.map(StartId::from_random) }
    }

    /// Region `a` has started at its changes 3 and 6, and has written 9.
    fn is_lost(seq: u64, id: Option<u64>) -> bool {
        let records: StartRecords = [record(3, 30), record(6, 60)].into_iter().collect();
        records.is_lost(tag(seq, id), &vector(&[("a", 9)]))
    }

    #[test]
    fn a_change_belongs_to_the_last_start_at_or_before_it() {
        let kept = [(2, None), (3, Some(30)), (5, Some(30)), (6, Some(60)), (9, Some(60))];
        for (seq, id) in kept {
            assert!(!is_lost(seq, id), "{seq}");
        }
        for (seq, id) in [(2, Some(30)), (3, None), (6, Some(30)), (8, Some(7)), (9, None)] {
            assert!(is_lost(seq, id), "{seq}");
        }
    }

    #[test]
    fn a_change_that_has_not_arrived_is_lost_only_if_its_start_has_ended() {
        assert!(!is_lost(12, Some(60)) && !is_lost(12, Some(7)));
        assert!(is_lost(12, Some(30)) && is_lost(12, None));
    }

    #[test]
    fn the_tags_of_given_up_changes_are_lost_and_their_new_ones_are_not() {
        let before: StartRecords = [record(3, 30), record(6, 60)].into_iter().collect();
        let applied = vector(&[("a", 9)]);
        let dots = || (1..=9).map(|seq| Dot::new(replica("a"), seq));
        let lost_from = |first| {
            let mut after = before.clone();
            after.give_up(Dot::new(replica("a"), first), 9);
            assert!(dots().all(|dot| !after.is_lost(after.tag(dot), &applied)));
            let lost = dots().filter(|dot| after.is_lost(before.tag(*dot), &applied));
            lost.map(|dot| dot.seq).collect::<Vec<_>>()
        };
        // The changes 3 and 6 are the records themselves, and write no item.
        assert_eq!(lost_from(2), [2, 4, 5, 7, 8, 9]);
        assert_eq!(lost_from(5), [5, 7, 8, 9]);
        assert_eq!(lost_from(6), [7, 8, 9]);
        assert_eq!(lost_from(9), [9]);
    }

    #[test]
    fn given_up_records_stay_in_their_range_and_depend_on_nothing_else() {
        let first = Dot::new(replica("a"), 5);
        let mut records: StartRecords = [3, 6, 9].map(|seq| record(seq, seq)).into_iter().collect();
        let mut with_later = records.clone();
        with_later.add(record(12, 12));
        records.give_up(first, 9);
        with_later.give_up(first, 9);
        with_later.give_up(first, 9);
        let added = records.as_slice().iter().filter(|it| StartRecord::is_given_up(it.dot, it.id));
        let added: Vec<_> = added.map(|it| (it.dot.seq, it.number)).collect();
        assert_eq!(added, [(5, 3), (7, 6)]);
        assert_eq!(records.next_number(first.replica.region), 10);
        records.add(record(12, 12));
        assert_eq!(records, with_later);
    }

    #[test]
    fn a_missing_change_must_be_of_the_last_recorded_start() {
        let records: StartRecords = [record(6, 60)].into_iter().collect();
        let knows = |tag| records.knows_starts(&[tag].into_iter().collect(), &vector(&[("a", 7)]));
        assert!(knows(tag(5, None)) && knows(tag(9, Some(60))));
        assert!(!knows(tag(9, Some(7))));
    }

    #[test]
    fn a_record_concerns_only_its_replica() {
        let records: StartRecords = [record(3, 30)].into_iter().collect();
        for other in [replica("b"), replica_id("a", u64::MAX)] {
            assert_eq!(records.record_of(Dot::new(other, 5)), None);
        }
    }

    #[test]
    fn a_token_keeps_the_tags_that_are_unchecked_or_lost() {
        let records: StartRecords = [record(6, 60)].into_iter().collect();
        let retagged = |seq, earlier: &[StartTag]| -> Vec<StartTag> {
            let earlier = earlier.iter().copied().collect();
            records.retag(&vector(&[("a", seq)]), &earlier, &vector(&[("a", 9)])).iter().collect()
        };
        assert_eq!(retagged(9, &[tag(4, None)]), [tag(9, Some(60))]);
        assert_eq!(retagged(12, &[tag(12, Some(7))]), [tag(12, Some(7))]);
        assert_eq!(retagged(9, &[tag(8, Some(7))]), [tag(8, Some(7)), tag(9, Some(60))]);
    }

    #[test]
    fn the_oldest_records_are_dropped_in_any_order_and_their_tokens_pass() {
        let count = StartRecords::PER_REGION_MAX as u64 + 2;
        let all = (1..=count).map(|seq| record(seq, seq));
        let records: StartRecords = all.clone().collect();
        assert_eq!(records, all.rev().collect());
        assert_eq!(records.as_slice().first(), Some(&record(3, 3)));
        assert_eq!(records.next_number(replica("a").region), count + 1);
        let applied = vector(&[("a", count)]);
        assert!(!records.is_lost(tag(2, Some(2)), &applied));
        assert!(records.is_lost(tag(3, Some(2)), &applied));
    }
}

//! Retention decides which journal segments may be deleted.
//!
//! A segment is kept until its changes are in redb, every peer has acknowledged them, and the archive has them. Beyond
//! the journal's size limit, only redb is awaited, so an absent peer never blocks local writes. That peer then needs a
//! state transfer, and the archive a new backup.
//!
//! The change feed keeps segments longer, within an [allowance](FeedAllowance) that gives way to a full disk.

use tombolo_causality::VersionVector;

/// A closed segment of the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// Its number.
    pub number: u64,
    /// Its size on disk.
    pub bytes: u64,
    /// The changes applied at its end.
    pub end: VersionVector,
    /// The time since its last change.
    pub age_ms: u64,
}

/// The journal that a region keeps for the change feed.
#[derive(Clone, Copy, Debug)]
pub struct FeedAllowance {
    age_ms_max: u64,
    bytes_max: u64,
    /// A lower limit after a full disk, and its end in monotonic ms.
    reduced: Option<(u64, u64)>,
}

impl FeedAllowance {
    /// The time for which a full disk lowers the allowance, so that the feed does not fill it again at once.
    const REDUCED_MS: u64 = 3_600_000;

    /// Creates the allowance. It takes at most half of the journal's limit, so that a journal near that limit
    /// always means a peer that is behind.
    pub fn new(age_ms_max: u64, bytes_max: u64, journal_bytes_max: u64) -> Self {
        Self { age_ms_max, bytes_max: bytes_max.min(journal_bytes_max / 2), reduced: None }
    }

    /// Halves what the feed keeps, because the disk is full while the journal takes `kept_bytes`.
    pub fn give_way(&mut self, now_ms: u64, kept_bytes: u64) {
        self.reduced = Some((self.bytes(now_ms).min(kept_bytes) / 2, now_ms + Self::REDUCED_MS));
    }

    /// Returns the number of the first of the closed `segments` that the feed keeps, if any.
    pub fn first_kept(&self, now_ms: u64, segments: &[Segment], open_bytes: u64) -> Option<u64> {
        let mut kept_bytes = open_bytes;
        let bytes_max = self.bytes(now_ms);
        let fitting = segments.iter().rev().take_while(|segment| {
            kept_bytes += segment.bytes;
            kept_bytes <= bytes_max
        });
        fitting.filter(|segment| segment.age_ms < self.age_ms_max).map(|it| it.number).min()
    }

    /// Returns true if the bytes end the feed before its age does. The last released segment has the age
    /// `released_age_ms`, and the journal takes `kept_bytes`.
    ///
    /// A feed with room to grow is only young, as after its limit was raised. A segment can exceed
    /// `segment_bytes` by its last write, so that room must hold two.
    pub fn is_cut_short(
        &self,
        now_ms: u64,
        released_age_ms: u64,
        kept_bytes: u64,
        segment_bytes: u64,
    ) -> bool {
        released_age_ms < self.age_ms_max && kept_bytes + 2 * segment_bytes > self.bytes(now_ms)
    }

    /// Returns the most journal that the feed keeps now.
    pub fn bytes(&self, now_ms: u64) -> u64 {
        self.reduced.filter(|(_, end_ms)| now_ms < *end_ms).map_or(self.bytes_max, |it| it.0)
    }
}

/// The progress of the journal's readers.
#[derive(Clone, Copy, Debug)]
pub struct JournalProgress<'a> {
    /// The segments before this one are in redb.
    pub materialized: u64,
    /// The archive needs no segment before this one.
    pub archived: u64,
    /// The durable vector of each peer, as that peer has reported it. Retention trusts no relayed report.
    pub acknowledged: &'a [VersionVector],
}

/// Returns the number of the first segment to keep.
///
/// `segments` are the closed ones, oldest first. `open` and `open_bytes` describe the segment being written.
pub fn release_before(
    segments: &[Segment],
    open: u64,
    open_bytes: u64,
    JournalProgress { materialized, archived, acknowledged }: JournalProgress<'_>,
    journal_bytes_max: u64,
) -> u64 {
    let mut kept_bytes: u64 = open_bytes + segments.iter().map(|s| s.bytes).sum::<u64>();
    for segment in segments {
        if segment.number >= materialized {
            return segment.number;
        }
        let everyone_has_it = segment.number < archived
            && acknowledged.iter().all(|vector| vector.descends(&segment.end));
        if !everyone_has_it && kept_bytes <= journal_bytes_max {
            return segment.number;
        }
        kept_bytes -= segment.bytes;
    }
    open.min(materialized)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::fixtures::upto;

    fn segments() -> Vec<Segment> {
        let segment = |n| Segment { number: n, bytes: 10, end: upto(n * 100), age_ms: 40 - n * 10 };
        (1..=3).map(segment).collect()
    }

    #[test]
    fn the_feed_keeps_young_segments_within_its_size_and_half_the_journal() {
        let first = |age_ms, bytes, journal_bytes| {
            FeedAllowance::new(age_ms, bytes, journal_bytes).first_kept(0, &segments(), 10)
        };
        assert_eq!(first(31, 40, 80), Some(1));
        assert_eq!(first(30, 40, 80), Some(2));
        assert_eq!(first(31, 39, 80), Some(2));
        assert_eq!(first(31, 40, 79), Some(2));
        assert_eq!(first(10, 40, 80), None);
        assert_eq!(first(31, 0, 80), None);
    }

    #[test]
    fn a_full_disk_halves_what_the_feed_keeps_for_an_hour() {
        let mut allowance = FeedAllowance::new(100, 1_000, 10_000);
        allowance.give_way(0, 40);
        assert_eq!(allowance.first_kept(0, &segments(), 10), Some(3));
        allowance.give_way(500, 20);
        assert_eq!(allowance.first_kept(3_600_499, &segments(), 10), None);
        assert_eq!(allowance.first_kept(3_600_500, &segments(), 10), Some(1));
    }

    #[test]
    fn only_a_full_feed_below_its_age_is_cut_short() {
        let mut allowance = FeedAllowance::new(100, 80, 1_000);
        assert!(allowance.is_cut_short(0, 99, 61, 10));
        assert!(!allowance.is_cut_short(0, 100, 80, 10));
        assert!(!allowance.is_cut_short(0, 99, 40, 10));
        allowance.give_way(0, 80);
        assert!(allowance.is_cut_short(0, 99, 40, 10));
    }

    fn progress(materialized: u64, acknowledged: &[VersionVector]) -> JournalProgress<'_> {
        JournalProgress { materialized, archived: u64::MAX, acknowledged }
    }

    #[test]
    fn the_archive_keeps_segments_as_a_peer_does() {
        let behind = JournalProgress { archived: 2, ..progress(4, &[]) };
        assert_eq!(release_before(&segments(), 4, 10, behind, 30), 2);
        assert_eq!(release_before(&segments(), 4, 10, behind, 29), 3);
    }

    #[test]
    fn fully_acknowledged_segments_are_released() {
        let peers = [upto(250), upto(300)];
        assert_eq!(release_before(&segments(), 4, 10, progress(4, &peers), 1_000), 3);
        assert_eq!(release_before(&segments(), 4, 10, progress(4, &[]), 1_000), 4);
    }

    #[test]
    fn past_the_limit_the_log_moves_on_without_the_slowest() {
        let peers = [upto(0), upto(300)];
        assert_eq!(release_before(&segments(), 4, 10, progress(4, &peers), 40), 1);
        assert_eq!(release_before(&segments(), 4, 10, progress(4, &peers), 39), 2);
        assert_eq!(release_before(&segments(), 4, 10, progress(4, &peers), 0), 4);
    }

    #[test]
    fn unmaterialized_segments_are_never_released() {
        let peers = [upto(300)];
        assert_eq!(release_before(&segments(), 4, 10, progress(2, &peers), 0), 2);
        assert_eq!(release_before(&segments(), 4, 10, progress(1, &peers), 0), 1);
    }
}

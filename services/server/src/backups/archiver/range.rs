//! Each backup restores the times from its own to the end of its archive. Ranges that touch form one.

use std::ops::RangeInclusive;

use tombolo_storage::backup::archive::PieceName;
use tombolo_storage::backup::is_in_future;

use crate::backups::pieces::PieceSizes;

/// Returns the pieces that form the archive.
pub(super) fn chain(pieces: &PieceSizes) -> Vec<PieceName> {
    PieceName::chain(pieces.keys().copied())
}

/// Returns the size of the pieces with frames.
pub(super) fn bytes(pieces: &PieceSizes) -> u64 {
    pieces.iter().filter(|(name, _)| !name.is_empty()).map(|(_, bytes)| bytes).sum()
}

/// The times that one backup restores, in ms since 1970, and the size of its archive.
#[derive(Clone, Copy, Debug)]
pub(super) struct BackupRange {
    pub(super) from_ms: u64,
    /// It is 0 without an archive.
    pub(super) until_ms: u64,
    pub(super) bytes: u64,
}

/// Returns the latest range without a gap. A backup that ends in the future has wrong times, and does not count.
pub(super) fn latest(
    ranges: impl Iterator<Item = BackupRange>,
    now_ms: u64,
) -> Option<RangeInclusive<u64>> {
    let mut ranges: Vec<_> = ranges.map(|it| it.from_ms..=it.until_ms.max(it.from_ms)).collect();
    ranges.retain(|range| !is_in_future(*range.end(), now_ms));
    ranges.sort_unstable_by_key(|range| *range.start());
    ranges.into_iter().reduce(|earlier, later| {
        if later.start() <= earlier.end() {
            *earlier.start()..=*earlier.end().max(later.end())
        } else {
            later
        }
    })
}

/// Returns true if the backup before the newest one has an archive that does not reach the newest one.
pub(super) fn ends_with_gap<'a>(ranges: impl Iterator<Item = &'a BackupRange>) -> bool {
    let mut ranges: Vec<_> = ranges.collect();
    ranges.sort_unstable_by_key(|range| range.from_ms);
    matches!(ranges[..], [.., before, newest] if (1..newest.from_ms).contains(&before.until_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ranges(times: &[(u64, u64)]) -> Vec<BackupRange> {
        times
            .iter()
            .map(|&(from_ms, until_ms)| BackupRange { from_ms, until_ms, bytes: 0 })
            .collect()
    }

    fn joined(times: &[(u64, u64)]) -> Option<RangeInclusive<u64>> {
        latest(ranges(times).into_iter(), 100)
    }

    #[test]
    fn only_an_archive_that_ends_before_the_newest_backup_is_a_gap() {
        let has_gap = |times| ends_with_gap(ranges(times).iter());
        assert!(has_gap(&[(20, 25), (10, 19)]));
        assert!(!has_gap(&[(1, 5), (10, 20), (20, 25)]));
        assert!(!has_gap(&[(10, 0), (20, 25)]));
        assert!(!has_gap(&[(20, 25)]));
    }

    #[test]
    fn the_latest_range_begins_after_the_last_gap() {
        assert_eq!(joined(&[]), None);
        assert_eq!(joined(&[(5, 0)]), Some(5..=5));
        assert_eq!(joined(&[(20, 25), (1, 9), (10, 20)]), Some(10..=25));
        assert_eq!(joined(&[(1, 30), (10, 20)]), Some(1..=30));
    }

    #[test]
    fn no_range_ends_in_the_future() {
        assert_eq!(joined(&[(1, 9), (9, 60_101), (70_000, 0)]), Some(1..=9));
        assert_eq!(joined(&[(1, 9), (9, 60_100)]), Some(1..=60_100));
    }
}

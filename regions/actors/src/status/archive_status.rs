//! The server's archiver reports here how far the archive reaches.

use core::ops::RangeInclusive;

/// The state of a region's archive. With a bucket, only uploaded pieces count. Times are in ms since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveStatus {
    /// The latest range without a gap that a restore can reach. It is `None` until a backup is finished.
    pub range_ms: Option<RangeInclusive<u64>>,
    /// The size of the pieces of all finished backups.
    pub bytes: u64,
    /// The time from which the archive counts as stalled, unless a newer status comes. It is 0 after a failure.
    pub stalled_from_ms: u64,
}

impl ArchiveStatus {
    /// Returns true if pieces fail or are overdue at `clock_ms`, a time of the majority's clock.
    pub fn is_stalled(&self, clock_ms: u64) -> bool {
        clock_ms >= self.stalled_from_ms
    }
}

//! These options set a journal's segment size, spares and cache.

use super::error::OpenError;

/// The default segment size. Full load fills one in a few hundred milliseconds, and a restart scans one.
pub const SEGMENT_BYTES_DEFAULT: u64 = 16 << 20;

/// The default number of spares: one for the next segment and one for a burst.
pub const SPARES_MAX_DEFAULT: usize = 2;

/// The default frame cache size: half a second of writes at full load.
pub const NEWEST_BYTES_DEFAULT: usize = 4 << 20;

/// The smallest segment size. A smaller segment would hold little besides its head.
pub const SEGMENT_BYTES_MIN: u64 = 4096;

/// The configuration of a journal.
#[derive(Clone, Debug)]
pub struct JournalOptions {
    /// The size of new segments, a multiple of 8. Existing segments of other sizes stay readable. An
    /// oversized payload gets a larger segment of its own.
    pub segment_bytes: u64,
    /// The most released segments kept for reuse.
    pub spares_max: usize,
    /// The memory limit for the cache of the newest frames.
    pub newest_bytes_max: usize,
    /// A secret random number. A new journal writes it into every frame, so that no crafted payload can pass
    /// for a frame. An existing journal keeps its original nonce.
    pub nonce: u64,
}

impl JournalOptions {
    /// Returns the defaults with this nonce.
    pub fn new(nonce: u64) -> Self {
        Self {
            segment_bytes: SEGMENT_BYTES_DEFAULT,
            spares_max: SPARES_MAX_DEFAULT,
            newest_bytes_max: NEWEST_BYTES_DEFAULT,
            nonce,
        }
    }

    pub(super) fn check(&self) -> Result<(), OpenError> {
        if self.segment_bytes < SEGMENT_BYTES_MIN || !self.segment_bytes.is_multiple_of(8) {
            return Err(OpenError::SegmentBytes { segment_bytes: self.segment_bytes });
        }
        Ok(())
    }
}

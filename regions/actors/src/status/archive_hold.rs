//! The archive tells retention which journal segments it has yet to copy.

use core::sync::atomic::{AtomicU64, Ordering};

use tombolo_settings::Settings;

/// The first journal segment that the archive needs.
#[derive(Debug)]
pub(crate) struct ArchiveHold(AtomicU64);

impl ArchiveHold {
    /// After a start, an archive needs all segments until it has found its last piece.
    pub(crate) fn new(settings: &Settings) -> Self {
        Self(AtomicU64::new(if settings.backup.archive_interval.is_zero() { u64::MAX } else { 0 }))
    }

    pub(crate) fn set(&self, segment: u64) {
        self.0.store(segment, Ordering::Relaxed);
    }

    pub(crate) fn segment(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

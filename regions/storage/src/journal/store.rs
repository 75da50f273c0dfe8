//! The leader appends to a journal in files or in a database through one trait.

use core::fmt::Debug;

use super::{AppendError, Journal, JournalPosition, Recycler};

/// The write side of a journal. [`Journal`] documents each method.
pub trait JournalStore: Send + Debug {
    /// Appends one frame, and returns its position. `head` is stored only if the frame starts a segment.
    fn append(&mut self, pieces: &[&[u8]], head: &[u8]) -> Result<JournalPosition, AppendError>;

    /// Returns true if a frame with this payload would go into the current segment.
    fn fits(&self, payload_bytes: usize) -> bool;

    /// Makes the next frame start a segment, if a read of the current one has failed.
    fn leave_damaged_segment(&mut self);

    /// Makes all appended frames durable and readable.
    fn sync(&mut self) -> Result<(), AppendError>;

    /// Returns true if all appended frames are durable.
    fn is_synced(&self) -> bool;

    /// Returns the position of the next frame.
    fn end(&self) -> JournalPosition;

    /// Releases the segments before `segment`, except the current one.
    fn release_before(&mut self, segment: u64);

    /// Returns a recycler for a background thread.
    fn recycler(&self) -> Recycler;
}

impl JournalStore for Journal {
    fn append(&mut self, pieces: &[&[u8]], head: &[u8]) -> Result<JournalPosition, AppendError> {
        self.append(pieces, || head.to_vec())
    }

    fn fits(&self, payload_bytes: usize) -> bool {
        u32::try_from(payload_bytes).is_ok_and(|payload_bytes| self.has_room_for(payload_bytes))
    }

    fn leave_damaged_segment(&mut self) {
        self.leave_damaged_segment();
    }

    fn sync(&mut self) -> Result<(), AppendError> {
        self.sync()
    }

    fn is_synced(&self) -> bool {
        self.unsynced_frames() == Some(0)
    }

    fn end(&self) -> JournalPosition {
        self.end()
    }

    fn release_before(&mut self, segment: u64) {
        self.release_before(segment);
    }

    fn recycler(&self) -> Recycler {
        self.recycler()
    }
}

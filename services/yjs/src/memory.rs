//! An update of 8 MiB is held several times over while its room checks, stores and sends it.
//!
//! So each step of a room reserves its memory first. The protocol cannot refuse a message, so the room waits long
//! before it closes a socket. Keystrokes reserve nothing, and never wait. Messages count with the bodies and answers of
//! HTTP, because in the rooms' share they would leave no memory for another editor's keystroke.

use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;
use std::sync::Arc;

use actix_web::web::Bytes;
use tombolo_region::memory::{Account, NoMemory, Purpose, Reservation, SMALL_BYTES};

/// The longest wait for memory.
pub(crate) const EDITOR_MEMORY_WAIT_MAX: Duration = Duration::from_secs(30);

/// The memory of each byte of updates that are compared with an outline, stored and encoded.
const WORK_PER_BYTE: usize = 12;

/// The memory of one step of a room.
#[derive(Debug)]
pub(crate) struct StepMemory {
    work: Reservation,
    frame: Reservation,
    /// The size that last found no room.
    lacking: Option<StepSize>,
}

/// The size of a step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StepSize {
    /// The updates that it reads.
    pub(crate) read_bytes: usize,
    /// The message that it sends.
    pub(crate) sent_bytes: usize,
}

struct ReservedBytes {
    bytes: Bytes,
    _memory: Reservation,
}

impl StepMemory {
    pub(crate) fn new(account: &Account) -> Self {
        Self {
            work: account.empty(Purpose::Work),
            frame: account.empty(Purpose::Unsent),
            lacking: None,
        }
    }

    /// Covers `size` without waiting.
    pub(crate) fn try_cover(&mut self, size: StepSize) -> Result<(), NoMemory> {
        let covered = self
            .parts(size)
            .into_iter()
            .try_for_each(|(part, bytes)| part.try_resize(bytes.max(part.bytes())));
        self.lacking = covered.is_err().then_some(size);
        covered
    }

    /// Waits for the memory that [`Self::try_cover`] has lacked. Returns false if it has lacked none.
    pub(crate) async fn make_room(&mut self) -> Result<bool, NoMemory> {
        let Some(size) = self.lacking.take() else { return Ok(false) };
        self.cover(size).await?;
        Ok(true)
    }

    /// Waits until it covers `size`. It holds nothing for work while it waits for slow readers.
    pub(crate) async fn cover(&mut self, size: StepSize) -> Result<(), NoMemory> {
        self.work.set(0);
        for (part, bytes) in self.parts(size) {
            // The text may grow during the wait.
            part.resize_within(bytes + bytes / 64, EDITOR_MEMORY_WAIT_MAX).await?;
        }
        Ok(())
    }

    fn parts(&mut self, size: StepSize) -> [(&mut Reservation, usize); 2] {
        [
            (&mut self.frame, size.sent_bytes.saturating_sub(SMALL_BYTES)),
            (&mut self.work, WORK_PER_BYTE * size.read_bytes.saturating_sub(SMALL_BYTES)),
        ]
    }
}

/// Counts `bytes` on `account`, until all that share them are dropped. It takes over from an earlier reservation.
pub(crate) fn counted(bytes: Bytes, account: &Account, purpose: Purpose) -> Bytes {
    let mut memory = account.empty(purpose);
    memory.set(bytes.len());
    Bytes::from_owner(ReservedBytes { bytes, _memory: memory })
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The size of the messages that arrive, wait for their room, or are unread. Clones share it.
///
/// The memory budget counts editors' messages with the bodies and answers of HTTP, so it cannot tell their part.
///
/// This total does, for `tombolo_yjs_memory_bytes`. It limits nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct MessageBytes(Arc<AtomicUsize>);

/// A part of the total, until it is dropped.
pub(crate) struct MessageShare {
    total: MessageBytes,
    bytes: usize,
}

struct TrackedMessage {
    message: Bytes,
    _share: MessageShare,
}

impl MessageBytes {
    pub(crate) fn get(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn share(&self, bytes: usize) -> MessageShare {
        self.0.fetch_add(bytes, Ordering::Relaxed);
        MessageShare { total: self.clone(), bytes }
    }

    /// Counts `message` once, until all that share it are dropped.
    pub(crate) fn track(&self, message: Bytes) -> Bytes {
        Bytes::from_owner(TrackedMessage { _share: self.share(message.len()), message })
    }
}

impl Drop for MessageShare {
    fn drop(&mut self) {
        self.total.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl AsRef<[u8]> for TrackedMessage {
    fn as_ref(&self) -> &[u8] {
        &self.message
    }
}

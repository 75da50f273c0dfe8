//! The memory budget counts editors' messages with the bodies and answers of HTTP, so it cannot tell their part.
//!
//! This total does, for `tombolo_yjs_memory_bytes`. It limits nothing.

use core::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

use actix_web::web::Bytes;

/// The size of the messages that arrive, wait for their room, or are unread. Clones share it.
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

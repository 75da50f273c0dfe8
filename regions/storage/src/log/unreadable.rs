//! A region that cannot read a part of its journal still serves its peers.
//!
//! A disk may report a false sync, and lose an old frame in a power cut. The region starts all the same, because its
//! state has those changes. A reader for peers treats them as released, so a peer that lacks them takes the state.

use crate::journal::{JournalReader, ReadError};
use crate::{LogReader, StorageError, with_causes};

/// The response of a reader to a part of the journal that it cannot read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnUnreadable {
    Fail,
    /// The reader reports the changes as released. It logs only its first fault, because peers repeat their requests.
    Release {
        has_logged: bool,
    },
}

impl JournalReader {
    /// Creates a reader that reports unreadable changes as released. It logs and [counts](Self::failed_reads) them.
    pub fn log_for_peers(&self) -> LogReader {
        LogReader { on_unreadable: OnUnreadable::Release { has_logged: false }, ..self.log() }
    }
}

impl LogReader {
    /// Returns true if `error` makes the requested changes count as released. A shortage or an absent database passes
    /// by itself, and must not cost the peer a state transfer.
    pub(super) fn releases_on(&self, error: &StorageError) -> bool {
        self.on_unreadable != OnUnreadable::Fail
            && error.exhausted().is_none()
            && error.database().is_none()
    }

    pub(super) fn record_unreadable(&mut self, error: &StorageError) {
        let segment = match error {
            StorageError::JournalRead(
                ReadError::FrameDamaged { position } | ReadError::Undecodable { position, .. },
            ) => Some(position.segment),
            StorageError::JournalRead(ReadError::Io { segment, .. }) => Some(*segment),
            _ => None,
        };
        self.journal.record_failed_read(segment);
        let logged = OnUnreadable::Release { has_logged: true };
        if core::mem::replace(&mut self.on_unreadable, logged) != logged {
            tracing::error!(
                reason = with_causes(error),
                "cannot read the journal for a peer, which may need a state transfer; check the disk"
            );
        }
    }
}

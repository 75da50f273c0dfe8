//! The store keeps Raft's log in memory.
//!
//! Each applied entry moves into the snapshot at once, so the log holds only unapplied entries. The snapshot
//! always lists the current seats, which new and restarted nodes rely on.

use std::sync::Arc;

use raft::eraftpb::{self as pb, HardState};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use super::mapping::{conf_state, raft_snapshot};
use crate::state::RaftSnapshot;

/// The applied state and the unapplied entries.
pub(super) struct RaftStore {
    /// The term, vote and commit index at startup.
    pub(super) initial: HardState,
    pub(super) snapshot: Arc<RaftSnapshot>,
    pub(super) entries: Vec<pb::Entry>,
}

impl RaftStore {
    /// Appends entries, overwriting any conflicting suffix.
    pub(super) fn append(&mut self, entries: Vec<pb::Entry>) {
        if let Some(first) = entries.first() {
            self.entries.retain(|entry| entry.index < first.index);
            let last = self.entries.last().map_or(self.snapshot.index, |entry| entry.index);
            assert_eq!(first.index, last + 1, "Raft's log has no gaps, and keeps what is applied");
        }
        self.entries.extend(entries);
    }
}

impl Storage for RaftStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.initial.clone(), conf_state(&self.snapshot)))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        bytes_max: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<pb::Entry>> {
        if low <= self.snapshot.index {
            return Err(StorageError::Compacted.into());
        }
        let wanted = self.entries.iter().filter(|entry| (low..high).contains(&entry.index));
        let mut entries = wanted.cloned().collect();
        raft::util::limit_size(&mut entries, bytes_max.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match self.entries.iter().find(|entry| entry.index == index) {
            Some(entry) => Ok(entry.term),
            None if index == self.snapshot.index => Ok(self.snapshot.term),
            None if index < self.snapshot.index => Err(StorageError::Compacted.into()),
            None => Err(StorageError::Unavailable.into()),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot.index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.entries.last().map_or(self.snapshot.index, |entry| entry.index))
    }

    fn snapshot(&self, _index: u64, _to: u64) -> raft::Result<pb::Snapshot> {
        raft_snapshot(&self.snapshot).map_err(|error| StorageError::Other(error.into()).into())
    }
}

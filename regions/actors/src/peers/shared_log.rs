//! The thread that ships changes also sends the heartbeats, so it must not wait long for the journal.
//!
//! It reads the newest frames of a file itself. Any other read runs on a blocking thread.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tombolo_causality::ReplicaId;
use tombolo_storage::{LogCursor, LogRead, LogReader, StorageError, View};

use crate::host::reads::in_background;

/// One connection's reader of the log.
#[derive(Clone, Debug)]
pub(crate) struct SharedLog {
    reader: Arc<Mutex<LogReader>>,
    is_remote: bool,
}

impl SharedLog {
    pub(crate) fn new(reader: LogReader, view: &View) -> Self {
        Self { reader: Arc::new(Mutex::new(reader)), is_remote: view.is_remote() }
    }

    /// Does [`LogReader::read`].
    pub(crate) async fn read(
        &self,
        origin: ReplicaId,
        after: u64,
        up_to: u64,
        bytes_max: usize,
    ) -> Result<LogRead, StorageError> {
        if !self.is_remote {
            let mut reader = self.lock();
            if !reader.is_far_behind(origin) {
                return reader.read(origin, after, up_to, bytes_max);
            }
        }
        let log = self.clone();
        in_background(move || log.lock().read(origin, after, up_to, bytes_max)).await
    }

    /// Does [`LogReader::cursor`].
    pub(crate) fn cursor(&self, origin: ReplicaId) -> Option<LogCursor> {
        self.lock().cursor(origin)
    }

    /// Does [`LogReader::resume_at`].
    pub(crate) fn resume_at(&self, origin: ReplicaId, cursor: LogCursor) {
        self.lock().resume_at(origin, cursor);
    }

    fn lock(&self) -> MutexGuard<'_, LogReader> {
        self.reader.lock()
    }
}

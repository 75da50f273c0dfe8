//! The intake can extend a run of remote changes until the leader starts on it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tombolo_replication::intake::Handed;

/// A run shared by the intake and the leader. It is `None` once the leader has taken it.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenRun(Arc<Mutex<Option<Vec<Handed>>>>);

impl OpenRun {
    pub(crate) fn new(changes: Vec<Handed>) -> Self {
        Self(Arc::new(Mutex::new(Some(changes))))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Vec<Handed>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the changes and closes the run.
    pub(crate) fn begin(&self) -> Vec<Handed> {
        self.lock().take().unwrap_or_default()
    }
}

//! The intake can extend a delivery of remote changes until the leader starts on it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tombolo_replication::intake::DeliveredChange;

/// A delivery shared by the intake and the leader. It is `None` once the leader has taken it.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenDelivery(Arc<Mutex<Option<Vec<DeliveredChange>>>>);

impl OpenDelivery {
    pub(crate) fn new(changes: Vec<DeliveredChange>) -> Self {
        Self(Arc::new(Mutex::new(Some(changes))))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Vec<DeliveredChange>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the changes and closes the delivery.
    pub(crate) fn take(&self) -> Vec<DeliveredChange> {
        self.lock().take().unwrap_or_default()
    }
}

//! The loss status shares the region's [`LossTracker`] among its tasks, gives it the time, and keeps its evidence on disk.
//!
//! A start notices a loss before any peer has told its time. So the dates count from the start's, which a majority can correct.

use core::sync::atomic::{AtomicU64, Ordering};
use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tombolo_causality::ReplicaId;
use tombolo_replication::{LossContext, LossEvidence, LossTracker};
use tombolo_storage::disk::Disk;
use tombolo_storage::{StorageError, View, loss_evidence};

use crate::host;
use crate::host::clock::{monotonic_ms, ms, wall_ms};

#[derive(Debug)]
pub(crate) struct LossStatus {
    disk: Arc<dyn Disk>,
    tracker: Mutex<LossTracker>,
    /// The content of the files, or `None` while that is unknown.
    stored: Mutex<Option<LossEvidence>>,
    /// Tells the recorder of a removal or a partial copy.
    pub(crate) added: Notify,
    /// The start of this run, in ms since 1970 and on the monotonic clock.
    started_at_ms: AtomicU64,
    started_monotonic_ms: u64,
}

impl LossStatus {
    pub(crate) fn new(own: ReplicaId, disk: Arc<dyn Disk>) -> Self {
        Self {
            disk,
            tracker: Mutex::new(LossTracker::unexamined(own)),
            stored: Mutex::default(),
            added: Notify::new(),
            started_at_ms: wall_ms().into(),
            started_monotonic_ms: monotonic_ms(),
        }
    }

    pub(crate) fn tracker(&self) -> MutexGuard<'_, LossTracker> {
        self.tracker.lock()
    }

    /// Calls the tracker with the current view.
    pub(crate) fn consult<T>(
        &self,
        views: &ArcSwap<View>,
        call: impl FnOnce(&mut LossTracker, LossContext<'_>) -> T,
    ) -> T {
        // Lock first: a loss leaves the tracker only after a view has its record.
        let mut tracker = self.tracker();
        let view = views.load();
        let context =
            LossContext { catalog: view.catalog(), applied: view.vector(), now_ms: self.now_ms() };
        call(&mut tracker, context)
    }

    /// Returns the date of a loss that is noticed now.
    pub(crate) fn now_ms(&self) -> u64 {
        let uptime_ms = monotonic_ms() - self.started_monotonic_ms;
        self.started_at_ms.load(Ordering::Relaxed) + uptime_ms
    }

    /// Corrects the dates if the region's clock, which reads `clock_ms`, disputes them by more than `skew_max`.
    ///
    /// A date identifies its loss, so the caller must [store](Self::store) it before the loss is recorded.
    pub(crate) fn correct_dates(&self, clock_ms: u64, skew_max: Duration) {
        let mut tracker = self.tracker();
        let run = self.started_at_ms.load(Ordering::Relaxed)..=self.now_ms();
        let uptime_ms = run.end() - run.start();
        if tracker.correct_dates(run, clock_ms, ms(skew_max)) {
            self.started_at_ms.store(clock_ms.saturating_sub(uptime_ms), Ordering::Relaxed);
        }
    }

    /// Reads the evidence that the last run has left.
    pub(crate) fn load(&self) -> Result<LossEvidence, StorageError> {
        let evidence = loss_evidence::read(&*self.disk)?;
        *self.stored.lock() = Some(evidence.clone());
        Ok(evidence)
    }

    /// Brings the files up to date; durable at return.
    pub(crate) async fn store(self: &Arc<Self>) -> Result<(), StorageError> {
        if self.is_stored() {
            return Ok(());
        }
        let status = Arc::clone(self);
        let written = host::blocking(move || status.store_blocking()).await;
        written.map_err(|error| StorageError::Disk(std::io::Error::other(error.to_string())))?
    }

    /// Returns true if the files hold the tracker's evidence.
    pub(crate) fn is_stored(&self) -> bool {
        self.stored.try_lock().is_some_and(|it| it.as_ref() == Some(self.tracker().evidence()))
    }

    fn store_blocking(&self) -> Result<(), StorageError> {
        let mut stored = self.stored.lock();
        let current = self.tracker().evidence().clone();
        *stored = None;
        loss_evidence::write(&*self.disk, &current)?;
        *stored = Some(current);
        Ok(())
    }
}

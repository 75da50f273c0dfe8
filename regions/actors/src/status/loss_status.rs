//! The loss status holds the [losses that this region has yet to record](UnrecordedLosses), and keeps their file current.
//!
//! A start notices a loss before any peer has told its time. So the dates count from the start's, which a majority can correct.

use core::sync::atomic::{AtomicU64, Ordering};
use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_replication::{Loss, LossCause, LossRecord, LossRecords, UnrecordedLosses};
use tombolo_storage::disk::Disk;
use tombolo_storage::{StorageError, View, unrecorded_losses};

use crate::host;
use crate::host::clock::{monotonic_ms, ms, wall_ms};

#[derive(Debug)]
pub(crate) struct LossStatus {
    disk: Arc<dyn Disk>,
    unrecorded: Mutex<UnrecordedLosses>,
    /// The content of the file, or `None` while that is unknown.
    stored: Mutex<Option<UnrecordedLosses>>,
    added: Notify,
    /// The start of this run, in ms since 1970 and on the monotonic clock.
    started_at_ms: AtomicU64,
    started_monotonic_ms: u64,
}

impl LossStatus {
    pub(crate) fn new(disk: Arc<dyn Disk>) -> Self {
        let stored = Mutex::new(Some(UnrecordedLosses::default()));
        Self {
            disk,
            unrecorded: Mutex::default(),
            stored,
            added: Notify::new(),
            started_at_ms: wall_ms().into(),
            started_monotonic_ms: monotonic_ms(),
        }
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
        let mut unrecorded = self.unrecorded();
        let run = self.started_at_ms.load(Ordering::Relaxed)..=self.now_ms();
        let latest_ms = unrecorded.losses.iter().map(|loss| loss.at_ms).max().unwrap_or(0);
        if run.end().abs_diff(clock_ms).max(latest_ms.saturating_sub(clock_ms)) > ms(skew_max) {
            let uptime_ms = run.end() - run.start();
            self.started_at_ms.store(clock_ms.saturating_sub(uptime_ms), Ordering::Relaxed);
            unrecorded.correct_dates(run, clock_ms);
        }
    }

    /// Reads what the last run has left.
    pub(crate) fn load(&self) -> Result<(), StorageError> {
        let read = unrecorded_losses::read(&*self.disk)?;
        *self.stored.lock() = Some(read.clone());
        *self.unrecorded() = read;
        Ok(())
    }

    pub(crate) fn unrecorded(&self) -> MutexGuard<'_, UnrecordedLosses> {
        self.unrecorded.lock()
    }

    /// Brings the file up to date; durable at return.
    pub(crate) async fn store(self: &Arc<Self>) -> Result<(), StorageError> {
        if self.stored.try_lock().is_some_and(|stored| stored.as_ref() == Some(&*self.unrecorded()))
        {
            return Ok(());
        }
        let status = Arc::clone(self);
        let written = host::blocking(move || status.store_blocking()).await;
        written.map_err(|error| StorageError::Disk(std::io::Error::other(error.to_string())))?
    }

    fn store_blocking(&self) -> Result<(), StorageError> {
        let mut stored = self.stored.lock();
        let current = self.unrecorded().clone();
        *stored = None;
        unrecorded_losses::write(&*self.disk, &current)?;
        *stored = Some(current);
        Ok(())
    }

    /// Notes that `region` is about to be removed as lost. Returns `None` if that is noted already.
    pub(crate) fn add_removal(&self, region: RegionId) -> Option<Loss> {
        let loss = Loss { at_ms: self.now_ms(), region, cause: LossCause::Removed };
        let mut unrecorded = self.unrecorded();
        if unrecorded.has_loss_of(region) {
            return None;
        }
        unrecorded.add(loss);
        self.added.notify_one();
        Some(loss)
    }

    /// Notes that changes of `region` are about to be given up, unless that is noted already.
    pub(crate) fn add_partial_copy(&self, region: RegionId) {
        let cause = LossCause::Partial;
        let mut unrecorded = self.unrecorded();
        if !unrecorded.losses.iter().any(|loss| loss.region == region && loss.cause == cause) {
            unrecorded.add(Loss { at_ms: self.now_ms(), region, cause });
            self.added.notify_one();
        }
    }

    /// Forgets a loss that is recorded, or that has not happened.
    pub(crate) fn withdraw(&self, loss: Loss) {
        self.unrecorded().losses.retain(|other| *other != loss);
    }

    /// Waits until a removal or a partial copy has been added since the last call.
    pub(crate) async fn added(&self) {
        self.added.notified().await;
    }

    /// Looks for a loss of the own directory in `view`, and returns the status.
    pub(crate) fn notice(&self, view: &View) -> MutexGuard<'_, UnrecordedLosses> {
        let mut unrecorded = self.unrecorded();
        unrecorded.notice_writes(view.catalog().losses(), view.vector(), self.now_ms());
        unrecorded
    }

    /// Returns the recorded losses, and those that the replica `own` is about to record.
    pub(crate) fn all(&self, own: ReplicaId, views: &ArcSwap<View>) -> LossRecords {
        // Read these first: a loss leaves them only after a view has its record.
        let unrecorded = self.unrecorded().losses.clone();
        let view = views.load();
        let mut all = view.catalog().losses().clone();
        let next = Dot::new(own, view.vector().get(&own) + 1);
        let is_joining = view.catalog().members().is_some_and(|it| it.is_joining(own.region));
        for loss in unrecorded {
            let is_excused = is_joining && loss.has_ended(own.region);
            if !is_excused && loss.has_happened(view.catalog()) && !all.covers(loss) {
                all.add(LossRecord::new(loss, next, view.vector()));
            }
        }
        all
    }
}

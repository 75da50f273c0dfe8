//! The transfer status tracks whether a state transfer is running, its progress, and which changes its items may reflect.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, mpsc};
use tombolo_replication::state_transfer::coordinator::TransferEvent;
use tombolo_replication::state_transfer::{CausalBound, TransferProgress};
use tombolo_storage::PendingTransfer;

use crate::host::watch;

/// The limit of waiting reports of gaps: one for each peer, and some more.
const GAPS_MAX: usize = 64;

#[derive(Debug)]
pub(crate) struct TransferStatus {
    is_running: AtomicBool,
    /// True from a start on an empty directory until the region has its cluster's data.
    is_empty: AtomicBool,
    /// True until the region has applied all changes that a fork recovery has saved.
    is_recovery_pending: AtomicBool,
    knowledge: Mutex<TransferKnowledge>,
    gaps: mpsc::Sender<TransferEvent>,
    ended: Notify,
    progress: watch::Sender<Option<TransferProgress>>,
    spool_bytes: AtomicU64,
    /// The copies of a peer's state that this process has begun.
    copies: AtomicU64,
}

/// The basis of the answer to a starting region. One lock keeps both fields consistent.
#[derive(Debug, Default)]
pub(crate) struct TransferKnowledge {
    /// The unapplied changes that local items may reflect, now or later in the transfer.
    pub(crate) seen: CausalBound,
    /// The number of identity checks that starting peers have requested.
    pub(crate) starts: u64,
}

impl TransferStatus {
    /// Restores the status of the last run. Also returns the receiver of the reports of gaps.
    pub(crate) fn new(
        pending: Option<&PendingTransfer>,
    ) -> (Arc<Self>, mpsc::Receiver<TransferEvent>) {
        let (gaps, receiver) = mpsc::channel(GAPS_MAX);
        let seen = pending.map(|pending| pending.goal.seen.clone()).unwrap_or_default();
        let is_running = AtomicBool::new(pending.is_some());
        (
            Arc::new(Self {
                is_running,
                is_empty: AtomicBool::new(false),
                is_recovery_pending: AtomicBool::new(false),
                knowledge: Mutex::new(TransferKnowledge { seen, starts: 0 }),
                gaps,
                ended: Notify::new(),
                progress: watch::Sender::new(None),
                spool_bytes: AtomicU64::new(0),
                copies: AtomicU64::new(0),
            }),
            receiver,
        )
    }

    pub(crate) fn is_running(&self) -> bool {
        self.is_running.load(Ordering::Acquire)
    }

    /// Returns true if the region began empty, and is not known to have its cluster's data.
    pub(crate) fn is_empty(&self) -> bool {
        self.is_empty.load(Ordering::Acquire)
    }

    pub(crate) fn record_empty_start(&self) {
        self.is_empty.store(true, Ordering::Release);
    }

    pub(crate) fn record_cluster_data(&self) {
        self.is_empty.store(false, Ordering::Release);
    }

    /// Reports that the log does not deliver changes that are missing here: it is truncated, or a stream has stalled.
    pub(crate) fn report_gap(&self, gap: TransferEvent) {
        if let Err(dropped) = self.gaps.try_send(gap) {
            // A gap that remains is reported again as a stall.
            tracing::debug!(gap = ?dropped.into_inner(), "dropped the report of a gap: too many are queued");
        }
    }

    /// A copy of [`TransferKnowledge::seen`].
    pub(crate) fn knowledge(&self) -> CausalBound {
        self.locked().seen.clone()
    }

    /// Counts a peer's identity check. This invalidates earlier pulls whose results are not recorded yet.
    pub(crate) fn record_peer_start(&self) {
        self.locked().starts += 1;
    }

    /// Stops the region from answering clients.
    pub(crate) fn begin(&self) {
        self.is_running.store(true, Ordering::Release);
    }

    pub(crate) fn end(&self) {
        self.is_running.store(false, Ordering::Release);
        self.ended.notify_one();
    }

    pub(crate) fn is_recovery_pending(&self) -> bool {
        self.is_recovery_pending.load(Ordering::Acquire)
    }

    pub(crate) fn begin_recovery(&self) {
        self.is_recovery_pending.store(true, Ordering::Release);
    }

    pub(crate) fn end_recovery(&self) {
        self.is_recovery_pending.store(false, Ordering::Release);
        self.ended.notify_one();
    }

    /// Waits until a transfer or a fork recovery has ended since the last call.
    pub(crate) async fn ended(&self) {
        self.ended.notified().await;
    }

    pub(crate) fn progress(&self) -> Option<TransferProgress> {
        *self.progress.borrow()
    }

    pub(crate) fn set_progress(&self, next: Option<TransferProgress>) {
        self.progress.send_if_modified(|progress| core::mem::replace(progress, next) != next);
    }

    /// Waits until the progress differs from `known`, and returns it. Cancel safe.
    pub(crate) async fn progress_after(
        &self,
        known: Option<TransferProgress>,
    ) -> Option<TransferProgress> {
        // The sender lives as long as `self`.
        self.progress.subscribe().wait_for(|progress| *progress != known).await.ok();
        self.progress()
    }

    pub(crate) fn spool_bytes(&self) -> u64 {
        self.spool_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn set_spool_bytes(&self, bytes: u64) {
        self.spool_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn copies(&self) -> u64 {
        self.copies.load(Ordering::Relaxed)
    }

    pub(crate) fn count_copy(&self) {
        self.copies.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn locked(&self) -> MutexGuard<'_, TransferKnowledge> {
        self.knowledge.lock()
    }
}

//! One task writes the audit log, so that an entry survives its caller and a slow disk delays nobody for long.
//!
//! The log is not replicated: an action in a partition or on a full journal must still be recorded, and refusals must
//! cause no replication. A lost disk therefore loses its entries. So each action also goes to the process's log, which
//! other systems can collect.
//!
//! An action does not fail with its entry, because operators must act when disks fail. A lost entry is counted.

use core::sync::atomic::{AtomicU64, Ordering};
use core::time::Duration;
use std::io;
use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tombolo_storage::audit::{self, AuditEntry, AuditKind};
use tombolo_storage::disk::Disk;

use crate::host::clock::wall_us;
use crate::host::{self, Thread};

/// The most entries of one kind that wait for the disk.
pub const AUDIT_QUEUE_MAX: usize = 1_024;

/// The longest time for which a response waits until its entry is durable.
const DURABLE_WAIT: Duration = Duration::from_secs(1);

/// An entry without its time.
#[derive(Clone, Debug)]
pub struct AuditEvent {
    /// The principal's name.
    pub who: String,
    /// The kind of action.
    pub action: String,
    /// Its object.
    pub target: String,
    /// `ok`, or an error's code.
    pub outcome: &'static str,
}

/// An entry, and a sender that is dropped once it has been written.
type QueuedAuditEntry = (AuditEntry, oneshot::Sender<()>);

/// A region's audit log of one space.
#[derive(Debug)]
pub struct Audit {
    disk: Arc<dyn Disk>,
    /// The queues of actions and of refusals.
    queues: [mpsc::Sender<QueuedAuditEntry>; 2],
    latest_us: AtomicU64,
    lost: Arc<AtomicU64>,
}

impl Audit {
    pub(crate) fn start(disk: &Arc<dyn Disk>, thread: &Thread) -> Self {
        let lost = Arc::new(AtomicU64::new(0));
        let queues = [AuditKind::Action, AuditKind::Refusal].map(|kind| {
            let (queue, queued) = mpsc::channel(AUDIT_QUEUE_MAX);
            let disk = Arc::clone(disk);
            let lost = Arc::clone(&lost);
            thread.run(move || write(disk, kind, queued, lost));
            queue
        });
        Self { disk: Arc::clone(disk), queues, latest_us: AtomicU64::new(0), lost }
    }

    /// Records `event` at once. The future ends when it is durable, or after a second; it need not be awaited.
    pub fn record(&self, kind: AuditKind, event: AuditEvent) -> impl Future<Output = ()> + use<> {
        let AuditEvent { who, action, target, outcome } = event;
        if kind == AuditKind::Action {
            tracing::info!(who, action, object = target, outcome, "audit");
        }
        self.latest_us.fetch_max(wall_us(), Ordering::Relaxed);
        let at_us = self.latest_us.fetch_add(1, Ordering::Relaxed);
        let entry = AuditEntry { at_us, who, action, target, outcome: outcome.to_owned() };
        let (done, written) = oneshot::channel();
        if self.queues[kind as usize].try_send((entry, done)).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
        async move { drop(timeout(DURABLE_WAIT, written).await) }
    }

    /// Returns the latest `limit` entries before `before_us`, the newest first. It blocks.
    pub fn read(&self, before_us: u64, limit: usize) -> io::Result<Vec<AuditEntry>> {
        audit::read(&*self.disk, before_us, limit)
    }

    /// Returns the number of entries in the fuller queue.
    pub fn waiting(&self) -> usize {
        let [actions, refusals] = &self.queues;
        AUDIT_QUEUE_MAX - actions.capacity().min(refusals.capacity())
    }

    /// Returns the number of entries that could not be written.
    pub fn lost(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }
}

async fn write(
    disk: Arc<dyn Disk>,
    kind: AuditKind,
    mut queued: mpsc::Receiver<QueuedAuditEntry>,
    lost: Arc<AtomicU64>,
) {
    let mut batch = Vec::new();
    let mut has_failed = false;
    while queued.recv_many(&mut batch, AUDIT_QUEUE_MAX).await > 0 {
        let (entries, _waiting): (Vec<_>, Vec<_>) = batch.drain(..).unzip();
        let disk = Arc::clone(&disk);
        let count = entries.len() as u64;
        let written = host::blocking(move || audit::append(&*disk, kind, &entries)).await;
        let error = written.map_err(io::Error::other).flatten().err();
        if let Some(error) = &error {
            lost.fetch_add(count, Ordering::Relaxed);
            if !has_failed {
                tracing::error!(%error, "cannot write the audit log");
            }
        }
        has_failed = error.is_some();
    }
}

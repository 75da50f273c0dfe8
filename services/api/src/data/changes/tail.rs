//! The tail reads and decodes the newest changes once, for all streams that are up to date and all long polls.
//!
//! Its task runs only while one of them is open. It never waits for a stream: one that falls behind its batches
//! reads the journal by itself.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until};
use tombolo_causality::VersionVector;
use tombolo_region::{Region, RequestError, SubmitError};
use tombolo_replication::feed::FeedFilter;

use super::shared_batch::SharedBatch;
use crate::problem::Problem;

/// The entries that one read of the journal asks for.
pub(super) const BATCH_ENTRIES: usize = 256;
/// The most entries that the tail keeps, unless its newest batch alone has more.
const TAIL_ENTRIES_MAX: usize = 8_192;
/// The memory for rendered entries. The oldest batches give way once half is used.
const TAIL_BYTES_MAX: usize = 32 << 20;
/// The least time between two reads that reach the newest change, so that a busy region's groups share one.
const READ_INTERVAL: Duration = Duration::from_millis(2);
/// The pause after a failed read.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The handle that starts the task.
#[derive(Debug, Default)]
pub(super) struct FeedTail(Mutex<Weak<watch::Receiver<Recent>>>);

/// One stream's access to the tail. The task ends with the last one.
pub(super) struct TailReader {
    pub(super) recent: watch::Receiver<Recent>,
    pub(super) cache: Arc<Semaphore>,
    _running: Arc<watch::Receiver<Recent>>,
}

/// The newest batches.
#[derive(Debug)]
pub(super) struct Recent {
    /// The batches are consecutive, and the oldest comes first.
    batches: VecDeque<Arc<SharedBatch>>,
    weight: usize,
    /// The feed's position after the last of `batches`.
    end: VersionVector,
    cache: Arc<Semaphore>,
    cache_bytes: usize,
}

/// The source of a stream's next changes.
pub(super) enum NextChanges {
    Shared(Arc<SharedBatch>),
    /// The tail has nothing new.
    Nothing,
    /// The stream is behind the tail.
    Journal,
}

impl FeedTail {
    /// Joins the tail, and starts its task if this is the only stream.
    pub(super) fn join(&self, region: &Region) -> TailReader {
        let mut slot = self.0.lock();
        let running = slot.upgrade().unwrap_or_else(|| {
            let sizes = region.process().cache_sizes(region.settings());
            let cache_bytes = sizes.small_bytes.min(TAIL_BYTES_MAX);
            let (sender, receiver) = watch::channel(Recent {
                batches: VecDeque::new(),
                weight: 0,
                end: VersionVector::clone(region.data().view().vector()),
                cache: Arc::new(Semaphore::new(cache_bytes)),
                cache_bytes,
            });
            tokio::spawn(run(region.clone(), sender));
            Arc::new(receiver)
        });
        *slot = Arc::downgrade(&running);
        let cache = Arc::clone(&running.borrow().cache);
        TailReader { recent: watch::Receiver::clone(&running), cache, _running: running }
    }
}

impl TailReader {
    /// Moves `position` on until a change may concern `filter`, so that other changes cost a long poll no read. Cancel safe.
    pub(super) async fn await_entry(
        mut self,
        filter: &FeedFilter,
        position: &mut VersionVector,
    ) -> Result<(), RequestError> {
        loop {
            let next = self.recent.borrow_and_update().after(position);
            match next {
                NextChanges::Shared(batch) if !batch.concerns(filter, position) => {
                    position.join(&batch.next);
                }
                NextChanges::Shared(_) | NextChanges::Journal => return Ok(()),
                NextChanges::Nothing => {
                    self.recent.changed().await.map_err(|_| SubmitError::Stopping)?;
                }
            }
        }
    }
}

impl Recent {
    /// Finds the changes after `position`.
    pub(super) fn after(&self, position: &VersionVector) -> NextChanges {
        let unseen = self.batches.partition_point(|batch| position.descends(&batch.next));
        match self.batches.get(unseen) {
            Some(batch) if position.descends(&batch.start) => {
                NextChanges::Shared(Arc::clone(batch))
            }
            None if position.descends(&self.end) => NextChanges::Nothing,
            _ => NextChanges::Journal,
        }
    }

    /// Returns the batches that directly follow `position`. There are none if it is behind the tail.
    pub(super) fn all_after(&self, position: &VersionVector) -> Vec<Arc<SharedBatch>> {
        if !matches!(self.after(position), NextChanges::Shared(_)) {
            return Vec::new();
        }
        let unseen = self.batches.partition_point(|batch| position.descends(&batch.next));
        self.batches.range(unseen..).cloned().collect()
    }

    fn push(&mut self, batch: Arc<SharedBatch>) {
        while (self.weight + batch.weight() > TAIL_ENTRIES_MAX
            || self.cache.available_permits() < self.cache_bytes / 2)
            && let Some(oldest) = self.batches.pop_front()
        {
            self.weight -= oldest.weight();
        }
        self.weight += batch.weight();
        self.end.clone_from(&batch.next);
        self.batches.push_back(batch);
    }

    fn restart(&mut self, end: &VersionVector) {
        self.batches.clear();
        self.weight = 0;
        self.end.clone_from(end);
    }
}

async fn run(region: Region, recent: watch::Sender<Recent>) {
    let follow = async {
        loop {
            if let Err(error) = advance(&region, &recent).await {
                // Each stream now reads by itself, and so meets the error if it persists.
                tracing::debug!(%error, "cannot read the newest changes for the feed's streams");
                recent.send_modify(|recent| recent.restart(region.data().view().vector()));
                sleep(RETRY_INTERVAL).await;
            }
        }
    };
    tokio::select! {
        () = recent.closed() => {}
        () = follow => {}
    }
}

async fn advance(region: &Region, recent: &watch::Sender<Recent>) -> Result<(), Problem> {
    let end = recent.borrow().end.clone();
    region.feed().await_changes(&end).await?;
    let began = Instant::now();
    let known = Arc::clone(region.data().view().vector());
    let batch = SharedBatch::new(region, region.feed().read_tail(end, BATCH_ENTRIES).await?)?;
    let is_newest = batch.next.descends(&known);
    recent.send_modify(|recent| recent.push(batch));
    if is_newest {
        sleep_until(began + READ_INTERVAL).await;
    }
    Ok(())
}

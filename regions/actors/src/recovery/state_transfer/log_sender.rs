//! A donor sends its log beside its state, so that it need not keep its journal for the recipient.
//!
//! The batches cover all streams, whoever wrote them. They are read ahead of the socket, because a large part or a
//! busy recipient may hold that up for longer than a short journal reaches.

use core::convert::Infallible;
use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::sleep;
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{BatchFrame, Frame, decode_position};
use tombolo_storage::journal::JournalReader;
use tombolo_storage::{LogRead, View};

use crate::peers::connection::ConnectionError;
use crate::peers::shared_log::SharedLog;

/// The pause between two rounds over the streams.
const ROUND_INTERVAL: Duration = Duration::from_millis(50);

/// The rounds between two looks at the start of the journal.
const ROUNDS_PER_LOOK: usize = 10;

/// The most frames that wait for the socket, however small they are.
pub(super) const QUEUED_FRAMES: usize = 4_096;

/// A frame of the log, with its share of the window.
pub(super) type QueuedFrame = (Frame, OwnedSemaphorePermit);

/// The journal, and the settings for its batches.
#[derive(Clone, Debug)]
pub(crate) struct LogSource {
    pub(crate) journal: JournalReader,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) batch_bytes: usize,
    /// The most bytes that wait for the socket.
    pub(crate) window_bytes_max: usize,
    pub(crate) compression_level: i32,
}

/// One recipient's position in the log.
pub(super) struct LogSender {
    source: LogSource,
    log: SharedLog,
    window: Arc<Semaphore>,
    queue: mpsc::Sender<QueuedFrame>,
    sent: VersionVector,
    /// The streams that the journal cannot continue.
    released: BTreeSet<ReplicaId>,
}

impl LogSender {
    pub(super) fn new(
        source: &LogSource,
        after: VersionVector,
        queue: mpsc::Sender<QueuedFrame>,
    ) -> Self {
        Self {
            source: source.clone(),
            log: SharedLog::new(source.journal.log_for_peers(), &source.views.load()),
            window: Arc::new(Semaphore::new(source.window_bytes_max)),
            queue,
            sent: after,
            released: BTreeSet::new(),
        }
    }

    /// Queues every change that this region applies, until the connection ends.
    pub(super) async fn run(mut self, peer: RegionId) -> Result<Infallible, ConnectionError> {
        let mut start = Some(self.sent.clone());
        loop {
            for _ in 0..ROUNDS_PER_LOOK {
                self.send_round().await?;
                sleep(ROUND_INTERVAL).await;
            }
            let oldest = self.oldest()?;
            if self.released.is_empty() && start.take_if(|start| !start.descends(&oldest)).is_some()
            {
                tracing::info!(%peer, "the peer's state transfer has outlasted the journal; it spools the log");
            }
        }
    }

    /// Queues the changes that are applied now. The streams take turns.
    async fn send_round(&mut self) -> Result<(), ConnectionError> {
        let applied = Arc::clone(self.source.views.load().vector());
        loop {
            let is_behind = |(origin, seq): &(ReplicaId, u64)| {
                *seq > self.sent.get(origin) && !self.released.contains(origin)
            };
            let behind: Vec<_> = applied.iter().filter(is_behind).collect();
            if behind.is_empty() {
                return Ok(());
            }
            for (origin, up_to) in behind {
                let frame = self.next_frame(origin, up_to).await?;
                self.enqueue(frame).await.ok_or(ConnectionError::Stopped)?;
                // The links' thread also sends the heartbeats.
                tokio::task::yield_now().await;
            }
        }
    }

    /// Returns the next batch of `origin` up to `up_to`, or the notice that the journal lacks it.
    async fn next_frame(
        &mut self,
        origin: ReplicaId,
        up_to: u64,
    ) -> Result<Frame, ConnectionError> {
        let after = self.sent.get(&origin);
        let read = self.log.read(origin, after, up_to, self.source.batch_bytes);
        let LogRead::Changes(run) = read.await? else {
            self.released.insert(origin);
            return Ok(Frame::OutOfLog { origin, after });
        };
        self.sent.raise(origin, run.last);
        let changes = run.changes.iter().map(Vec::as_slice);
        let level = self.source.compression_level;
        Ok(Frame::Batch(BatchFrame::pack(origin, run.hash_before, changes, level)?))
    }

    /// Waits for room in the window. Returns `None` if the connection has ended.
    async fn enqueue(&self, frame: Frame) -> Option<()> {
        let bytes = if let Frame::Batch(batch) = &frame { batch.packed.len() } else { 0 };
        let bytes = u32::try_from(bytes.min(self.source.window_bytes_max)).ok()?;
        let share = Arc::clone(&self.window).acquire_many_owned(bytes).await.ok()?;
        self.queue.send((frame, share)).await.ok()
    }

    /// Returns the changes before the start of the journal.
    fn oldest(&self) -> Result<VersionVector, ConnectionError> {
        let segments = self.source.journal.segments();
        let Some(first) = segments.first() else { return Ok(VersionVector::new()) };
        Ok(decode_position(&first.head)?.streams.vector())
    }
}

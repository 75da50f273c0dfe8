//! The packer reads runs of changes and turns them into frames, for all connections of a region.
//!
//! It keeps its newest batch of the region's own changes, so peers that are up to date share one read and one
//! compression.
//!
//! Compression alone would leave about 12 bytes for each incarnation in every batch, because incarnations are random.
//! So a batch is relative to a base vector, which is renewed whenever a stream has begun.

#[cfg(test)]
mod tests;

use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::time::Instant;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::{BaseVector, BatchFrame, EncodeError, Frame};
use tombolo_replication::shipper::BatchExtent;
use tombolo_settings::Replication;
use tombolo_storage::{ConsecutiveChanges, LogCursor, LogRead, View};

use crate::peers::connection::ConnectionError;
use crate::peers::shared_log::SharedLog;

/// A shorter run is not worth its own Huffman table, which takes long to build and has dozens of bytes.
const SHORT_RUN_BYTES: usize = 512;

/// At this level zstd finds repetitions, and builds no Huffman table.
const SHORT_RUN_LEVEL: i32 = -1;

/// Connections that send within this time of each other were woken by the same event.
const FRESH: Duration = Duration::from_millis(1);

/// The changes of `origin` after `after` and through `up_to`.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchRequest {
    pub(super) origin: ReplicaId,
    pub(super) after: u64,
    pub(super) up_to: u64,
}

#[derive(Debug)]
pub(super) struct PackedBatch {
    pub(super) frame: Frame,
    /// The base that a connection must state before the frame.
    pub(super) base: Arc<BaseVector>,
    pub(super) extent: BatchExtent,
}

/// The newest batch of the region's own changes.
#[derive(Clone, Debug)]
struct SharedBatch {
    batch: Arc<PackedBatch>,
    after: u64,
    /// The place in the journal at which the next batch begins.
    cursor: Option<LogCursor>,
    packed_at: Instant,
}

#[derive(Debug, Default)]
struct PackerState {
    base: Arc<BaseVector>,
    shared: Option<SharedBatch>,
}

#[derive(Debug)]
pub(crate) struct BatchPacker {
    own: ReplicaId,
    batch_bytes: usize,
    compression_level: i32,
    state: Mutex<PackerState>,
    /// Connections that are up to date read in turn, so the second finds the batch of the first.
    turn: tokio::sync::Mutex<()>,
}

impl BatchPacker {
    pub(crate) fn new(own: ReplicaId, settings: &Replication) -> Self {
        Self {
            own,
            batch_bytes: settings.batch_bytes,
            compression_level: settings.compression_level,
            state: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
        }
    }

    /// Returns the last change of the shared batch, if that was packed just now.
    pub(super) fn fresh_end(&self) -> Option<u64> {
        let state = self.state.lock();
        let shared = state.shared.as_ref().filter(|shared| shared.packed_at.elapsed() < FRESH)?;
        Some(shared.batch.extent.last)
    }

    /// Returns the first batch of the `wanted` changes, or `None` if the `log` lacks them.
    pub(super) async fn load(
        &self,
        wanted: BatchRequest,
        log: &SharedLog,
        views: &ArcSwap<View>,
    ) -> Result<Option<Arc<PackedBatch>>, ConnectionError> {
        let BatchRequest { origin, after, up_to } = wanted;
        let _turn = if self.may_share(wanted) { Some(self.turn.lock().await) } else { None };
        if let Some(SharedBatch { batch, cursor, .. }) = self.shared(wanted) {
            if let Some(cursor) = cursor {
                log.resume_at(origin, cursor);
            }
            return Ok(Some(batch));
        }
        let LogRead::Changes(run) = log.read(origin, after, up_to, self.batch_bytes).await? else {
            return Ok(None);
        };
        let batch = Arc::new(self.pack(origin, &run, views.load().vector())?);
        self.share(wanted, &batch, log.cursor(origin));
        Ok(Some(batch))
    }

    /// Returns true if the peer is up to date with the shared batch.
    fn may_share(&self, wanted: BatchRequest) -> bool {
        wanted.origin == self.own
            && self.state.lock().shared.as_ref().is_none_or(|shared| shared.after <= wanted.after)
    }

    fn shared(&self, wanted: BatchRequest) -> Option<SharedBatch> {
        let fits = |shared: &&SharedBatch| {
            shared.after == wanted.after && shared.batch.extent.last <= wanted.up_to
        };
        self.may_share(wanted).then(|| self.state.lock().shared.as_ref().filter(fits).cloned())?
    }

    /// Keeps `batch` if it reaches further than the shared one. An oversized change is not kept.
    fn share(&self, wanted: BatchRequest, batch: &Arc<PackedBatch>, cursor: Option<LogCursor>) {
        let BatchExtent { last, bytes } = batch.extent;
        let shared = &mut self.state.lock().shared;
        if wanted.origin == self.own
            && bytes <= self.batch_bytes
            && shared.as_ref().is_none_or(|shared| shared.batch.extent.last < last)
        {
            let batch = Arc::clone(batch);
            let packed_at = Instant::now();
            *shared = Some(SharedBatch { batch, after: wanted.after, cursor, packed_at });
        }
    }

    /// Packs `run`. `applied` is this region's vector.
    fn pack(
        &self,
        origin: ReplicaId,
        run: &ConsecutiveChanges,
        applied: &VersionVector,
    ) -> Result<PackedBatch, EncodeError> {
        let extent = BatchExtent { last: run.last, bytes: run.bytes };
        let changes = run.changes.iter().map(Vec::as_slice);
        let is_short = run.bytes < SHORT_RUN_BYTES && self.compression_level == 1;
        let level = if is_short { SHORT_RUN_LEVEL } else { self.compression_level };
        let base = self.base(applied)?;
        let batch = BatchFrame::pack_relative(&base, origin, run.hash_before, changes, level)?;
        let frame = Frame::RelativeBatch { base: base.id(), batch };
        Ok(PackedBatch { frame, base, extent })
    }

    fn base(&self, applied: &VersionVector) -> Result<Arc<BaseVector>, EncodeError> {
        let mut state = self.state.lock();
        if state.base.vector().len() != applied.len() {
            // A peer never returns to an earlier base, so the shared batch goes with it.
            *state =
                PackerState { base: Arc::new(BaseVector::new(applied.clone())?), shared: None };
        }
        Ok(Arc::clone(&state.base))
    }
}

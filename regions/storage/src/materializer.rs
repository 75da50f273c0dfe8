//! The materializer writes sealed layers to the state database, in the background.
//!
//! With each layer it also does one slice of the state's own work: index builds and garbage collection.
//! Without a layer it does the slice alone.

use std::sync::Arc;

use tombolo_replication::Catalog;

use crate::StorageError;
use crate::journal::JournalPosition;
use crate::layer::Layer;
use crate::state::{Checkpoint, StateDatabase, StateSnapshot, Sweeps};

/// A layer that is durable in the journal and accepts no more entries.
#[derive(Debug)]
pub struct SealedLayer {
    pub(crate) layer: Arc<Layer>,
    pub(crate) after: Checkpoint,
}

/// The result of materializing a layer, for the overlay to install.
#[derive(Debug)]
pub struct MaterializedLayer {
    pub(crate) snapshot: Arc<StateSnapshot>,
    /// False if the commit held only a slice.
    pub(crate) has_layer: bool,
    /// True if another slice is due.
    pub(crate) has_work: bool,
    /// Journal segments before this one are no longer needed for recovery.
    pub replay_from: Option<JournalPosition>,
    /// The number of rows deleted because they had expired or held only collected tombstones.
    pub collected: u64,
}

/// The writer of the state database. It blocks on commits, so it must not run on a serving thread.
#[derive(Debug)]
pub struct Materializer {
    state: Arc<StateDatabase>,
    checkpoint: Checkpoint,
    sweeps: Sweeps,
}

impl Materializer {
    pub(crate) fn new(state: Arc<StateDatabase>, checkpoint: Checkpoint) -> Self {
        Self { state, checkpoint, sweeps: Sweeps::default() }
    }

    /// Writes a layer in one durable commit. Layers must arrive in sealing order.
    pub fn materialize(&mut self, sealed: &SealedLayer) -> Result<MaterializedLayer, StorageError> {
        let before = core::mem::replace(&mut self.checkpoint, sealed.after.clone());
        self.write(Some(&sealed.layer), &before.catalog)
    }

    /// Writes the slice that [`Overlay::begin_slice`](crate::Overlay::begin_slice) has allowed.
    pub fn write_slice(&mut self) -> Result<MaterializedLayer, StorageError> {
        self.write(None, &self.checkpoint.catalog.clone())
    }

    fn write(
        &mut self,
        layer: Option<&Layer>,
        before: &Catalog,
    ) -> Result<MaterializedLayer, StorageError> {
        let (Self { state, checkpoint, sweeps }, empty) = (self, Layer::default());
        let collected = state.materialize(layer.unwrap_or(&empty), before, checkpoint, sweeps)?;
        let snapshot = Arc::new(state.snapshot()?);
        Ok(MaterializedLayer {
            has_layer: layer.is_some(),
            has_work: sweeps.has_work(&snapshot, &checkpoint.catalog),
            snapshot,
            replay_from: checkpoint.replay_from,
            collected,
        })
    }

    #[cfg(test)]
    pub(crate) fn requests(
        &self,
    ) -> Result<Vec<tombolo_replication::idempotency::LedgerRecord>, StorageError> {
        self.state.requests()
    }
}

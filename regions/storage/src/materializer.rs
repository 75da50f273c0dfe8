//! The materializer writes sealed layers to the state database, in the background.
//!
//! With each layer it also does one slice of the state's own work: index builds and garbage collection.
//! Without a layer it does the slice alone. When no slice is left, it compacts a sparse file.

use std::sync::Arc;

use tombolo_replication::Catalog;

use crate::StorageError;
use crate::journal::JournalPosition;
use crate::layer::Layer;
use crate::state::{Checkpoint, Compactor, StateDatabase, StateSnapshot, Sweeps};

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
    compactor: Compactor,
    runs_max: usize,
}

impl Materializer {
    pub(crate) fn new(
        state: Arc<StateDatabase>,
        checkpoint: Checkpoint,
        compactor: Compactor,
        runs_max: usize,
    ) -> Self {
        Self { state, checkpoint, sweeps: Sweeps::default(), compactor, runs_max }
    }

    pub(crate) fn snapshot(&self) -> Result<StateSnapshot, StorageError> {
        self.compactor.snapshot(&self.state)
    }

    /// Writes a layer in one durable commit. Layers must arrive in sealing order.
    pub fn materialize(&mut self, sealed: &SealedLayer) -> Result<MaterializedLayer, StorageError> {
        let before = core::mem::replace(&mut self.checkpoint, sealed.after.clone());
        let collected = self.write(&sealed.layer, &before.catalog)?;
        self.result(true, collected)
    }

    /// Writes the slice that [`Overlay::begin_slice`](crate::Overlay::begin_slice) has allowed.
    pub fn write_slice(&mut self) -> Result<MaterializedLayer, StorageError> {
        let (snapshot, catalog) = (self.snapshot()?, self.checkpoint.catalog.clone());
        if !self.sweeps.has_work(&snapshot, &catalog) && self.compactor.is_due(&snapshot) {
            self.compactor.compact(&mut self.state, &snapshot)?;
            return self.result(false, 0);
        }
        drop(snapshot);
        let collected = self.write(&Layer::default(), &catalog)?;
        self.result(false, collected)
    }

    fn write(&mut self, layer: &Layer, before: &Catalog) -> Result<u64, StorageError> {
        self.state.materialize(layer, before, &self.checkpoint, &mut self.sweeps, self.runs_max)
    }

    fn result(&self, has_layer: bool, collected: u64) -> Result<MaterializedLayer, StorageError> {
        let snapshot = Arc::new(self.snapshot()?);
        Ok(MaterializedLayer {
            has_layer,
            has_work: self.sweeps.has_work(&snapshot, &self.checkpoint.catalog)
                || self.compactor.is_due(&snapshot),
            snapshot,
            replay_from: self.checkpoint.replay_from,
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

//! The materializer writes sealed layers to the state database and collects tombstones, in the background.

use std::sync::Arc;

use tombolo_replication::Catalog;

use crate::StorageError;
use crate::journal::JournalPosition;
use crate::layer::Layer;
use crate::state::{Checkpoint, StateDatabase, StateSnapshot, Sweep};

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
    /// Journal segments before this one are no longer needed for recovery.
    pub replay_from: Option<JournalPosition>,
    /// The number of rows deleted because they held only collected tombstones.
    pub collected: u64,
}

/// The writer of the state database. It blocks on commits, so it must not run on a serving thread.
#[derive(Debug)]
pub struct Materializer {
    state: Arc<StateDatabase>,
    catalog: Catalog,
    sweep: Sweep,
}

impl Materializer {
    pub(crate) fn new(state: Arc<StateDatabase>, catalog: Catalog) -> Self {
        Self { state, catalog, sweep: Sweep::default() }
    }

    /// Writes a layer in one durable commit. Layers must arrive in sealing order.
    pub fn materialize(&mut self, sealed: &SealedLayer) -> Result<MaterializedLayer, StorageError> {
        let SealedLayer { layer, after } = sealed;
        let collected = self.state.materialize(layer, &self.catalog, after, &mut self.sweep)?;
        self.catalog = after.catalog.clone();
        let snapshot = Arc::new(self.state.snapshot()?);
        Ok(MaterializedLayer { snapshot, replay_from: after.replay_from, collected })
    }

    #[cfg(test)]
    pub(crate) fn requests(
        &self,
    ) -> Result<Vec<tombolo_replication::idempotency::LedgerRecord>, StorageError> {
        self.state.requests()
    }
}

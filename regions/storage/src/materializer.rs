//! The materializer writes sealed layers to the state database and collects tombstones, in the background.

use std::sync::Arc;

use tombolo_replication::Catalog;

use crate::StorageError;
use crate::journal::Position;
use crate::layer::Layer;
use crate::state::{Materialized, Snapshot, State, Sweep};

/// A layer that is durable in the journal and accepts no more entries.
#[derive(Debug)]
pub struct SealedLayer {
    pub(crate) layer: Arc<Layer>,
    pub(crate) after: Materialized,
}

/// The result of materializing a layer, for the overlay to install.
#[derive(Debug)]
pub struct Installed {
    pub(crate) snapshot: Arc<Snapshot>,
    /// Journal segments before this one are no longer needed for recovery.
    pub replay_from: Option<Position>,
    /// The number of rows deleted because they held only collected tombstones.
    pub forgotten: u64,
}

/// The writer of the state database. It blocks on commits, so it must not run on a serving thread.
#[derive(Debug)]
pub struct Materializer {
    state: Arc<State>,
    catalog: Catalog,
    sweep: Sweep,
}

impl Materializer {
    pub(crate) fn new(state: Arc<State>, catalog: Catalog) -> Self {
        Self { state, catalog, sweep: Sweep::default() }
    }

    /// Writes a layer in one durable commit. Layers must arrive in sealing order.
    pub fn materialize(&mut self, sealed: &SealedLayer) -> Result<Installed, StorageError> {
        let SealedLayer { layer, after } = sealed;
        let forgotten = self.state.materialize(layer, &self.catalog, after, &mut self.sweep)?;
        self.catalog = after.catalog.clone();
        let snapshot = Arc::new(self.state.snapshot()?);
        Ok(Installed { snapshot, replay_from: after.replay_from, forgotten })
    }

    /// Returns the idempotency records in the state.
    #[cfg(test)]
    pub(crate) fn requests(
        &self,
    ) -> Result<Vec<tombolo_replication::idempotency::KeptRecord>, StorageError> {
        self.state.requests()
    }
}

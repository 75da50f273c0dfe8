//! The materializer writes sealed layers to the state database, in the background.
//!
//! With each layer it also does one slice of the state's own work: index builds and garbage collection.
//! Without a layer it does the slice alone.

use std::sync::Arc;

use crate::StorageError;
use crate::journal::JournalPosition;
use crate::layer::Layer;
use crate::state::{StateCheckpoint, StateSource, StateStore};

/// A layer that is durable in the journal and accepts no more entries.
#[derive(Debug)]
pub struct SealedLayer {
    pub(crate) layer: Arc<Layer>,
    pub(crate) after: StateCheckpoint,
}

/// The result of materializing a layer, for the overlay to install.
#[derive(Debug)]
pub struct MaterializedLayer {
    pub(crate) snapshot: Arc<dyn StateSource>,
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
    state: Box<dyn StateStore>,
    checkpoint: StateCheckpoint,
}

impl Materializer {
    pub(crate) fn new(state: Box<dyn StateStore>, checkpoint: StateCheckpoint) -> Self {
        Self { state, checkpoint }
    }

    /// Writes a layer in one durable commit. Layers must arrive in sealing order.
    pub fn materialize(&mut self, sealed: &SealedLayer) -> Result<MaterializedLayer, StorageError> {
        let before = core::mem::replace(&mut self.checkpoint, sealed.after.clone());
        let collected = self.state.write_layer(&sealed.layer, &before.catalog, &self.checkpoint)?;
        self.result(true, collected)
    }

    /// Writes the slice that [`Overlay::begin_slice`](crate::Overlay::begin_slice) has allowed.
    pub fn write_slice(&mut self) -> Result<MaterializedLayer, StorageError> {
        let collected = self.state.write_slice(&self.checkpoint)?;
        self.result(false, collected)
    }

    fn result(&self, has_layer: bool, collected: u64) -> Result<MaterializedLayer, StorageError> {
        let (snapshot, has_work) = self.state.snapshot(&self.checkpoint.catalog)?;
        Ok(MaterializedLayer {
            has_layer,
            has_work,
            snapshot,
            replay_from: self.checkpoint.replay_from,
            collected,
        })
    }
}

//! The writer of the state file compacts it when it is sparse and no slice is left.

use std::sync::Arc;

use tombolo_replication::Catalog;

use super::layer_writer::FileLimits;
use super::{Compactor, StateCheckpoint, StateDatabase, StateSource, StateStore, Sweeps};
use crate::layer::Layer;
use crate::{StorageError, StoreOptions};

#[derive(Debug)]
pub(crate) struct StateFile {
    state: Arc<StateDatabase>,
    sweeps: Sweeps,
    compactor: Compactor,
    limits: FileLimits,
}

impl StateFile {
    pub(crate) fn new(
        state: &Arc<StateDatabase>,
        compactor: Compactor,
        options: &StoreOptions,
    ) -> Self {
        let limits = FileLimits {
            runs_max: options.runs_max,
            large_bytes: options.large_file_caches.saturating_mul(options.cache_bytes as u64),
        };
        Self { state: Arc::clone(state), sweeps: Sweeps::default(), compactor, limits }
    }
}

impl StateStore for StateFile {
    fn checkpoint(&self) -> Result<StateCheckpoint, StorageError> {
        self.state.checkpoint()
    }

    fn snapshot(&self, catalog: &Catalog) -> Result<(Arc<dyn StateSource>, bool), StorageError> {
        let snapshot = self.compactor.snapshot(&self.state)?;
        let has_work = self.sweeps.has_work(&snapshot, catalog) || self.compactor.is_due(&snapshot);
        Ok((Arc::new(snapshot), has_work))
    }

    fn write_layer(
        &mut self,
        layer: &Layer,
        before: &Catalog,
        after: &StateCheckpoint,
    ) -> Result<u64, StorageError> {
        self.state.materialize(layer, before, after, &mut self.sweeps, self.limits)
    }

    fn write_slice(&mut self, checkpoint: &StateCheckpoint) -> Result<u64, StorageError> {
        let snapshot = self.compactor.snapshot(&self.state)?;
        if !self.sweeps.has_work(&snapshot, &checkpoint.catalog) && self.compactor.is_due(&snapshot)
        {
            return self.compactor.compact(&mut self.state, &snapshot).map(|()| 0);
        }
        drop(snapshot);
        self.write_layer(&Layer::default(), &checkpoint.catalog, checkpoint)
    }
}

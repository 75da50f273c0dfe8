//! The writer of the state file compacts it when it is sparse and no slice is left.

use std::sync::Arc;

use tombolo_replication::Catalog;

use super::{Compactor, StateCheckpoint, StateDatabase, StateSource, StateStore, Sweeps};
use crate::StorageError;
use crate::layer::Layer;

#[derive(Debug)]
pub(crate) struct StateFile {
    state: Arc<StateDatabase>,
    sweeps: Sweeps,
    compactor: Compactor,
    runs_max: usize,
}

impl StateFile {
    pub(crate) fn new(state: &Arc<StateDatabase>, compactor: Compactor, runs_max: usize) -> Self {
        Self { state: Arc::clone(state), sweeps: Sweeps::default(), compactor, runs_max }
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
        self.state.materialize(layer, before, after, &mut self.sweeps, self.runs_max)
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

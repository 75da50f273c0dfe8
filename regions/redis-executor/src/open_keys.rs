//! A script of one line can open forty large sets. It holds each until it closes the key, and a written one until its end.
//!
//! So an attempt on a blocking thread counts its open keys, and reserves those beyond the cache before it loads them.

use std::collections::BTreeMap;

use tombolo_keyspace::Abort;
use tombolo_region::memory::HeldItems;
use tombolo_region::{Found, SubmitError};
use tombolo_replication::Key;

use crate::error::abort;
use crate::executor::PipelineJob;

/// The memory of the keys that one attempt holds.
#[derive(Debug, Default)]
pub(crate) struct OpenKeys {
    bytes: BTreeMap<Key, usize>,
    held: HeldItems,
}

impl OpenKeys {
    /// Counts a key before it is loaded. Fails if it has no room.
    pub(crate) fn open(
        &mut self,
        job: &PipelineJob,
        key: &Key,
        found: &Found,
    ) -> Result<(), Abort> {
        self.close(key);
        let bytes = match found {
            Found::State(state) => {
                self.held.add_resident(state.loaded_bytes());
                state.loaded_bytes()
            }
            Found::Unloaded(unloaded) => {
                self.held.add_loaded(unloaded.bytes());
                unloaded.bytes()
            }
        };
        self.bytes.insert(key.clone(), bytes);
        let limits = job.executor.held_items_limits;
        self.held.check(limits).map_err(|error| abort(SubmitError::from(error)))?;
        job.memory.cover_keys(self.held, limits)
    }

    /// Records the memory that a key has after its load.
    pub(crate) fn set_loaded(&mut self, key: &Key, bytes: usize) {
        if let Some(expected_bytes) = self.bytes.get_mut(key) {
            self.held.correct(core::mem::replace(expected_bytes, bytes), bytes);
        }
    }

    pub(crate) fn close(&mut self, key: &Key) {
        self.held.remove(self.bytes.remove(key).unwrap_or(0));
    }
}

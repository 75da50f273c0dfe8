//! A layer holds the applier's notes about its changes, until the [detector](crate::Detector) takes them.
//!
//! The notes add no weight to the layer. Each belongs to a write whose idempotency record or item is counted.

use std::collections::VecDeque;

use parking_lot::MutexGuard;
use tombolo_replication::anomaly::Note;

use super::Layer;

/// The notes of one layer with their commits, oldest first.
#[derive(Debug, Default)]
pub(crate) struct LayerNotes(VecDeque<(u64, Note)>);

impl Layer {
    pub(crate) fn notes(&self) -> MutexGuard<'_, LayerNotes> {
        self.notes.lock()
    }
}

impl LayerNotes {
    pub(crate) fn add(&mut self, commit: u64, notes: Vec<Note>) {
        self.0.extend(notes.into_iter().map(|note| (commit, note)));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Moves the notes that are durable at `commit` to `taken`.
    pub(crate) fn take_into(&mut self, commit: u64, taken: &mut Vec<Note>) {
        let durable = self.0.partition_point(|(added, _)| *added <= commit);
        taken.extend(self.0.drain(..durable).map(|(_, note)| note));
        self.0.shrink_to_fit();
    }
}

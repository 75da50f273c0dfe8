//! A layer holds the applier's signs of its changes, until the [detector](crate::Detector) takes them.
//!
//! The signs add no weight to the layer. Each belongs to a write whose idempotency record or item is counted.

use std::collections::VecDeque;

use parking_lot::MutexGuard;
use tombolo_replication::anomaly::AnomalySign;

use super::Layer;

/// The signs of one layer with their commits, oldest first.
#[derive(Debug, Default)]
pub(crate) struct LayerSigns(VecDeque<(u64, AnomalySign)>);

impl Layer {
    pub(crate) fn signs(&self) -> MutexGuard<'_, LayerSigns> {
        self.signs.lock()
    }
}

impl LayerSigns {
    pub(crate) fn add(&mut self, commit: u64, signs: Vec<AnomalySign>) {
        self.0.extend(signs.into_iter().map(|sign| (commit, sign)));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Moves the signs that are durable at `commit` to `taken`.
    pub(crate) fn take_into(&mut self, commit: u64, taken: &mut Vec<AnomalySign>) {
        let durable = self.0.partition_point(|(added, _)| *added <= commit);
        taken.extend(self.0.drain(..durable).map(|(_, sign)| sign));
        self.0.shrink_to_fit();
    }
}

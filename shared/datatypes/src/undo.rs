//! An undo log lets a region take back the latest writes to an item.
//!
//! It is part of the item's state, so it travels with every row: through the state file, a backup, a repair
//! and a state transfer. Readers and comparisons ignore it.

use std::sync::Arc;

use tombolo_causality::HybridTimestamp;

use crate::{Crdt, Delta, ItemState, Operation, WriteId};

/// An item's tentative writes, and its state without them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoLog {
    /// The committed state. It has no undo log.
    pub base: Arc<ItemState>,
    /// The tentative writes, the earliest first. There is at least one.
    pub writes: Vec<Arc<TentativeWrite>>,
}

/// A write that a failover may still void.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TentativeWrite {
    /// Its stamp and dot.
    pub written: WriteId,
    /// The time of its change, under which its request is recorded. It is earlier if the write has [its own](Delta::own_time).
    pub change_time: HybridTimestamp,
    /// Its effect.
    pub delta: Delta,
    /// The amount that it adds to a counter, whose delta holds only a total. It is 0 for other writes.
    pub increment: i64,
}

impl TentativeWrite {
    /// Creates the write that `change` makes with `delta`.
    pub fn new(change: WriteId, delta: &Delta, increment: i64) -> Self {
        Self {
            written: delta.write_id(change),
            change_time: change.stamp.time(),
            // The write's stamp now has its rank.
            delta: Delta { claim_term: 0, own_time: 0, ..delta.clone() },
            increment,
        }
    }
}

impl UndoLog {
    /// Returns the base after the writes, with this log. It asks no resolver, and collects no tombstones.
    pub fn redo(self) -> ItemState {
        let mut state = ItemState::clone(&self.base);
        for write in &self.writes {
            state.apply(write.written.dot, write.written.stamp, &write.delta);
        }
        state.set_undo_log(self);
        state
    }
}

impl ItemState {
    /// Returns the undo log, if the item has tentative writes.
    pub fn undo_log(&self) -> Option<&UndoLog> {
        self.undo.as_deref()
    }

    /// Removes the undo log. The tentative writes stay in effect.
    pub fn take_undo_log(&mut self) -> Option<UndoLog> {
        self.undo.take().map(|undo| *undo)
    }

    /// Sets the undo log. Its writes, applied to its base, must give this state.
    pub fn set_undo_log(&mut self, undo: UndoLog) {
        self.undo = (!undo.writes.is_empty()).then(|| Box::new(undo));
    }

    /// Returns the state without its tentative writes.
    pub fn committed(&self) -> &Self {
        self.undo_log().map_or(self, |undo| &undo.base)
    }
}

impl Delta {
    /// Returns an operation with the same effect. `increment` is the amount of an increment, if it is known.
    pub fn operation(&self, increment: Option<i64>) -> Option<Operation> {
        let settles = self.decisions.is_some();
        dispatch!(&self.body, DeltaBody::<T>(body) => T::operation(body, increment, settles))
    }
}

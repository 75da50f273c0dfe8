//! Commands such as `EXPIRE` and `PERSIST` change only a key's deadline, and must merge with concurrent writes.
//!
//! So a Redis key keeps its deadline in its root cell, and not in the [`Deadlines`](crate::Deadlines) of its item.

use crate::{Delta, DeltaBody, ItemState, Operation, TypeState};

impl ItemState {
    /// Returns the deadline that the item keeps in its cells.
    pub(crate) fn own_deadline(&self) -> Option<u64> {
        let TypeState::Redis(key) = &self.value else { return None };
        key.deadline()
    }
}

impl Delta {
    /// Returns true if its item keeps its deadlines in its cells.
    pub(crate) fn has_own_deadlines(&self) -> bool {
        matches!(self.body, DeltaBody::Redis(_))
    }

    /// Sets the deadline of an item that keeps it in its cells. Returns false for other items.
    pub(crate) fn set_own_deadline(&mut self, at_ms: u64) -> bool {
        let DeltaBody::Redis(delta) = &mut self.body else { return false };
        if let Some(write) = delta.key.as_mut().filter(|write| write.value().is_some()) {
            write.deadline = Some(at_ms);
        }
        true
    }
}

impl Operation {
    /// True if it carries its own deadline, and itself removes what has expired.
    pub fn handles_expiry(&self) -> bool {
        matches!(self, Self::Redis(_))
    }
}

//! A write to an expired collection removes all elements that its author has seen, and starts the key again.
//!
//! That write is no `DEL`, because it must not beat a concurrent `SET`. Its delta has no mark of its own either, so a
//! region recognizes such a write by its effect.

use tombolo_causality::Dot;

use super::{Action, ElementWrite};
use crate::{CellDelta, Delta, DeltaBody, ItemState, Presence};

impl Delta {
    /// True if it removes and writes elements of a Redis key, as a write after the key's expiry does.
    pub fn may_restart_key(&self) -> bool {
        let DeltaBody::Redis(delta) = &self.body else { return false };
        let Some(key) = &delta.key else { return false };
        // A write to a key that has not expired repeats the key's deadline.
        let has_new_deadline = matches!(key.action, Action::Expire(_))
            || key.action == Action::Update && key.deadline.is_none();
        let removes = |leaf: &CellDelta<ElementWrite>| leaf.content.is_none();
        has_new_deadline
            && (delta.clears.is_some() || delta.touched.values().any(removes))
            && !delta.touched.values().all(removes)
    }
}

impl ItemState {
    /// True if a write that leads from this key to `after` has missed an `EXPIRE` or a `PERSIST`, and has removed all
    /// elements that it has seen. `has_seen` tells the writes that its author had applied.
    pub fn is_restarted_as(&self, after: &Self, has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        let Some((before, after)) = self.redis().zip(after.redis()) else { return false };
        let mut missed = before.root.iter().filter(|entry| !has_seen(&entry.dot));
        let left = &after.elements.cells;
        let is_left = |path| left.get(path).is_some_and(|cell| cell.is_present(Presence::Added));
        missed.any(|entry| matches!(entry.value.action, Action::Expire(_)))
            && !left.present().any(|(_, cell)| cell.iter().any(|entry| has_seen(&entry.dot)))
            && !before.elements.cells.present().all(|(path, _)| is_left(path))
    }
}

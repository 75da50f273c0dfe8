//! The overlay keeps what the change feed cannot tell from changes alone.
//!
//! It collects the items that a repair or a rollback has changed, until the leader announces them. It also
//! journals the name of a dropped table, because the change holds only the id.

use tombolo_replication::{Body, Change, ItemKey};

use super::Overlay;
use crate::StorageError;

impl Overlay {
    /// Marks `item` as changed without a change.
    pub(crate) fn add_unannounced(&mut self, item: ItemKey) {
        self.unannounced.insert(item);
    }

    /// Returns true if an item waits for its announcement.
    pub fn has_unannounced(&self) -> bool {
        !self.unannounced.is_empty()
    }

    /// Removes and returns up to `count` items that wait for their announcement.
    pub fn take_unannounced(&mut self, count: usize) -> Vec<ItemKey> {
        core::iter::from_fn(|| self.unannounced.pop_first()).take(count).collect()
    }

    /// Notes a replayed change. A replay repeats rollbacks, which need no second announcement.
    pub(crate) fn replay_announcement(&mut self, change: &Change) {
        if let Body::Announce(items) = &change.body {
            for item in items {
                self.unannounced.remove(item);
            }
        }
    }

    /// Stages the name of the table that `change` drops, if any. The change must follow directly.
    pub(super) fn stage_dropped_name(&mut self, change: &Change) -> Result<(), StorageError> {
        if let Body::Drop(id) = &change.body
            && let Some(table) = self.catalog.by_id(id)
        {
            self.frame.add_dropped(&table.name)?;
        }
        Ok(())
    }
}

//! The overlay keeps what the change feed cannot tell from changes alone.
//!
//! It collects the items that a repair, a rollback or another function has changed, until the leader announces
//! them. It also journals the name of a dropped table, because the change holds only the id.

use std::ops::Bound;
use std::sync::Arc;

use tombolo_replication::{Body, Catalog, Change, ItemKey, TableId};

use super::Overlay;
use crate::StorageError;
use crate::keys::item_bytes::{key_of, table_bytes};

/// The most contested items that one change of the catalog announces. Writes wait while they are listed.
const CONTESTED_ANNOUNCED_MAX: usize = 100_000;

impl Overlay {
    /// Marks `item` as changed without a change.
    pub(crate) fn add_unannounced(&mut self, item: ItemKey) {
        self.unannounced.insert(item);
    }

    /// Marks the contested items of the tables that `catalog` gives another function, or another version of it.
    pub(super) fn follow_functions(&mut self, catalog: &Catalog) -> Result<(), StorageError> {
        let full = self.unannounced.len() + CONTESTED_ANNOUNCED_MAX;
        for table in catalog.iter() {
            let Some(function) = catalog.function_of(table) else { continue };
            let Some(before) = self.catalog.by_id(&table.id) else { continue };
            let before = self.catalog.function_of(before).map(|it| it.installed_by);
            if before != Some(function.installed_by) && !self.mark_contested(table.id, full)? {
                let table = table.name.as_str();
                tracing::warn!(
                    table,
                    "the change feed misses items that a new resolver has changed"
                );
            }
        }
        Ok(())
    }

    /// Marks the items of `table` in the index of contested items. Returns false if it stops at `full` marks.
    fn mark_contested(&mut self, table: TableId, full: usize) -> Result<bool, StorageError> {
        let prefix = table_bytes(&table);
        let layers = self.pending.iter().map(|it| &it.layer).chain([&self.active]);
        let recent = layers.flat_map(|layer| {
            let keys = Arc::clone(layer).contested(Bound::Included(prefix[..].into()));
            keys.take_while(|key| key.starts_with(&prefix)).map(Ok)
        });
        let stored = self.snapshot.contested(Bound::Included(&prefix))?;
        let stored =
            stored.take_while(|key| key.as_ref().map_or(true, |it| it.starts_with(&prefix)));
        for key in recent.chain(stored) {
            if self.unannounced.len() >= full {
                return Ok(false);
            }
            self.unannounced.insert(ItemKey { table, key: key_of(&key?)? });
        }
        Ok(true)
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

//! The overlay keeps a hint in the active layer for every index entry of that layer's items.
//!
//! Exact entries would make each write read the state file for the item's old ones. A hint may be stale, so a query
//! checks it against the item. Every write is staged through one function, so repairs, undone writes and replay need
//! no code of their own.
//!
//! A hint outlives its entry for as long as a view can read the item's earlier version. Items that precede their
//! index have no hints, so the index is not ready until the state file has taken over their layer.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::Catalog;
use tombolo_replication::index::Index;

use super::Overlay;
use crate::keys::indexes::{IndexEdit, Indexes};
use crate::layer::{Hint, Layer};
use crate::{KeyRange, StorageError};

/// The active layer's hints that no newest version has, each with the commit that removed its entry.
#[derive(Debug, Default)]
pub(super) struct StaleHints {
    hints: BTreeMap<Hint, u64>,
    /// The oldest readable commit at the last pruning.
    pruned_at: u64,
}

impl Overlay {
    /// Adds the hints of `state`. Call it before the state enters the active layer.
    pub(super) fn stage_hints(&mut self, key: &[u8], state: &ItemState) {
        if self.indexes.of_table(key).is_empty() {
            return;
        }
        let before = match self.cache.get(key) {
            Some(cached) => (cached.layer == self.active_number).then(|| Arc::clone(&cached.state)),
            None => self.active.get(key, u64::MAX),
        };
        self.indexes.compare(key, [before.as_deref(), Some(state)], |index, edit, entry| {
            let hint = Layer::hint(index, entry);
            match edit {
                IndexEdit::Insert => {
                    self.stale.hints.remove(&hint);
                    self.active.add_hint(hint);
                }
                IndexEdit::Remove => {
                    self.stale.hints.insert(hint, self.commit);
                }
            }
        });
    }

    /// Removes the hints that no view needs.
    pub(super) fn prune_hints(&mut self) {
        if core::mem::replace(&mut self.stale.pruned_at, self.oldest_read) == self.oldest_read {
            return;
        }
        let unread = self.stale.hints.extract_if(.., |_, commit| *commit <= self.oldest_read);
        for (hint, _) in unread {
            self.active.remove_hint(&hint);
        }
    }

    /// Adopts the indexes of `catalog`. Requests a seal if the state file must build or drop one.
    pub(super) fn follow_indexes(&mut self, catalog: &Catalog) -> Result<(), StorageError> {
        let before = core::mem::replace(&mut self.indexes, Indexes::of(catalog));
        let has = |indexes: &Indexes, table: &[u8], index: &Index| {
            indexes.of_table(table).iter().any(|other| other.id() == index.id())
        };
        for (table, index) in self.indexes.iter().filter(|(it, index)| !has(&before, it, index)) {
            let items = KeyRange::all().bytes().under(&table);
            let is_in_layers = self
                .layers()
                .into_iter()
                .any(|layer| layer.iter(&items, u64::MAX).next().is_some());
            if is_in_layers || self.snapshot.scan(&items)?.next().transpose()?.is_some() {
                self.active.mark_unbuilt(index.id());
                self.is_seal_requested = true;
            }
        }
        self.is_seal_requested |= before.iter().any(|(it, index)| !has(&self.indexes, &it, index));
        Ok(())
    }
}

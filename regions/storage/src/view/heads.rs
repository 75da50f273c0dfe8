//! `DBSIZE` must not load a million elements to learn that their key exists, and a worker must load nothing at all.
//!
//! So these reads return a large item only if it is in memory, and otherwise its head.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_datatypes::{ItemHead, ItemState};
use tombolo_replication::{ItemKey, Key, TableId};

use super::View;
use crate::collections::{Found, Retention};
use crate::keys::item_bytes::{item_bytes, key_of, stored_key, table_bytes};
use crate::layer::Layer;
use crate::{KeyRange, StorageError};

/// An item with less memory is never listed among the largest.
pub const LISTED_ITEM_BYTES: usize = 256 << 10;
/// The stored items that are listed.
const LISTED_STORED_ITEMS: usize = 64;

/// The heads of a region's largest items.
pub type LargestItems = BTreeMap<ItemKey, ItemHead>;

impl View {
    /// Works like [`Self::get`], but never loads.
    pub fn find(&self, item: &ItemKey) -> Result<Option<Found>, StorageError> {
        self.find_bytes(&item_bytes(item))
    }

    pub(crate) fn find_bytes(&self, key: &[u8]) -> Result<Option<Found>, StorageError> {
        match Layer::find(self.layers.iter(), key, self.commit) {
            Some(state) => Ok(Some(Found::State(state))),
            None => self.snapshot.find(key),
        }
    }

    /// Works like [`Self::scan`], but never loads.
    pub fn find_all(
        &self,
        table: &TableId,
        range: &KeyRange,
    ) -> Result<impl Iterator<Item = Result<(Key, Found), StorageError>> + use<'_>, StorageError>
    {
        let table = table_bytes(table);
        Ok(range.walk(move |part| self.found(&part.under(&table)))?.map(|entry| {
            let (bytes, found) = entry?;
            Ok((key_of(&bytes)?, found))
        }))
    }

    /// Returns the state of an item that [`Self::find_all`] has found in this view. It may block.
    pub fn load(
        &self,
        table: &TableId,
        key: &Key,
        found: Found,
    ) -> Result<Arc<ItemState>, StorageError> {
        match found {
            Found::State(state) => Ok(state),
            unloaded @ Found::Unloaded(_) => {
                self.snapshot.load(&stored_key(table, key), unloaded, Retention::Scanned)
            }
        }
    }

    /// Returns the head of an item that this view has found. It blocks for a long row, which has none stored.
    pub fn head(&self, table: &TableId, key: &Key, found: Found) -> Result<ItemHead, StorageError> {
        match found.head() {
            Some(head) => Ok(head),
            None => Ok(self.load(table, key, found)?.head()),
        }
    }

    /// Lists the largest stored items, and the large ones in the layers. It blocks, but loads nothing.
    pub fn largest_items(&self) -> Result<LargestItems, StorageError> {
        let mut items = LargestItems::new();
        for (item, _) in self.largest_stored(LISTED_STORED_ITEMS)? {
            let head = self.find(&item)?.and_then(|found| found.head());
            items.extend(head.map(|head| (item, head)));
        }
        Ok(self.update_largest(items))
    }

    /// Adds the writes in the layers to an earlier list. It reads nothing from the state.
    pub fn update_largest(&self, mut items: LargestItems) -> LargestItems {
        let written = self.layers.iter().flat_map(|layer| layer.listed_items());
        let candidates: Vec<_> = items.keys().cloned().chain(written).collect();
        for item in candidates {
            if let Some(state) = Layer::find(self.layers.iter(), &item_bytes(&item), self.commit) {
                // Neither an undo log nor the tombstones that are due count towards the limit.
                let memory_bytes = state.limited_bytes(self.catalog.horizon());
                items.insert(item, ItemHead { memory_bytes, ..state.head() });
            }
        }
        items.retain(|item, head| {
            head.memory_bytes >= LISTED_ITEM_BYTES && self.catalog.by_id(&item.table).is_some()
        });
        items
    }
}

impl Found {
    /// Returns the item's head, unless it is a long row that is not in memory.
    pub fn head(&self) -> Option<ItemHead> {
        match self {
            Self::State(state) => Some(state.head()),
            Self::Unloaded(unloaded) => unloaded.head().cloned(),
        }
    }

    /// Returns the head of an item that is not in memory, if every resolver would agree with it.
    pub fn uncontested_head(&self) -> Option<&ItemHead> {
        match self {
            Self::State(_) => None,
            Self::Unloaded(unloaded) => unloaded.head().filter(|head| !head.is_contested),
        }
    }
}

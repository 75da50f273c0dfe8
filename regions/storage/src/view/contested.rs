//! An index finds contested items without a full scan.
//!
//! Each layer and the state list the keys of items that had several live writes. Entries may be stale, so the
//! view checks each item.

use core::iter::once;
use core::ops::Bound;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::CollectFew as _;
use tombolo_datatypes::ItemState;
use tombolo_replication::index::Direction;
use tombolo_replication::{ItemKey, TableDefinition};

use super::{View, key_of};
use crate::StorageError;
use crate::keys::item_bytes::{TABLE_BYTES, item_bytes, table_bytes};
use crate::keys::merge::{keys, merge};

/// An item that may have conflicting live writes.
#[derive(Clone, Debug)]
pub struct ContestedItem {
    /// The item's table.
    pub table: Arc<TableDefinition>,
    /// The item's key.
    pub item: ItemKey,
    /// The item's state, or `None` if it is no longer contested.
    pub state: Option<Arc<ItemState>>,
}

impl View {
    /// Iterates in storage order over the indexed items of `table`, or of all tables, starting at `from`
    /// inclusive.
    ///
    /// Each item costs a lookup. Stale entries are returned too, so that the caller can bound the work.
    pub fn contested(
        &self,
        table: Option<&Arc<TableDefinition>>,
        from: Option<&ItemKey>,
    ) -> Result<impl Iterator<Item = Result<ContestedItem, StorageError>> + use<'_>, StorageError>
    {
        let tables: BTreeMap<_, _> = match table {
            Some(table) => once((table_bytes(&table.id), Arc::clone(table))).collect_few(),
            None => self.catalog.iter().map(|t| (table_bytes(&t.id), Arc::clone(t))).collect_few(),
        };
        let start = match (from, table) {
            (Some(item), _) => Bound::Included(item_bytes(item).into_boxed_slice()),
            (None, Some(table)) => Bound::Included(table_bytes(&table.id)[..].into()),
            (None, None) => Bound::Unbounded,
        };
        let is_one = table.is_some();
        let keys = self.contested_keys(&start)?.map_while(move |key| match key {
            Err(error) => Some(Err(error)),
            Ok(key) => {
                let table = key.first_chunk::<TABLE_BYTES>().and_then(|t| tables.get(t)).cloned();
                // An unknown prefix ends a single-table scan. Otherwise it belongs to a dropped table and is
                // skipped.
                if table.is_none() && is_one { None } else { Some(Ok((key, table))) }
            }
        });
        Ok(keys.filter_map(|found| match found {
            Ok((key, table)) => Some(self.contested_item(&key, table?)),
            Err(error) => Some(Err(error)),
        }))
    }

    fn contested_item(
        &self,
        key: &[u8],
        table: Arc<TableDefinition>,
    ) -> Result<ContestedItem, StorageError> {
        let state = self.get_bytes(key, self.commit)?.filter(|state| state.is_contested());
        let item = ItemKey { table: table.id, key: key_of(key)? };
        Ok(ContestedItem { table, item, state })
    }

    /// Merges the indexes of the layers and the state in key order, without duplicates.
    fn contested_keys(
        &self,
        from: &Bound<Box<[u8]>>,
    ) -> Result<impl Iterator<Item = Result<Box<[u8]>, StorageError>> + use<'_>, StorageError> {
        let layers =
            self.layers.iter().map(|it| keys(Arc::clone(it).contested(from.clone()).map(Ok)));
        let stored = self.snapshot.contested(from.as_ref().map(|key| &**key))?;
        let stored = keys(self.fetching(stored, |key| Some(key.into())));
        let merged = merge(layers.chain([stored]).collect(), Direction::Ascending);
        Ok(merged.map(|entry| Ok(entry?.0)))
    }
}

#[cfg(test)]
mod tests;

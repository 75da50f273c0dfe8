//! This map finds the indexes of a stored key's table, and tells which entries a write changes.

use std::collections::BTreeMap;

use tombolo_causality::CollectFew as _;
use tombolo_datatypes::ItemState;
use tombolo_replication::Catalog;
use tombolo_replication::index::{Index, IndexId};

use crate::keys::item_bytes::{TABLE_BYTES, table_bytes};

/// The indexes of a catalog, by table prefix. Tables without any are left out.
#[derive(Debug, Default)]
pub(crate) struct Indexes(BTreeMap<[u8; TABLE_BYTES], Vec<Index>>);

/// The effect of a write on an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IndexEdit {
    Insert,
    Remove,
}

impl Indexes {
    pub(crate) fn of(catalog: &Catalog) -> Self {
        let all = catalog.iter().map(|table| (table_bytes(&table.id), Index::all(table)));
        Self(all.filter(|(_, indexes)| !indexes.is_empty()).collect_few())
    }

    /// Iterates over the indexes, each with its table's prefix.
    pub(crate) fn iter(&self) -> impl Iterator<Item = ([u8; TABLE_BYTES], &Index)> {
        self.0.iter().flat_map(|(table, all)| all.iter().map(|index| (*table, index)))
    }

    /// Returns the indexes of the table whose prefix `key` has.
    pub(crate) fn of_table(&self, key: &[u8]) -> &[Index] {
        key.first_chunk().and_then(|table| self.0.get(table)).map_or(&[], Vec::as_slice)
    }

    /// Passes `visit` the entries that differ between two states of the item with the stored `key`.
    pub(crate) fn compare(
        &self,
        key: &[u8],
        states: [Option<&ItemState>; 2],
        mut visit: impl FnMut(IndexId, IndexEdit, &[u8]),
    ) {
        for index in self.of_table(key) {
            let entries = |state| index.entries(&key[TABLE_BYTES..], state);
            let [before, after] = states.map(|state| state.map(entries).unwrap_or_default());
            for (edit, these, others) in
                [(IndexEdit::Remove, &before, &after), (IndexEdit::Insert, &after, &before)]
            {
                for entry in these.iter().filter(|entry| others.binary_search(entry).is_err()) {
                    visit(index.id(), edit, entry);
                }
            }
        }
    }
}

//! A view searches an index by merging the hints of its layers with the entries of its state.
//!
//! Together they include every entry of every visible item. The view checks each against the item, so a
//! result is never behind the items or ahead of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::index::{Index, IndexId, IndexSearch};
use tombolo_replication::{ItemKey, Key, TableId};

use super::View;
use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::{parse_key, table_bytes};
use crate::keys::merge::{keys, merge};
use crate::layer::weight;
use crate::{KeyRange, StorageError};

/// The cost of an entry beside its item.
const ENTRY_COST_BYTES: usize = 256;

/// The progress of an index's build in one region.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexProgress {
    /// True if the index can be searched.
    pub is_ready: bool,
    /// The stored items that the build has read, deleted ones included. Later writes do not count.
    pub items_done: u64,
    /// The stored items that the build must read, once it has counted them.
    pub items_total: Option<u64>,
}

/// An entry that a search has examined.
#[derive(Clone, Debug)]
pub struct IndexRow {
    /// The entry, after which a search can resume.
    pub entry: Box<[u8]>,
    /// The item, or `None` if it does not match or is listed at another entry. It may have expired.
    pub item: Option<(Key, Arc<ItemState>)>,
    /// The approximate size of the data that was read, by which the caller can bound its work.
    pub cost_bytes: usize,
}

impl View {
    /// Returns the progress of the index `name` of `table`, or `None` if there is no such index.
    pub fn index_progress(&self, table: &TableId, name: &str) -> Option<IndexProgress> {
        Some(self.progress(Index::named(self.catalog.by_id(table)?, name)?.id()))
    }

    /// Returns the progress of every index that is not ready.
    pub fn index_builds(&self) -> impl Iterator<Item = IndexProgress> {
        let indexes = self.catalog.iter().flat_map(|table| Index::all(table));
        indexes.map(|index| self.progress(index.id())).filter(|progress| !progress.is_ready)
    }

    pub(super) fn progress(&self, index: IndexId) -> IndexProgress {
        if self.layers.iter().any(|layer| layer.is_unbuilt(index)) {
            return IndexProgress::default();
        }
        // An index that the state does not know yet was added to an empty table.
        let complete = IndexProgress { is_ready: true, items_done: 0, items_total: Some(0) };
        self.snapshot.builds().progress(index).unwrap_or(complete)
    }

    /// Iterates over the entries that `search` must examine, beyond the entry `after`. The index must be
    /// [ready](Self::index_progress).
    ///
    /// An entry of an item outside `within` gives `None`, so a caller can bound its work but not reveal the entry.
    pub fn search<'a>(
        &'a self,
        table: TableId,
        search: &'a IndexSearch,
        within: &KeyRange,
        after: Option<&[u8]>,
    ) -> Result<impl Iterator<Item = Result<Option<IndexRow>, StorageError>> + use<'a>, StorageError>
    {
        let index = search.index().id();
        let mut sections = Vec::new();
        for range in search.ranges() {
            let mut range = ByteRange::new(range, search.direction());
            if let Some(after) = after {
                range.pass(after);
            }
            let hints =
                self.layers.iter().map(|it| keys(Arc::clone(it).hints(index, &range).map(Ok)));
            let item = move |entry: &[u8]| {
                Some([&table_bytes(&table), Index::key_of(entry)?].concat().into())
            };
            let stored = keys(self.fetching(self.snapshot.index_entries(index, &range)?, item));
            sections.push(merge(hints.chain([stored]).collect(), search.direction()));
        }
        let within = within.matcher();
        let mut check = Check { view: self, table, search, positions: BTreeMap::new() };
        Ok(sections.into_iter().flatten().map(move |entry| {
            let (entry, ()) = entry?;
            let is_within = Index::key_of(&entry).is_none_or(&within);
            is_within.then(|| check.row(entry)).transpose()
        }))
    }
}

/// The check of one search's entries against their items.
struct Check<'a> {
    view: &'a View,
    table: TableId,
    search: &'a IndexSearch,
    /// The positions of the items that were met at another entry. It saves reading them for each entry.
    positions: BTreeMap<Key, Option<Box<[u8]>>>,
}

impl Check<'_> {
    fn row(&mut self, entry: Box<[u8]>) -> Result<IndexRow, StorageError> {
        let key = parse_key(Index::key_of(&entry))?;
        let mut row = IndexRow { cost_bytes: ENTRY_COST_BYTES + entry.len(), entry, item: None };
        if self.positions.get(&key).is_some_and(|known| known.as_ref() != Some(&row.entry)) {
            return Ok(row);
        }
        let item = ItemKey { table: self.table, key };
        let Some(state) = self.view.get(&item)? else { return Ok(row) };
        row.cost_bytes += weight(&state);
        match self.search.position(item.key.as_str().as_bytes(), &state) {
            Some(position) if position == row.entry => row.item = Some((item.key, state)),
            position => drop(self.positions.insert(item.key, position)),
        }
        Ok(row)
    }
}

#[cfg(test)]
mod tests;

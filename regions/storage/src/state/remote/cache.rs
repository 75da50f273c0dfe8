//! The row cache serves all snapshots of a node, so that a commit does not empty it.
//!
//! An entry holds from its revision on, because each commit replaces the entries that it changes. One that a
//! superseded snapshot has read holds only for that. An entry can also record that an item has no row.

use core::ops::Range;
use std::sync::Arc;

use tombolo_memory::ByteLru;

use crate::keys::hasher::KeyHasher;
use crate::keys::item_bytes::ItemBytes;

/// The memory of an entry beside its key and row.
pub(super) const ENTRY_BYTES: usize = 160;

/// An encoded item. It is empty if the item has no row.
pub(super) type CachedRow = Arc<[u8]>;

#[derive(Debug)]
pub(super) struct RowCache {
    rows: ByteLru<ItemBytes, (Range<u64>, CachedRow), KeyHasher>,
    /// The latest revision.
    pub(super) revision: u64,
}

impl RowCache {
    pub(super) fn new(revision: u64, bytes_max: usize) -> Self {
        Self { rows: ByteLru::new(bytes_max), revision }
    }

    pub(super) fn bytes_max(&self) -> usize {
        self.rows.bytes_max()
    }

    pub(super) fn get(&mut self, key: &[u8], revision: u64) -> Option<CachedRow> {
        self.rows
            .get(key)
            .filter(|(revisions, _)| revisions.contains(&revision))
            .map(|(_, row)| Arc::clone(row))
    }

    /// Keeps a row that was read at `revision`.
    pub(super) fn insert(&mut self, key: &[u8], row: CachedRow, revision: u64) {
        let revisions = revision..if revision == self.revision { u64::MAX } else { revision + 1 };
        let bytes = ENTRY_BYTES + key.len() + row.len();
        self.rows.insert(ItemBytes::from_slice(key), (revisions, row), bytes);
        self.rows.evict();
    }
}

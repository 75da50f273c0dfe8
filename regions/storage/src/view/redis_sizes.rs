//! A view lists the sizes of Redis keys: by name to count them, and by their last writes to evict them.
//!
//! Both lists block. Neither loads a large collection, unless it has conflicts.

use std::sync::Arc;

use tombolo_datatypes::redis::KeySize;
use tombolo_replication::eviction::{Victim, WriteOrderEntry};
use tombolo_replication::index::{Index, IndexId};
use tombolo_replication::{Key, TableDefinition, TableId};

use super::{Fetch, View};
use crate::collections::Found;
use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::{parse_key, stored_key};
use crate::keys::merge::{keys, merge};
use crate::layer::Layer;
use crate::{KeyRange, StorageError};

impl View {
    /// Lazily measures the keys within `range`, including deleted ones.
    pub fn key_sizes(
        &self,
        table: TableId,
        range: &KeyRange,
    ) -> Result<impl Iterator<Item = Result<(Key, KeySize), StorageError>> + use<'_>, StorageError>
    {
        Ok(self.find_all(&table, range)?.map(move |row| {
            let (key, found) = row?;
            let size = self.key_size(&table, &key, found)?;
            Ok((key, size))
        }))
    }

    fn key_size(&self, table: &TableId, key: &Key, found: Found) -> Result<KeySize, StorageError> {
        let name_bytes = key.as_str().len();
        match found.uncontested_head().and_then(|head| head.key_size(name_bytes)) {
            Some(size) => Ok(size),
            None => Ok(self.load(table, key, found)?.key_size(name_bytes)),
        }
    }

    /// Returns the table's index by last write, once it is built.
    pub fn write_order(&self, table: &TableDefinition) -> Option<IndexId> {
        let index = Index::by_last_write(table)?.id();
        self.progress(index).is_ready.then_some(index)
    }

    /// Reads the `count` entries of that index which follow `after`. Deadlines up to `now_ms` have passed.
    pub fn write_order_page(
        &self,
        table: &TableId,
        index: IndexId,
        after: &[u8],
        count: usize,
        now_ms: u64,
    ) -> Result<Vec<WriteOrderEntry>, StorageError> {
        let mut range = ByteRange::all();
        range.pass(after);
        let hints = self.layers.iter().map(|layer| Arc::clone(layer).hints(index, &range));
        let mut sources: Vec<_> = hints.map(|hints| keys(hints.map(Ok))).collect();
        sources.push(keys(self.snapshot.index_entries(index, &range)?));
        let mut entries = Vec::with_capacity(count);
        for row in merge(sources, range.direction()).take(count) {
            let (entry, ()) = row?;
            entries.push((parse_key(Index::key_of(&entry))?, entry));
        }
        self.missing(entries.iter().map(|(key, _)| (table, key))).map_or(Ok(()), Fetch::run)?;
        let mut page = Vec::with_capacity(entries.len());
        for (key, entry) in entries {
            let mut victim = Victim { written_ms: Index::last_write_of(&entry), key, bytes: 0 };
            if !self.has_rewritten(table, &victim)
                && let Some(found) = self.find_bytes(&stored_key(table, &victim.key))?
            {
                victim.bytes = self.key_size(table, &victim.key, found)?.bytes_at(now_ms);
            }
            page.push((entry, (victim.bytes > 0).then_some(victim)));
        }
        Ok(page)
    }

    /// True if a layer has another write to `victim`. It reads nothing from the state.
    pub fn has_rewritten(&self, table: &TableId, victim: &Victim) -> bool {
        Layer::find(self.layers.iter(), &stored_key(table, &victim.key), self.commit)
            .is_some_and(|state| state.last_write_ms() != Some(victim.written_ms))
    }
}

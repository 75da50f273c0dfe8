//! This module writes a layer to the state in several transactions that become durable atomically.
//!
//! redb spills dirty pages once they exceed half its cache, then reads and rewrites them at commit. Each
//! transaction therefore dirties at most a quarter. Only the last commit is durable: it covers the earlier
//! ones, and a crash before it undoes them. Views keep the previous snapshot meanwhile.

use core::ops::Bound;
use std::collections::BTreeMap;
use std::sync::Arc;

use redb::Durability;
use tombolo_causality::VersionVector;
use tombolo_replication::{Catalog, TableDefinition};

use super::rows::ItemTables;
use super::tentative::write_void;
use super::{Checkpoint, StateDatabase, Sweep, catch_damage, requests, write_meta};
use crate::StorageError;
use crate::item_bytes::table_bytes;
use crate::layer::Layer;

impl StateDatabase {
    /// Durably writes the newest entries of `layer`. Returns the number of rows that garbage collection
    /// deleted.
    ///
    /// Empties the tables dropped between `before` and `after`, and skips their entries. Collects tombstones
    /// within the horizon from the written rows and from those that `sweep` visits.
    pub(crate) fn materialize(
        &self,
        layer: &Arc<Layer>,
        before: &Catalog,
        after: &Checkpoint,
        sweep: &mut Sweep,
    ) -> Result<u64, StorageError> {
        let writer = LayerWriter::new(layer, before, after, self.cache_bytes / 4);
        // A clean shutdown skips the integrity check, so damage may first appear here.
        let result = catch_damage(|| self.write_layer(writer, sweep));
        result.inspect_err(|error| {
            // Closing would make the partial layer durable. After an I/O error, redb writes nothing anyway.
            if !error.is_state_io_error() {
                self.database.abandon();
            }
        })
    }

    fn write_layer(
        &self,
        mut writer: LayerWriter<'_>,
        sweep: &mut Sweep,
    ) -> Result<u64, StorageError> {
        let LayerWriter { layer, before, after, .. } = writer;
        self.reclaim_pages()?;
        let mut from = Bound::Unbounded;
        loop {
            let mut transaction = self.database.begin_write()?;
            let mut rows = ItemTables::open(&transaction)?;
            if let Some(last) = writer.write_chunk(&mut rows, &from)? {
                drop(rows);
                transaction.set_durability(Durability::None)?;
                transaction.commit()?;
                from = Bound::Excluded(last);
                continue;
            }
            for dropped in before.iter().filter(|table| after.catalog.by_id(&table.id).is_none()) {
                rows.remove_all(table_bytes(&dropped.id))?;
            }
            let swept = sweep.advance(&mut rows, after.catalog.horizon(), writer.written)?;
            drop(rows);
            let (added, expired) = (layer.requests_after(None, u64::MAX), layer.expired_requests());
            requests::write(&transaction, &added, &expired)?;
            write_void(&transaction, &layer.void_writes(u64::MAX), (before, &after.catalog))?;
            write_meta(&transaction, before, after)?;
            transaction.set_quick_repair(true);
            transaction.commit()?;
            return Ok(writer.collected + swept);
        }
    }

    /// Commits an empty transaction to free the pages of the second-to-last state. redb frees them only in a
    /// commit that starts after their last reader ends; otherwise the file would hold three states.
    fn reclaim_pages(&self) -> Result<(), StorageError> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_quick_repair(true);
        Ok(transaction.commit()?)
    }
}

struct LayerWriter<'a> {
    layer: &'a Layer,
    before: &'a Catalog,
    after: &'a Checkpoint,
    /// For each table prefix, the collection horizon and whether the table collects tombstones at all.
    tables: BTreeMap<[u8; 8], (&'a VersionVector, bool)>,
    chunk_bytes: usize,
    /// The number of items processed.
    written: usize,
    /// The number of items collected entirely.
    collected: u64,
}

impl<'a> LayerWriter<'a> {
    fn new(
        layer: &'a Layer,
        before: &'a Catalog,
        after: &'a Checkpoint,
        chunk_bytes: usize,
    ) -> Self {
        let horizon_of = |table: &Arc<TableDefinition>| {
            let horizon = after.catalog.horizon_in(&table.id);
            (table_bytes(&table.id), (horizon, table.collects_tombstones()))
        };
        let tables = after.catalog.iter().map(horizon_of).collect();
        Self { layer, before, after, tables, chunk_bytes, written: 0, collected: 0 }
    }

    /// Writes items starting at `from`. Returns the last key if the transaction fills up.
    fn write_chunk(
        &mut self,
        rows: &mut ItemTables<'_>,
        from: &Bound<Box<[u8]>>,
    ) -> Result<Option<Box<[u8]>>, StorageError> {
        for (entry, state) in self.layer.newest(from.as_ref().map(|key| &**key)) {
            let key = entry.key();
            // The table may have been created and dropped within this layer.
            let table = key.first_chunk().and_then(|table| self.tables.get(table));
            let Some((horizon, collects)) = table else { continue };
            self.written += 1;
            if let Some(state) = state.without_tombstones(horizon) {
                rows.put(key, &state)?;
                if *collects && state.may_have_tombstones() {
                    rows.tombstones.insert(&**key, ())?;
                }
            } else {
                self.collected += 1;
                rows.remove(key)?;
            }
            if rows.changed_bytes() >= self.chunk_bytes {
                return Ok(Some(key[..].into()));
            }
        }
        Ok(None)
    }
}

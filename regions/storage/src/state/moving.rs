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

use super::rows::Rows;
use super::{Materialized, State, Sweep, guarded, requests, write_meta};
use crate::StorageError;
use crate::item_bytes::table_bytes;
use crate::layer::Layer;

impl State {
    /// Durably writes the newest entries of `layer`. Returns the number of rows that garbage collection
    /// deleted.
    ///
    /// Empties the tables dropped between `before` and `after`, and skips their entries. Collects tombstones
    /// within the horizon from the written rows and from those that `sweep` visits.
    pub(crate) fn materialize(
        &self,
        layer: &Arc<Layer>,
        before: &Catalog,
        after: &Materialized,
        sweep: &mut Sweep,
    ) -> Result<u64, StorageError> {
        let moving = Moving::new(layer, before, after, self.cache_bytes / 4);
        // A clean shutdown skips the integrity check, so damage may first appear here.
        let moved = guarded(|| self.move_in(moving, sweep));
        moved.inspect_err(|error| {
            // Closing would make the partial layer durable. After an I/O error, redb writes nothing anyway.
            if !error.is_refused_by_disk() {
                self.database.leave();
            }
        })
    }

    fn move_in(&self, mut moving: Moving<'_>, sweep: &mut Sweep) -> Result<u64, StorageError> {
        let Moving { layer, before, after, .. } = moving;
        self.free_what_nobody_reads()?;
        let mut from = Bound::Unbounded;
        loop {
            let mut transaction = self.database.begin_write()?;
            let mut rows = Rows::open(&transaction)?;
            if let Some(last) = moving.write_part(&mut rows, &from)? {
                drop(rows);
                transaction.set_durability(Durability::None)?;
                transaction.commit()?;
                from = Bound::Excluded(last);
                continue;
            }
            for dropped in before.iter().filter(|table| after.catalog.by_id(&table.id).is_none()) {
                rows.remove_all(table_bytes(&dropped.id))?;
            }
            let swept = sweep.go_on(&mut rows, after.catalog.cut(), moving.written)?;
            drop(rows);
            let (given, gone) = (layer.requests_behind(None, u64::MAX), layer.requests_gone());
            requests::write(&transaction, &given, &gone)?;
            write_meta(&transaction, before, after)?;
            transaction.set_quick_repair(true);
            transaction.commit()?;
            return Ok(moving.forgotten + swept);
        }
    }

    /// Commits an empty transaction to free the pages of the second-to-last state. redb frees them only in a
    /// commit that starts after their last reader ends; otherwise the file would hold three states.
    fn free_what_nobody_reads(&self) -> Result<(), StorageError> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_quick_repair(true);
        Ok(transaction.commit()?)
    }
}

/// The progress of writing one layer.
struct Moving<'a> {
    layer: &'a Layer,
    before: &'a Catalog,
    after: &'a Materialized,
    /// For each table prefix, the collection horizon and whether the table collects tombstones at all.
    tables: BTreeMap<[u8; 8], (&'a VersionVector, bool)>,
    part_bytes: usize,
    /// The number of items processed.
    written: usize,
    /// The number of items collected entirely.
    forgotten: u64,
}

impl<'a> Moving<'a> {
    fn new(
        layer: &'a Layer,
        before: &'a Catalog,
        after: &'a Materialized,
        part_bytes: usize,
    ) -> Self {
        let cut_in = |table: &Arc<TableDefinition>| {
            let cut = after.catalog.cut_in(&table.id);
            (table_bytes(&table.id), (cut, table.forgets_removals()))
        };
        let tables = after.catalog.iter().map(cut_in).collect();
        Self { layer, before, after, tables, part_bytes, written: 0, forgotten: 0 }
    }

    /// Writes items starting at `from`. Returns the last key if the transaction fills up.
    fn write_part(
        &mut self,
        rows: &mut Rows<'_>,
        from: &Bound<Box<[u8]>>,
    ) -> Result<Option<Box<[u8]>>, StorageError> {
        for (entry, state) in self.layer.newest(from.as_ref().map(|key| &**key)) {
            let key = entry.key();
            // The table may have been created and dropped within this layer.
            let table = key.first_chunk().and_then(|table| self.tables.get(table));
            let Some((cut, forgets)) = table else { continue };
            self.written += 1;
            if let Some(state) = state.forgotten(cut) {
                rows.put(key, &state)?;
                if *forgets && state.remembers_removals() {
                    rows.removals.insert(&**key, ())?;
                }
            } else {
                self.forgotten += 1;
                rows.remove(key)?;
            }
            if rows.changed_bytes() >= self.part_bytes {
                return Ok(Some(key[..].into()));
            }
        }
        Ok(None)
    }
}

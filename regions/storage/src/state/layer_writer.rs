//! This module writes a layer to the state, together with one slice of the background work.
//!
//! The slice builds indexes, and removes expired items, tombstones and idempotency records. One commit makes
//! both durable. A part of the runs is merged with each layer.
//!
//! Each durable commit rewrites redb's map of free pages, which takes 350 MiB in a file of 1 TiB. So a large file
//! gets no other such commit: it merges first, and the layer's commit covers the merge. A small file spends further
//! commits to reuse its pages sooner, and to write fewer of them twice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::CollectFew as _;
use tombolo_replication::{Catalog, TableDefinition};

use super::builds::Builds;
use super::chunks::ChunkWriter;
use super::deadlines::{self, ExpirySweep};
use super::rows::ItemTables;
use super::runs::{RunPlan, RunWriter};
use super::tentative::write_void;
use super::tombstones::Sweep;
use super::{StateCheckpoint, StateDatabase, StateSource, catch_damage, edits, write_meta};
use crate::StorageError;
use crate::keys::byte_range::ByteRange;
use crate::keys::indexes::Indexes;
use crate::keys::item_bytes::table_bytes;
use crate::layer::Layer;

/// The limits that decide how a layer is written.
#[derive(Clone, Copy, Debug)]
pub(super) struct FileLimits {
    pub(super) runs_max: usize,
    /// The size above which the file is large.
    pub(super) large_bytes: u64,
}

/// The progress of garbage collection, which lasts from one commit to the next.
#[derive(Debug, Default)]
pub(crate) struct Sweeps {
    tombstones: Sweep,
    expiry: ExpirySweep,
}

impl Sweeps {
    /// Returns true if `snapshot`, whose catalog is `catalog`, has work that must not wait for a layer.
    pub(crate) fn has_work(&self, snapshot: &dyn StateSource, catalog: &Catalog) -> bool {
        !snapshot.builds().are_finished()
            || self.expiry.is_due(catalog, snapshot.earliest_deadline())
            || snapshot.ledger().summary().has_expired()
    }
}

impl StateDatabase {
    /// Durably writes the newest entries of `layer`. Returns the number of rows that garbage collection
    /// deleted.
    ///
    /// Empties the tables dropped between `before` and `after`, and skips their entries. Collects tombstones
    /// and expired items within the horizon from the written rows and from those that `sweeps` visit.
    pub(super) fn materialize(
        &self,
        layer: &Layer,
        before: &Catalog,
        after: &StateCheckpoint,
        sweeps: &mut Sweeps,
        limits: FileLimits,
    ) -> Result<u64, StorageError> {
        // A clean shutdown skips the integrity check, so damage may first appear here.
        let result = catch_damage(|| self.write_layer(layer, before, after, sweeps, limits));
        result.inspect_err(|error| {
            // Closing would make the partial layer durable. After an I/O error, redb writes nothing anyway.
            if !error.is_state_io_error() {
                self.database.abandon();
            }
        })
    }

    fn write_layer(
        &self,
        layer: &Layer,
        before: &Catalog,
        after: &StateCheckpoint,
        sweeps: &mut Sweeps,
        limits: FileLimits,
    ) -> Result<u64, StorageError> {
        let is_large = self.pages.file_bytes()? > limits.large_bytes;
        if !is_large {
            self.reclaim_pages()?;
        }
        let indexes = Indexes::of(&after.catalog);
        let snapshot = self.snapshot()?;
        let mut builds = Builds::of(&indexes, &snapshot, layer)?;
        let mut writer = ChunkWriter::new(self, &indexes);
        let plan = RunPlan::new(&snapshot, layer.item_count(), limits.runs_max);
        let has_run = plan.has_run(layer, &snapshot)?;
        let run = has_run.then(|| RunWriter::new(self, layer.item_count())).transpose()?;
        let may_expire = snapshot.earliest_deadline.is_some();
        let (written, mut collected) =
            write_items(&mut writer, run, layer, &after.catalog, may_expire)?;
        // A slice grows with its layer, so that it keeps pace with writes.
        let slice_bytes = self.cache_bytes.max(1) + layer.bytes();
        if sweeps.expiry.is_due(&after.catalog, snapshot.earliest_deadline) {
            collected += sweeps.expiry.advance(&mut writer, &after.catalog, slice_bytes)?;
        }
        if !builds.are_finished() {
            builds.advance(&self.snapshot()?, &mut writer.edits, slice_bytes)?;
            writer.write_edits()?;
        }
        self.write_requests(&snapshot, layer, after.replay_from)?;
        if is_large {
            self.merge_runs(plan, Self::begin_chunk)?;
        }

        let transaction = self.begin_durable()?;
        self.record_peak(&transaction)?;
        let mut rows = ItemTables::open(self, &transaction, &mut writer.edits)?;
        let dropped = before.iter().filter(|table| after.catalog.by_id(&table.id).is_none());
        let dropped: BTreeSet<_> = dropped.map(|table| table_bytes(&table.id)).collect_few();
        dropped.iter().try_for_each(|table| rows.remove_all(*table))?;
        collected += sweeps.tombstones.advance(&mut rows, after.catalog.horizon(), written)?;
        drop(rows);
        edits::apply(&transaction, &writer.edits.take())?;
        if !dropped.is_empty() {
            deadlines::remove_tables(&transaction, &dropped)?;
        }
        builds.write(&transaction, &snapshot.builds)?;
        drop(snapshot);
        write_void(&transaction, &layer.void_writes(u64::MAX), (before, &after.catalog))?;
        write_meta(&transaction, before, after)?;
        transaction.commit()?;
        if !is_large {
            self.merge_runs(plan, Self::begin_durable)?;
        }
        Ok(collected)
    }

    /// Commits an empty transaction to free the pages of the second-to-last state. redb frees them only in a
    /// commit that starts after their last reader ends; otherwise the file would hold three states.
    fn reclaim_pages(&self) -> Result<(), StorageError> {
        Ok(self.begin_durable()?.commit()?)
    }
}

/// Writes the items of `layer`, to `run` if there is one. Returns their number, and the number of those that were
/// collected entirely.
fn write_items(
    writer: &mut ChunkWriter<'_>,
    mut run: Option<RunWriter<'_>>,
    layer: &Layer,
    catalog: &Catalog,
    may_expire: bool,
) -> Result<(usize, u64), StorageError> {
    let collection_of = |table: &Arc<TableDefinition>| {
        (table_bytes(&table.id), (catalog.horizon_in(&table.id), table.collects_tombstones()))
    };
    let tables: BTreeMap<_, _> = catalog.iter().map(collection_of).collect_few();
    let mut items = layer.iter(&ByteRange::all(), u64::MAX).peekable();
    let mut written = 0;
    let mut collected = 0;
    while items.peek().is_some() {
        writer.write_rows(|rows| {
            let Some((ref key, state)) = items.next() else { return Ok(false) };
            // The table may have been created and dropped within this layer.
            let table = key.first_chunk().and_then(|table| tables.get(table));
            let Some((horizon, collects)) = table else { return Ok(true) };
            written += 1;
            let Some(state) = state.without_tombstones(*horizon) else {
                collected += 1;
                return rows.remove(key).map(|()| true);
            };
            if *collects && state.may_have_tombstones() {
                rows.tombstones.insert(&**key, ())?;
            }
            let Some(run) = &mut run else { return rows.put(key, &state).map(|()| true) };
            rows.put_in_run(run, (key, &state), may_expire)?;
            Ok(!run.is_full())
        })?;
        run.as_mut().map_or(Ok(()), RunWriter::flush)?;
    }
    run.map_or(Ok(()), RunWriter::finish)?;
    writer.write_edits()?;
    Ok((written, collected))
}

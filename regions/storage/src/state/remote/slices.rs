//! Dropping a table of a million items is too much for one commit, so such work proceeds in slices.
//! A slice removes dropped tables and indexes, expired items and tombstones, and builds indexes.
//!
//! It follows the rules of the file's [expiry](crate::state::deadlines) and [tombstone](crate::state::tombstones) sweeps.
//! Each pass goes on after its last key, so that it does not read the database's dead rows again.

use core::ops::ControlFlow;
use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::Horizon;
use tombolo_replication::index::Direction;
use tombolo_replication::{AgreedHorizon, Catalog};

use super::pending_commit::PendingCommit;
use super::{KeySection, RemoteSnapshot, RemoteState};
use crate::StorageError;
use crate::collections::head_of;
use crate::database::{Area, pages};
use crate::keys::byte_range::ByteRange;
use crate::keys::indexes::Indexes;
use crate::layer::Layer;
use crate::state::sweeping::{self, SweptItem, SweptRow};
use crate::state::{StateSource, deadlines};

/// The keys that a pass visits per slice, in addition to one for each item written.
const SLICE_KEYS: usize = 4_096;

/// The keys that each running pass has left. A restart begins new passes.
#[derive(Debug, Default)]
pub(super) struct Passes {
    /// The last key that was removed as garbage.
    removed: Vec<u8>,
    expiry: Option<ByteRange>,
    expiry_horizon: Option<Arc<AgreedHorizon>>,
    tombstones: Option<ByteRange>,
    tombstone_horizon: VersionVector,
}

#[derive(Clone, Copy)]
struct Slice<'a> {
    catalog: &'a Catalog,
    keys: usize,
    bytes: usize,
}

impl RemoteState {
    pub(super) fn has_work(&self, catalog: &Catalog) -> bool {
        self.latest.has_garbage()
            || !self.latest.builds().are_finished()
            || self.latest.ledger().summary().has_expired()
            || self.passes.expiry.is_some()
            || self.is_expiry_due(catalog)
    }

    fn is_expiry_due(&self, catalog: &Catalog) -> bool {
        let Some(earliest_ms) = self.latest.earliest_deadline() else { return false };
        let is_new_horizon = self.passes.expiry_horizon.as_ref() != catalog.collected();
        is_new_horizon && earliest_ms <= catalog.expiry_times().expired_ms
    }

    /// Writes a slice that grows with `layer`, so that it keeps pace with writes. Returns the collected rows.
    pub(super) fn slice(&mut self, catalog: &Catalog, layer: &Layer) -> Result<u64, StorageError> {
        let indexes = Indexes::of(catalog);
        let mut collected = 0;
        let keys = SLICE_KEYS + layer.item_count();
        let bytes = self.slice_bytes + layer.bytes();
        for part in
            [Self::remove_garbage, Self::remove_expired, Self::build, Self::collect_tombstones]
        {
            let mut pending = PendingCommit::new(&indexes);
            collected += part(self, &mut pending, Slice { catalog, keys, bytes })?;
            self.commit(pending)?;
        }
        Ok(collected)
    }

    fn remove_garbage(
        &mut self,
        pending: &mut PendingCommit<'_>,
        slice: Slice<'_>,
    ) -> Result<u64, StorageError> {
        let removed = core::mem::take(&mut self.passes.removed);
        let Some(prefix) = &self.latest.garbage else { return Ok(0) };
        let mut rest = ByteRange::with_prefix(prefix);
        let mut bytes = 0;
        if rest.contains(&removed) {
            rest.pass(&removed);
        }
        for (count, entry) in pages::scan(&*self.latest, Area::State, rest).enumerate() {
            let (key, row) = entry?;
            match key.strip_prefix(&[KeySection::Items as u8]) {
                Some(key) => {
                    pending.replace(&self.latest, key, &row, None)?;
                    bytes += head_of(&row)?.map_or(0, |head| head.item.memory_bytes);
                }
                None => drop(pending.entries.insert(key.clone(), None)),
            }
            bytes += row.len();
            if count >= slice.keys || bytes >= slice.bytes {
                self.passes.removed = key;
                return Ok(0);
            }
        }
        pending.set(KeySection::Garbage, prefix, None);
        Ok(0)
    }

    fn build(
        &mut self,
        pending: &mut PendingCommit<'_>,
        slice: Slice<'_>,
    ) -> Result<u64, StorageError> {
        let mut builds = self.latest.builds().clone();
        builds.advance(&*self.latest, &mut pending.edits, slice.bytes)?;
        pending.set_builds(self.latest.builds(), &builds)?;
        Ok(0)
    }

    fn remove_expired(
        &mut self,
        pending: &mut PendingCommit<'_>,
        slice: Slice<'_>,
    ) -> Result<u64, StorageError> {
        let vector = slice.catalog.horizon();
        let expired_ms = slice.catalog.expiry_times().expired_ms;
        if self.passes.expiry.is_none() && self.is_expiry_due(slice.catalog) {
            let start = KeySection::Deadlines.key(&0_u64.to_be_bytes());
            let end = KeySection::Deadlines.key(&expired_ms.saturating_add(1).to_be_bytes());
            self.passes.expiry = Some(ByteRange::new(start..end, Direction::Ascending));
            self.passes.expiry_horizon = slice.catalog.collected().cloned();
        }
        let entries = next_keys(&self.latest, &mut self.passes.expiry, slice.keys)?;
        let mut deleted = 0;
        let keys = entries.iter().map(|entry| Ok(deadlines::split(&entry[1..])?.1));
        self.latest.visit(keys.collect::<Result<_, StorageError>>()?, &mut |key, row| {
            let horizon = Horizon { vector, expired_ms };
            if !row.is_empty()
                && let SweptItem::Removed =
                    sweeping::expire(&*self.latest, (key, &row), horizon)?.item
            {
                pending.replace(&self.latest, key, &row, None)?;
                deleted += 1;
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(deleted)
    }

    fn collect_tombstones(
        &mut self,
        pending: &mut PendingCommit<'_>,
        slice: Slice<'_>,
    ) -> Result<u64, StorageError> {
        let horizon = slice.catalog.horizon();
        let pass = &mut self.passes.tombstones;
        if pass.is_none() && self.passes.tombstone_horizon != *horizon {
            *pass = Some(KeySection::Tombstones.all());
            self.passes.tombstone_horizon = horizon.clone();
        }
        let entries = next_keys(&self.latest, pass, slice.keys)?;
        let mut deleted = 0;
        let mut bytes = 0;
        let mut unvisited: BTreeSet<_> = entries.iter().map(|entry| &entry[1..]).collect();
        self.latest.visit(unvisited.iter().copied().collect(), &mut |key, row| {
            let swept = if row.is_empty() {
                SweptRow::default()
            } else {
                sweeping::collect_tombstones(&*self.latest, (key, &row), horizon)?
            };
            match &swept.item {
                SweptItem::Unchanged => {}
                SweptItem::Changed(state) => {
                    pending.replace(&self.latest, key, &row, Some(state))?;
                    bytes += swept.cost_bytes;
                }
                SweptItem::Removed => {
                    pending.replace(&self.latest, key, &row, None)?;
                    deleted += 1;
                }
            }
            if !swept.stays_listed {
                pending.set(KeySection::Tombstones, key, None);
            }
            unvisited.remove(key);
            Ok(if bytes < slice.bytes { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        if let Some(first) = unvisited.first() {
            *pass =
                Some(KeySection::Tombstones.all().starting_at(KeySection::Tombstones.key(first)));
        }
        Ok(deleted)
    }
}

/// Takes up to `count` keys from `pass`, and ends it after the last.
fn next_keys(
    snapshot: &RemoteSnapshot,
    pass: &mut Option<ByteRange>,
    count: usize,
) -> Result<Vec<Vec<u8>>, StorageError> {
    let Some(mut rest) = pass.take() else { return Ok(Vec::new()) };
    let entries = pages::first_page(snapshot, Area::State, &rest, count)?.entries;
    if let Some((last, _)) = entries.get(count - 1) {
        rest.pass(last);
        *pass = Some(rest);
    }
    Ok(entries.into_iter().map(|(key, _)| key).collect())
}

//! The state in a database is one area, in which a key's first byte names its section.
//!
//! A layer and its checkpoint are one commit, as in the file. Each part of a slice is a commit of its own. Before a
//! commit the writer pins the database for the views that still read the revision before.

mod cache;
mod fetching;
mod paging;
mod pending_commit;
mod slices;
mod snapshot;

use core::ops::ControlFlow;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::CollectFew as _;
use tombolo_protocol::encode_void_write;
use tombolo_replication::Catalog;

pub use self::fetching::DatabaseReads;
use self::pending_commit::PendingCommit;
use self::slices::Passes;
pub(crate) use self::snapshot::RemoteSnapshot;
use super::builds::Builds;
use super::ledger::{self, LedgerEdit};
use super::{StateCheckpoint, StateSource, StateStore, tentative};
use crate::collections::CollectionCache;
use crate::database::{Area, pages};
use crate::keys::byte_range::ByteRange;
use crate::keys::indexes::Indexes;
use crate::keys::item_bytes::table_bytes;
use crate::layer::Layer;
use crate::{DiskSpace, Lease, StorageError};

/// The first byte of a key. The rest, and the value, are as in the file's table of that name.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
enum KeySection {
    Builds = b'b',
    Contested = b'c',
    Deadlines = b'd',
    /// The prefixes of dropped tables, dropped indexes and pages without a head, whose keys the slices remove.
    Garbage = b'g',
    /// The rows of items. Each row names its replicas itself.
    Items = b'i',
    Ledger = b'l',
    Meta = b'm',
    Pages = b'p',
    Requests = b'q',
    Tombstones = b'r',
    Sizes = b's',
    Tentative = b't',
    Void = b'v',
    /// An index's id, and an entry.
    Indexes = b'x',
}

impl KeySection {
    fn key(self, rest: &[u8]) -> Vec<u8> {
        [&[self as u8], rest].concat()
    }

    fn all(self) -> ByteRange {
        ByteRange::with_prefix(&[self as u8])
    }
}

/// The holder's writer of the state.
#[derive(Debug)]
pub(crate) struct RemoteState {
    lease: Arc<Lease>,
    disk_space: Arc<DiskSpace>,
    latest: Arc<RemoteSnapshot>,
    passes: Passes,
    slice_bytes: usize,
}

impl RemoteState {
    pub(crate) fn open(
        lease: &Arc<Lease>,
        disk_space: &Arc<DiskSpace>,
        cache_bytes: usize,
        collections: &Arc<CollectionCache>,
    ) -> Result<Self, StorageError> {
        Ok(Self {
            latest: Arc::new(RemoteSnapshot::open(lease.clone(), None, cache_bytes, collections)?),
            lease: Arc::clone(lease),
            disk_space: Arc::clone(disk_space),
            passes: Passes::default(),
            slice_bytes: (cache_bytes / 8).clamp(1, 8 * pages::PAGE_BYTES),
        })
    }

    fn commit(&mut self, mut pending: PendingCommit<'_>) -> Result<(), StorageError> {
        for write in core::mem::take(&mut pending.paged) {
            self.write_pages(&mut pending, write)?;
        }
        let writes = &pending.finish();
        if writes.is_empty() {
            return Ok(());
        }
        if Arc::strong_count(&self.latest) > 1 {
            self.latest.set_pin(self.lease.pin()?);
        }
        let mut revision = self.latest.revision();
        let commit = || Ok(self.lease.commit(Area::State, &mut revision, writes)?);
        self.disk_space.retry(commit).map_err(StorageError::Disk)?;
        self.latest = Arc::new(self.latest.after(writes)?);
        Ok(())
    }

    /// Adds the items of `layer`. Returns the number of those that were collected entirely.
    fn add_items(
        &self,
        pending: &mut PendingCommit<'_>,
        layer: &Layer,
        catalog: &Catalog,
    ) -> Result<u64, StorageError> {
        let tables: BTreeMap<_, _> =
            catalog.iter().map(|table| (table_bytes(&table.id), table)).collect_few();
        let has_lists = self.latest.earliest_deadline().is_some()
            || self.latest.first_key(&KeySection::Sizes.all())?.is_some()
            || self.latest.first_key(&KeySection::Contested.all())?.is_some()
            || self.latest.first_key(&KeySection::Tentative.all())?.is_some();
        let mut listed = BTreeMap::new();
        let mut collected = 0;
        for (key, state) in layer.iter(&ByteRange::all(), u64::MAX) {
            // The table may have been dropped within this layer.
            let Some(table) = key.first_chunk().and_then(|table| tables.get(table)) else {
                continue;
            };
            let state = state.without_tombstones(catalog.horizon_in(&table.id));
            collected += u64::from(state.is_none());
            if table.collects_tombstones()
                && state.as_ref().is_some_and(|state| state.may_have_tombstones())
            {
                pending.set(KeySection::Tombstones, &key, Some(Vec::new()));
            }
            // The row before matters only if a list may name it.
            if has_lists || pending.edits.is_indexed(&key) {
                listed.insert(key, state);
            } else {
                pending.replace(&self.latest, &key, &[], state.as_ref())?;
            }
        }
        self.latest.visit(listed.keys().map(|key| &**key).collect(), &mut |key, before| {
            let after = listed.get(key).and_then(Option::as_ref);
            pending.replace(&self.latest, key, &before, after)?;
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(collected)
    }

    /// Adds the idempotency records of `layer`, and removes expired ones.
    fn add_requests(
        &self,
        pending: &mut PendingCommit<'_>,
        layer: &Layer,
        after: &StateCheckpoint,
    ) -> Result<(), StorageError> {
        ledger::update(&*self.latest, layer, after.replay_from, &mut |edit| {
            match edit {
                LedgerEdit::Record(key, record) => pending.set(KeySection::Requests, &key, record),
                LedgerEdit::Row(key, row) => pending.set(KeySection::Ledger, &key, row),
            }
            Ok(())
        })
    }
}

impl StateStore for RemoteState {
    fn checkpoint(&self) -> Result<StateCheckpoint, StorageError> {
        self.latest.checkpoint()
    }

    fn snapshot(&self, catalog: &Catalog) -> Result<(Arc<dyn StateSource>, bool), StorageError> {
        Ok((self.latest.clone(), self.has_work(catalog)))
    }

    fn write_layer(
        &mut self,
        layer: &Layer,
        before: &Catalog,
        after: &StateCheckpoint,
    ) -> Result<u64, StorageError> {
        let catalog = &after.catalog;
        let indexes = Indexes::of(&after.catalog);
        let mut pending = PendingCommit::new(&indexes);
        let collected = self.add_items(&mut pending, layer, catalog)?;
        pending.set_builds(self.latest.builds(), &Builds::of(&indexes, &*self.latest, layer)?)?;
        for table in before.iter().filter(|table| catalog.by_id(&table.id).is_none()) {
            let prefix = KeySection::Items.key(&table_bytes(&table.id));
            pending.set(KeySection::Garbage, &prefix, Some(Vec::new()));
        }
        self.add_requests(&mut pending, layer, after)?;
        for void in
            layer.void_writes(u64::MAX).iter().filter(|void| tentative::is_kept(void, catalog))
        {
            pending.set(
                KeySection::Void,
                &tentative::void_key(void),
                Some(encode_void_write(void)?),
            );
        }
        for (name, value) in after.values(before)? {
            pending.set(KeySection::Meta, name.as_bytes(), value);
        }
        let forgotten = tentative::forgotten_keys(before, catalog);
        let cleared = forgotten
            .map(|keys| KeySection::Void.key(&keys.start)..KeySection::Void.key(&keys.end));
        pending.cleared.extend(cleared);
        self.commit(pending)?;
        Ok(collected + self.slice(catalog, layer)?)
    }

    fn write_slice(&mut self, checkpoint: &StateCheckpoint) -> Result<u64, StorageError> {
        let indexes = Indexes::default();
        let mut pending = PendingCommit::new(&indexes);
        self.add_requests(&mut pending, &Layer::default(), checkpoint)?;
        self.commit(pending)?;
        self.slice(&checkpoint.catalog, &Layer::default())
    }
}

#[cfg(test)]
mod tests;

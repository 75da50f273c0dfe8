//! Views read the state, and the materializer writes it, through these traits. A file and a database implement them.

use core::fmt::Debug;
use core::ops::Bound;
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::index::IndexId;
use tombolo_replication::state_transfer::RecordPosition;
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{Catalog, Key, TableId};

use super::builds::Builds;
use super::ledger::StoredLedger;
use super::{RemoteSnapshot, StateCheckpoint, StateSnapshot};
use crate::StorageError;
use crate::collections::{CollectionCache, Found, Retention};
use crate::database::KeyValue;
use crate::keys::byte_range::ByteRange;
use crate::keys::merge::{Source, Walk, Walker};
use crate::layer::Layer;

/// The deadline of a row, and its stored key.
type RowDeadline = (u64, Box<[u8]>);

/// The results of a scan, up to its first error.
pub(crate) type Scan<'a, T> = Box<dyn Iterator<Item = Result<T, StorageError>> + 'a>;

/// A stored key, and the memory of its item.
pub(crate) type SizedKey = (Box<[u8]>, usize);

/// A callback for a key and its row.
pub(crate) type RowVisitor<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), StorageError>;

/// The snapshot of one engine, for what only that one has.
pub(crate) enum EngineSnapshot<'a> {
    File(&'a StateSnapshot),
    Database(&'a RemoteSnapshot),
}

/// The state as of one commit. Every read may block.
pub(crate) trait StateSource: Send + Sync + Debug {
    fn engine(&self) -> EngineSnapshot<'_>;

    fn builds(&self) -> &Builds;

    /// Returns the earliest deadline of any row, without a read.
    fn earliest_deadline(&self) -> Option<u64>;

    /// Returns true if many rows are not in memory.
    fn exceeds_cache(&self) -> bool;

    /// Returns true if space waits to be freed.
    fn has_garbage(&self) -> bool;

    /// Returns the cache of large items, which all snapshots share.
    fn collections(&self) -> &Arc<CollectionCache>;

    /// Looks an item up. It reads one row at most, and never loads a large item.
    fn find(&self, key: &[u8]) -> Result<Option<Found>, StorageError>;

    /// Returns the state of an item that this snapshot has found. Concurrent calls share one load.
    fn load(
        &self,
        key: &[u8],
        found: Found,
        retention: Retention,
    ) -> Result<Arc<ItemState>, StorageError>;

    /// Finds an item and loads it.
    fn get(&self, key: &[u8]) -> Result<Option<Arc<ItemState>>, StorageError> {
        match self.find(key)? {
            None => Ok(None),
            Some(Found::State(state)) => Ok(Some(state)),
            Some(unloaded) => self.load(key, unloaded, Retention::Recent).map(Some),
        }
    }

    /// Iterates over the items within `range`. It loads no large one.
    fn scan(&self, range: &ByteRange) -> Result<Source<'_, Found>, StorageError>;

    /// Lends the rows within `range` to `visit`. It decodes nothing.
    fn walk(&self, range: &ByteRange, visit: Walker<'_>) -> Walk;

    /// Returns the item in a row of [`Self::walk`]. It loads no large one.
    fn found_in(&self, key: &[u8], row: &[u8]) -> Result<Found, StorageError>;

    /// Returns the stored keys and the memory of the `count` largest paged items, the largest first.
    fn largest(&self, count: usize) -> Result<Vec<SizedKey>, StorageError>;

    /// Iterates over the keys within `range`, each with the size of its row. It decodes nothing.
    fn row_sizes(&self, range: &ByteRange) -> Result<Source<'_, usize>, StorageError>;

    /// Iterates over the idempotency records after `after`, oldest first.
    fn requests(
        &self,
        after: Option<RecordPosition>,
    ) -> Result<Scan<'_, LedgerRecord>, StorageError>;

    fn ledger(&self) -> &StoredLedger;

    /// Passes `visit` those rows of the ledger that exist among `keys`, which are distinct and ascend.
    fn ledger_rows(&self, keys: &[&[u8]], visit: RowVisitor<'_>) -> Result<(), StorageError>;

    /// Iterates over the rows of the ledger within `range`.
    fn ledger_range(&self, range: &ByteRange) -> Result<Scan<'_, KeyValue>, StorageError>;

    /// Iterates in order over the keys of contested items, starting at `from`.
    fn contested(&self, from: Bound<&[u8]>) -> Result<Scan<'_, Box<[u8]>>, StorageError>;

    /// Iterates over the entries of `index` within `range`.
    fn index_entries(
        &self,
        index: IndexId,
        range: &ByteRange,
    ) -> Result<Scan<'_, Box<[u8]>>, StorageError>;

    /// Returns the keys of the items of `table` that have tentative writes.
    fn tentative_keys(&self, table: &TableId) -> Result<Vec<Key>, StorageError>;

    /// Iterates over the void writes of `table`, by epoch and sequence.
    fn void_writes<'a>(&'a self, table: &'a TableId) -> Result<Scan<'a, VoidWrite>, StorageError>;

    /// Iterates in order over the deadlines of the rows, each with its stored key, starting at these.
    fn deadlines(&self, at_ms: u64, key: &[u8]) -> Result<Scan<'_, RowDeadline>, StorageError>;

    /// Returns the earliest deadline of any row that is later than `time_ms`.
    fn deadline_after(&self, time_ms: u64) -> Result<Option<u64>, StorageError>;

    /// Returns the number of entries in the tables whose names start with `prefix`.
    #[cfg(test)]
    fn count_entries(&self, prefix: &str) -> u64;
}

/// The single writer of the state. A write is durable at return, and gives the number of collected rows.
pub(crate) trait StateStore: Send + Debug {
    fn checkpoint(&self) -> Result<StateCheckpoint, StorageError>;

    /// Returns the latest state, and true if a slice is due under `catalog`.
    fn snapshot(&self, catalog: &Catalog) -> Result<(Arc<dyn StateSource>, bool), StorageError>;

    /// Writes `layer` together with the checkpoint `after`, and one slice of index builds and garbage collection.
    fn write_layer(
        &mut self,
        layer: &Layer,
        before: &Catalog,
        after: &StateCheckpoint,
    ) -> Result<u64, StorageError>;

    /// Writes a slice alone.
    fn write_slice(&mut self, checkpoint: &StateCheckpoint) -> Result<u64, StorageError>;
}

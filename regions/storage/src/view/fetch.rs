//! With the state in a database, a serving thread asks which rows it lacks, and lets another thread fetch them.
//!
//! These reads still block a serving thread, and `tombolo_database_reads_total` counts them:
//!
//! - A row has left the cache before its use, as in a transaction larger than `state.cache_bytes`.
//! - A table gets an index, and is read once to see whether it has items.
//! - A table gets another resolver function, and its contested keys are read.
//! - A state transfer searches for deleted items. The region serves no clients then.

use std::sync::Arc;

use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::{Key, TableId};

use super::View;
use crate::keys::item_bytes::{ItemBytes, stored_key};
use crate::layer::Layer;
use crate::state::{EngineSnapshot, Scan, StateSource, ledger};
use crate::{DatabaseReads, StorageError};

/// The entries of a list whose items are fetched together.
const FETCHED_ENTRIES: usize = 128;

/// Rows that are neither in a layer nor in the cache.
#[derive(Debug)]
pub struct Fetch {
    snapshot: Arc<dyn StateSource>,
    keys: Vec<ItemBytes>,
    /// The idempotency keys to look up in the ledger's index.
    requests: Vec<IdempotencyKeyHash>,
}

impl Fetch {
    /// Returns the fetch of those `keys` that are not cached, if there are any.
    pub(crate) fn of(
        snapshot: &Arc<dyn StateSource>,
        keys: &mut dyn Iterator<Item = ItemBytes>,
    ) -> Option<Self> {
        let EngineSnapshot::Database(remote) = snapshot.engine() else { return None };
        let keys: Vec<_> = keys.filter(|key| !remote.is_cached(key)).collect();
        (!keys.is_empty()).then(|| Self {
            snapshot: Arc::clone(snapshot),
            keys,
            requests: Vec::new(),
        })
    }

    /// Adds to `items` those idempotency `keys` that `snapshot` has not looked up yet.
    pub(crate) fn with_requests(
        items: Option<Self>,
        snapshot: &Arc<dyn StateSource>,
        keys: impl Iterator<Item = IdempotencyKeyHash>,
    ) -> Option<Self> {
        let EngineSnapshot::Database(_) = snapshot.engine() else { return None };
        let requests: Vec<_> = keys.filter(|key| !snapshot.ledger().knows(*key)).collect();
        if requests.is_empty() {
            return items;
        }
        let keys = items.map(|fetch| fetch.keys).unwrap_or_default();
        Some(Self { snapshot: Arc::clone(snapshot), keys, requests })
    }

    /// Reads the rows into the cache, as far as they fit. It blocks.
    pub fn run(self) -> Result<(), StorageError> {
        let EngineSnapshot::Database(remote) = self.snapshot.engine() else { return Ok(()) };
        remote.fetch(&self.keys)?;
        ledger::prefetch(remote, &self.requests).map(drop)
    }
}

impl View {
    /// Returns true if the state is in a database, so that a scan waits for the network.
    pub fn is_remote(&self) -> bool {
        matches!(self.snapshot.engine(), EngineSnapshot::Database(_))
    }

    /// Returns this node's reads of the state in a database.
    pub fn database_reads(&self) -> DatabaseReads {
        match self.snapshot.engine() {
            EngineSnapshot::File(_) => DatabaseReads::default(),
            EngineSnapshot::Database(remote) => remote.reads(),
        }
    }

    /// Returns the fetch after which reading `items` does not wait for a database, if they need one.
    pub fn missing<'a>(
        &self,
        items: impl IntoIterator<Item = (&'a TableId, &'a Key)>,
    ) -> Option<Fetch> {
        self.missing_keys(items.into_iter().map(|(table, key)| stored_key(table, key)))
    }

    pub(super) fn missing_keys(&self, keys: impl Iterator<Item = ItemBytes>) -> Option<Fetch> {
        let mut keys =
            keys.filter(|key| Layer::find(self.layers.iter(), key, self.commit).is_none());
        Fetch::of(&self.snapshot, &mut keys)
    }

    /// Fetches the items that `entries` name, a few entries ahead of the reader.
    pub(super) fn fetching<'a>(
        &'a self,
        mut entries: Scan<'a, Box<[u8]>>,
        item: impl Fn(&[u8]) -> Option<ItemBytes> + 'a,
    ) -> Scan<'a, Box<[u8]>> {
        if !self.is_remote() {
            return entries;
        }
        let chunks = core::iter::from_fn(move || {
            let chunk: Vec<_> = entries.by_ref().take(FETCHED_ENTRIES).collect();
            let fetch = self.missing_keys(chunk.iter().flatten().filter_map(|entry| item(entry)));
            match fetch.map_or(Ok(()), Fetch::run) {
                Ok(()) => (!chunk.is_empty()).then_some(chunk),
                Err(error) => Some(vec![Err(error)]),
            }
        });
        Box::new(chunks.flatten())
    }
}

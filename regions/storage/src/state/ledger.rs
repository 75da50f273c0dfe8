//! The state keeps the ledger of idempotency records, in bounded memory and alike on both engines.
//!
//! The records are rows in time order, so new ones fill whole pages and a state transfer lists them as they lie. The
//! ledger's own rows add an [index] by key, a list of [deadlines], and a [summary].

mod deadlines;
mod index;
mod summary;
mod update;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use lru::LruCache;
use parking_lot::{Mutex, MutexGuard};
use tombolo_causality::HybridTimestamp;
use tombolo_replication::idempotency::{IdempotencyKeyHash, LedgerRecord};
use tombolo_replication::state_transfer::RecordPosition;

pub(crate) use self::summary::{SUMMARY_KEY, Summary};
pub(crate) use self::update::{LedgerEdit, index_records, update};
use super::StateSource;
use crate::StorageError;
use crate::keys::hasher::KeyHasher;

/// The most keys whose stamps a snapshot remembers. They must last from a prefetch to the leader's decision.
const REMEMBERED_KEYS_MAX: usize = 16_384;

/// The stamps at which a key may have records. Nearly every key has none.
type Stamps = Vec<HybridTimestamp>;

/// The part of a snapshot's ledger that is in memory.
#[derive(Debug)]
pub(crate) struct StoredLedger {
    /// The summary, unless the ledger has never been written.
    summary: Option<Summary>,
    /// The number of the index's levels that a lookup must read, once it is known.
    depth: OnceLock<usize>,
    remembered: Mutex<LruCache<IdempotencyKeyHash, Stamps, KeyHasher>>,
}

impl StoredLedger {
    pub(crate) fn new(summary: Option<Summary>) -> Self {
        let remembered = Mutex::new(LruCache::unbounded_with_hasher(KeyHasher::default()));
        Self { summary, depth: OnceLock::new(), remembered }
    }

    /// Reads the row at [`SUMMARY_KEY`], if there is one.
    pub(crate) fn decode(row: Option<&[u8]>) -> Result<Self, StorageError> {
        row.map(Summary::decode).transpose().map(Self::new)
    }

    /// Returns the ledger of a later snapshot with the same summary.
    pub(crate) fn unchanged(&self) -> Self {
        Self::new(self.summary)
    }

    pub(crate) fn summary(&self) -> Summary {
        self.summary.unwrap_or_default()
    }

    /// Returns true if [`records_of`] needs no read of the index for `key`.
    pub(crate) fn knows(&self, key: IdempotencyKeyHash) -> bool {
        self.summary().used.records == 0 || self.remembered().contains(&key)
    }

    fn remembered(&self) -> MutexGuard<'_, LruCache<IdempotencyKeyHash, Stamps, KeyHasher>> {
        self.remembered.lock()
    }
}

/// Reads the index for `keys` in one go, and remembers the results.
pub(crate) fn prefetch(
    snapshot: &dyn StateSource,
    keys: &[IdempotencyKeyHash],
) -> Result<BTreeMap<IdempotencyKeyHash, Stamps>, StorageError> {
    let found = index::stamps(snapshot, keys)?;
    let mut remembered = snapshot.ledger().remembered();
    for key in keys {
        remembered.put(*key, found.get(key).cloned().unwrap_or_default());
        if remembered.len() > REMEMBERED_KEYS_MAX {
            remembered.pop_lru();
        }
    }
    Ok(found)
}

/// Returns the stored records of `key`.
pub(crate) fn records_of(
    snapshot: &dyn StateSource,
    key: IdempotencyKeyHash,
) -> Result<Vec<Arc<LedgerRecord>>, StorageError> {
    if snapshot.ledger().summary().used.records == 0 {
        return Ok(Vec::new());
    }
    let remembered = snapshot.ledger().remembered().get(&key).cloned();
    let stamps = match remembered {
        Some(stamps) => stamps,
        None => prefetch(snapshot, &[key])?.remove(&key).unwrap_or_default(),
    };
    let mut records = Vec::new();
    for stamp in stamps {
        let of_stamp = records_at(snapshot, stamp)?.into_iter();
        records.extend(of_stamp.filter(|stored| stored.record.request.key == key).map(Arc::new));
    }
    Ok(records)
}

/// Returns the stored records of all `keys`. It leaves the remembered keys to the leader.
pub(crate) fn all_records_of(
    snapshot: &dyn StateSource,
    keys: &[IdempotencyKeyHash],
) -> Result<Vec<Arc<LedgerRecord>>, StorageError> {
    let mut records = Vec::new();
    if keys.is_empty() || snapshot.ledger().summary().used.records == 0 {
        return Ok(records);
    }
    for (key, stamps) in index::stamps(snapshot, keys)? {
        for stamp in stamps {
            let of_stamp = records_at(snapshot, stamp)?.into_iter();
            records.extend(of_stamp.filter(|it| it.record.request.key == key).map(Arc::new));
        }
    }
    Ok(records)
}

/// Returns the stored records with `stamp`. Each replica has one at most.
fn records_at(
    snapshot: &dyn StateSource,
    stamp: HybridTimestamp,
) -> Result<Vec<LedgerRecord>, StorageError> {
    let before = stamp.to_bits().checked_sub(1).map(|bits| RecordPosition {
        stamp: HybridTimestamp::from_bits(bits),
        key: IdempotencyKeyHash([u8::MAX; 16]),
    });
    let from_stamp = snapshot.requests(before)?;
    from_stamp.take_while(|stored| !stored.as_ref().is_ok_and(|it| it.stamp != stamp)).collect()
}

#[cfg(test)]
mod tests;

//! A layer holds the idempotency records of its changes, until they move to the state's ledger.

use core::ops::Bound;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use smallvec::SmallVec;
use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::TentativeWrite;
use tombolo_replication::idempotency::{IdempotencyKeyHash, LedgerRecord, LedgerUse};
use tombolo_replication::state_transfer::RecordPosition;

use crate::keys::hasher::KeyHasher;

/// An idempotency record in a layer.
#[derive(Clone, Debug)]
pub(crate) struct RecentRecord {
    pub(crate) commit: u64,
    pub(crate) record: Arc<LedgerRecord>,
    pub(crate) life_ms: u64,
}

/// The idempotency records of one layer.
#[derive(Debug, Default)]
pub(crate) struct RecentRequests {
    by_position: BTreeMap<RecordPosition, RecentRecord>,
    /// The ascending stamps of each key's records. Nearly every key has one.
    by_key: HashMap<IdempotencyKeyHash, SmallVec<[HybridTimestamp; 1]>, KeyHasher>,
    /// The records that another region's record with the same key and stamp has replaced.
    displaced: BTreeMap<IdempotencyKeyHash, Vec<Arc<LedgerRecord>>>,
    /// The changes that a failover has undone. Their records may be in this layer or below it. The catalog forgets a
    /// cut long before a key expires, so the layer must name the changes.
    undone: BTreeSet<(HybridTimestamp, Dot)>,
    used: LedgerUse,
    /// The ledger's clock when the layer was sealed. The lives of its records begin then.
    pub(crate) sealed_ms: u64,
    /// True if the layer indexes a part of the stored records, and more parts follow.
    pub(crate) is_partial: bool,
}

impl RecentRequests {
    pub(super) fn add(&mut self, recent: RecentRecord) {
        let position = RecordPosition::of(&recent.record);
        self.used = self.used + LedgerUse::of(&recent.record);
        // A region that missed a forgotten failover undoes a committed write too, and a peer brings it back.
        self.undone.remove(&(recent.record.stamp, recent.record.dot));
        let stamps = self.by_key.entry(position.key).or_default();
        if let Err(at) = stamps.binary_search(&position.stamp) {
            stamps.insert(at, position.stamp);
        }
        if let Some(replaced) = self.by_position.insert(position, recent) {
            self.used = self.used - LedgerUse::of(&replaced.record);
            self.displaced.entry(position.key).or_default().push(replaced.record);
        }
    }

    /// Frees the key of the request that made `write`, if it had one.
    pub(crate) fn undo(&mut self, write: &TentativeWrite) {
        self.undone.insert((write.change_time, write.written.dot));
    }

    pub(crate) fn has_undone(&self, record: &LedgerRecord) -> bool {
        self.undone.contains(&(record.stamp, record.dot))
    }

    pub(crate) fn undone(&self) -> Vec<(HybridTimestamp, Dot)> {
        self.undone.iter().copied().collect()
    }

    pub(crate) fn used(&self) -> LedgerUse {
        self.used
    }

    /// Iterates over the records of `key`, staged ones included.
    pub(crate) fn of_key(
        &self,
        key: IdempotencyKeyHash,
    ) -> impl Iterator<Item = &Arc<LedgerRecord>> {
        let stamps = self.by_key.get(&key).map_or(&[][..], SmallVec::as_slice).iter().copied();
        let found =
            stamps.filter_map(move |stamp| self.by_position.get(&RecordPosition { stamp, key }));
        found.map(|recent| &recent.record)
    }

    /// Iterates over the records of `key` that have lost their place. They still prove a double.
    pub(crate) fn displaced(
        &self,
        key: IdempotencyKeyHash,
    ) -> impl Iterator<Item = &Arc<LedgerRecord>> {
        self.displaced.get(&key).into_iter().flatten()
    }

    /// Iterates over the records after `after`, oldest first.
    pub(crate) fn after(
        &self,
        after: Option<RecordPosition>,
    ) -> impl Iterator<Item = &RecentRecord> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.by_position.range((from, Bound::Unbounded)).map(|(_, recent)| recent)
    }
}

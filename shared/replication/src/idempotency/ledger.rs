//! The ledger holds a region's idempotency records.
//!
//! A record's lifetime starts when it arrives here, regardless of its stamp. A full ledger evicts records
//! that have expired by their stamps. Records created here since startup expire by elapsed time instead,
//! because the local clock may have been wrong. If eviction frees too little, new keys are refused: no record
//! is dropped early.
//!
//! Large values may fill half of the ledger. Beyond that a record is kept without its values, so a few large
//! responses cannot make a region refuse all keys.
//!
//! Two regions may execute one request without knowing of each other. The ledger then keeps both records.

use core::ops::RangeBounds;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};

use super::{IdempotencyKeyHash, IdempotentRequest, LedgerRecord};
use crate::Change;
use crate::state_transfer::RecordPosition;

/// The bounds of a ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerLimits {
    /// The lifetime of a record.
    pub ttl_ms: u64,
    /// The maximum total size of the records.
    pub bytes_max: usize,
}

impl Default for LedgerLimits {
    fn default() -> Self {
        Self { ttl_ms: 86_400_000, bytes_max: 256 << 20 }
    }
}

/// The result of looking a request up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LedgerLookup {
    /// The request is new and may be executed.
    New,
    /// The request was already executed, with this response.
    Done(Arc<LedgerRecord>),
    /// A different request used the same key.
    Reused,
    /// The request is new, but the ledger is full.
    Full {
        /// The time until the oldest record expires.
        retry_after_ms: u64,
    },
}

/// A bounded store of idempotency records.
#[derive(Clone, Debug)]
pub struct Ledger {
    limits: LedgerLimits,
    by_key: BTreeMap<EntryKey, LedgerEntry>,
    /// The records that came from peers or from storage.
    by_stamp: BTreeSet<(HybridTimestamp, IdempotencyKeyHash)>,
    /// The records created here since startup, by `elapsed_ms` at their creation.
    by_age: BTreeSet<(u64, EntryKey)>,
    by_change: BTreeMap<Dot, EntryKey>,
    bytes: usize,
    /// The part of `bytes` that large values take.
    large_bytes: usize,
    /// The latest confirmed time, in ms since 1970, or 0 before the first update.
    now_ms: u64,
    /// The time since startup, in ms, excluding clock steps.
    elapsed_ms: u64,
    /// The removed records that the caller has not collected yet.
    removed: Vec<RecordPosition>,
}

/// A record's idempotency key and stamp.
type EntryKey = (IdempotencyKeyHash, HybridTimestamp);

#[derive(Clone, Debug)]
struct LedgerEntry {
    stored: Arc<LedgerRecord>,
    /// The value of `elapsed_ms` at creation, if this region created the record since startup.
    created_ms: Option<u64>,
}

/// An advance beyond `ttl_ms` divided by this counts as a clock step. Time updates come at least twice as
/// often.
const CLOCK_STEP_DIVISOR: u64 = 8;

/// The overhead of a record: its entries in three trees, its keys and a vector.
const RECORD_BYTES: usize = 320;

/// The values of a response are always kept up to this size, which is below a record's overhead.
const SMALL_BYTES_MAX: usize = 256;

impl Ledger {
    /// Creates an empty ledger.
    pub fn new(limits: LedgerLimits) -> Self {
        Self {
            limits,
            by_key: BTreeMap::new(),
            by_stamp: BTreeSet::new(),
            by_age: BTreeSet::new(),
            by_change: BTreeMap::new(),
            bytes: 0,
            large_bytes: 0,
            now_ms: 0,
            elapsed_ms: 0,
            removed: Vec::new(),
        }
    }

    /// Looks `request` up, after evicting expired records if the ledger is full. The earliest record of a key
    /// answers, because the client got that response first.
    pub fn look_up(&mut self, request: &IdempotentRequest) -> LedgerLookup {
        self.evict_expired();
        match self.records(request.key).next() {
            Some(stored) if stored.record.request.hash == request.hash => {
                LedgerLookup::Done(Arc::clone(stored))
            }
            Some(_) => LedgerLookup::Reused,
            None if self.bytes + RECORD_BYTES > self.limits.bytes_max => {
                LedgerLookup::Full { retry_after_ms: self.retry_after_ms() }
            }
            None => LedgerLookup::New,
        }
    }

    /// Returns the records of `key`, earliest first. Each replica has one at most.
    pub(crate) fn records(
        &self,
        key: IdempotencyKeyHash,
    ) -> impl Iterator<Item = &Arc<LedgerRecord>> {
        let from_key = self.by_key.range((key, HybridTimestamp::default())..);
        from_key.take_while(move |((it, _), _)| *it == key).map(|(_, entry)| &entry.stored)
    }

    /// Adds the record, if any, of a change that was just decided here.
    pub fn record_local(&mut self, change: &Change) {
        self.add(change, Some(self.elapsed_ms));
    }

    /// Adds the record, if any, of a remote or replayed change. The size limit does not apply, because the
    /// request has already been executed.
    pub fn record_applied(&mut self, change: &Change) {
        self.add(change, None);
    }

    fn add(&mut self, change: &Change, created_ms: Option<u64>) {
        let Some(stored) = LedgerRecord::of(change) else { return };
        // An author that had seen an earlier record would have replayed it, unless it had expired there.
        self.remove_records(stored.record.request.key, |before| change.deps.contains(&before.dot));
        self.insert_entry(LedgerEntry { stored: Arc::new(stored), created_ms });
    }

    /// Leaves `record` out, and has it deleted from storage.
    pub(crate) fn discard(&mut self, record: &LedgerRecord) {
        self.removed.push(RecordPosition::of(record));
    }

    /// Removes the records of the changes within `dots` for which `is_removed` holds.
    pub(crate) fn remove_if(
        &mut self,
        dots: impl RangeBounds<Dot>,
        is_removed: impl Fn(&LedgerRecord) -> bool,
    ) {
        let keys = self.by_change.range(dots).map(|(_, key)| *key);
        let keys = keys.filter(|key| self.by_key.get(key).is_some_and(|it| is_removed(&it.stored)));
        for key in keys.collect::<Vec<_>>() {
            self.remove(key);
        }
    }

    fn remove_records(
        &mut self,
        key: IdempotencyKeyHash,
        is_removed: impl Fn(&LedgerRecord) -> bool,
    ) {
        let removed = self.records(key).filter(|it| is_removed(it)).map(|it| (key, it.stamp));
        for key in removed.collect::<Vec<_>>() {
            self.remove(key);
        }
    }

    /// Adds an existing record.
    pub fn insert(&mut self, stored: LedgerRecord) {
        self.insert_entry(LedgerEntry { stored: Arc::new(stored), created_ms: None });
    }

    fn insert_entry(&mut self, mut entry: LedgerEntry) {
        if entry.stored.record.response.value_bytes() > self.room_for_values() {
            Arc::make_mut(&mut entry.stored).record.response.omit_values();
        }
        let (stored, ttl_ms) = (&entry.stored, self.limits.ttl_ms);
        let key = (stored.record.request.key, stored.stamp);
        if self.records(key.0).any(|it| it.dot == stored.dot || supersedes(it, stored, ttl_ms)) {
            return self.discard(stored);
        }
        self.remove_records(key.0, |before| supersedes(stored, before, ttl_ms));
        self.bytes += bytes_of(stored);
        self.large_bytes += large_bytes_of(stored);
        match entry.created_ms {
            Some(created_ms) => self.by_age.insert((created_ms, key)),
            None => self.by_stamp.insert((stored.stamp, key.0)),
        };
        self.by_change.insert(stored.dot, key);
        self.by_key.insert(key, entry);
        self.evict_expired();
    }

    /// Removes the records of the changes in `expired`, which have been here for a full lifetime. `now_ms` is
    /// the confirmed time.
    pub fn expire(&mut self, now_ms: u64, expired: &VersionVector) {
        let step_ms = now_ms.saturating_sub(self.now_ms);
        if step_ms <= self.limits.ttl_ms / CLOCK_STEP_DIVISOR {
            self.elapsed_ms += step_ms;
        }
        self.now_ms = now_ms;
        for (replica, seq) in expired.iter() {
            self.remove_if(Dot::new(replica, 0)..=Dot::new(replica, seq), |_| true);
        }
    }

    /// Drains the positions of removed records, for deletion from storage. Records with equal key and stamp
    /// share a position, which is omitted while the winner uses it.
    pub fn take_removed(&mut self) -> Vec<RecordPosition> {
        let mut removed = core::mem::take(&mut self.removed);
        removed.retain(|position| !self.by_key.contains_key(&(position.key, position.stamp)));
        removed
    }

    /// Evicts expired records while the ledger is full. A region that was offline for days thus need not keep
    /// the whole backlog for another lifetime.
    fn evict_expired(&mut self) {
        while self.bytes + RECORD_BYTES > self.limits.bytes_max {
            let Some((age_ms, key)) = self.oldest() else { return };
            if age_ms <= self.limits.ttl_ms {
                return;
            }
            self.remove(key);
        }
    }

    /// Returns the age in ms and the key of the record that expires first.
    fn oldest(&self) -> Option<(u64, EntryKey)> {
        let remote = self.by_stamp.first();
        let remote =
            remote.map(|(stamp, key)| (self.now_ms.saturating_sub(stamp.millis()), (*key, *stamp)));
        let local =
            self.by_age.first().map(|(created_ms, key)| (self.elapsed_ms - created_ms, *key));
        remote.max(local)
    }

    /// Returns the size up to which the values of the next response are kept.
    pub(crate) fn room_for_values(&self) -> usize {
        let half = self.limits.bytes_max / 2;
        half.saturating_sub(self.large_bytes + 1).max(SMALL_BYTES_MAX)
    }

    /// Returns the approximate memory use.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    fn remove(&mut self, key: EntryKey) {
        if let Some(LedgerEntry { stored, created_ms }) = self.by_key.remove(&key) {
            match created_ms {
                Some(created_ms) => self.by_age.remove(&(created_ms, key)),
                None => self.by_stamp.remove(&(stored.stamp, key.0)),
            };
            self.by_change.remove(&stored.dot);
            self.bytes -= bytes_of(&stored);
            self.large_bytes -= large_bytes_of(&stored);
            self.removed.push(RecordPosition::of(&stored));
        }
    }

    fn retry_after_ms(&self) -> u64 {
        let age_ms = self.oldest().map_or(0, |(age_ms, _)| age_ms);
        self.limits.ttl_ms.saturating_sub(age_ms).saturating_add(1)
    }
}

/// Returns true if `record` takes the place of `other`, which has the same key.
///
/// A replica reuses a key only after its record has expired. Between replicas the stamps tell that. Storage
/// has room for only one record of a key and stamp.
fn supersedes(record: &LedgerRecord, other: &LedgerRecord, ttl_ms: u64) -> bool {
    if record.dot.replica == other.dot.replica {
        record.dot.seq > other.dot.seq
    } else if record.stamp == other.stamp {
        record.dot < other.dot
    } else {
        record.stamp.millis().saturating_sub(other.stamp.millis()) > ttl_ms
    }
}

fn bytes_of(stored: &LedgerRecord) -> usize {
    let response = &stored.record.response;
    RECORD_BYTES + response.fixed_bytes() + response.value_bytes()
}

fn large_bytes_of(stored: &LedgerRecord) -> usize {
    let bytes = stored.record.response.value_bytes();
    if bytes > SMALL_BYTES_MAX { bytes } else { 0 }
}

#[cfg(test)]
mod tests;

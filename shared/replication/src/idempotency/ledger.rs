//! The ledger is a region's store of idempotency records. Storage keeps it, and these rules read it.
//!
//! Two regions may execute one request without knowing of each other, so a key can have several records.
//!
//! A recorded value, such as a whole set, can be thousands of times larger than its write. So large values may fill
//! only half of [`LedgerLimits::bytes_max`]. Beyond that a record is kept without its values. Each region applies that
//! bound to its peers' records too, because several regions write at once.

use core::iter::Sum;
use core::ops::{Add, Sub};
use std::sync::Arc;

use super::{IdempotencyKeyHash, IdempotentRequest, LedgerRecord, RequestIdentity};
use crate::Catalog;
use crate::leader::WriteRefusal;

/// The memory of a record beside its response, in a layer.
const RECORD_BYTES: usize = 320;

/// The values of a response are always kept up to this size, which is below a record's overhead.
const SMALL_BYTES_MAX: usize = 256;

/// The bounds of a ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerLimits {
    /// The lifetime of a record.
    pub ttl_ms: u64,
    /// Twice the room for the large values of all records.
    pub bytes_max: usize,
}

impl Default for LedgerLimits {
    fn default() -> Self {
        Self { ttl_ms: 86_400_000, bytes_max: 256 << 20 }
    }
}

impl LedgerLimits {
    /// Returns the size up to which the values of the next response are kept.
    pub fn room_for_values(self, used: LedgerUse) -> usize {
        (self.bytes_max / 2).saturating_sub(used.large_bytes + 1).max(SMALL_BYTES_MAX)
    }

    /// Returns `record` as a ledger keeps it that already holds `used`.
    pub fn fitted(self, mut record: LedgerRecord, used: LedgerUse) -> LedgerRecord {
        if record.record.response.value_bytes() > self.room_for_values(used) {
            record.record.response.omit_values();
        }
        record
    }
}

/// The amount of some records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LedgerUse {
    /// Their number.
    pub records: usize,
    /// Their approximate size in memory.
    pub bytes: usize,
    /// The part of `bytes` that large values take.
    pub large_bytes: usize,
}

impl LedgerUse {
    /// Returns the amount of one record.
    pub fn of(stored: &LedgerRecord) -> Self {
        let response = &stored.record.response;
        let value_bytes = response.value_bytes();
        Self {
            records: 1,
            bytes: RECORD_BYTES + response.fixed_bytes() + value_bytes,
            large_bytes: if value_bytes > SMALL_BYTES_MAX { value_bytes } else { 0 },
        }
    }

    fn combine(self, other: Self, operation: fn(usize, usize) -> usize) -> Self {
        Self {
            records: operation(self.records, other.records),
            bytes: operation(self.bytes, other.bytes),
            large_bytes: operation(self.large_bytes, other.large_bytes),
        }
    }
}

impl Add for LedgerUse {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        self.combine(other, usize::saturating_add)
    }
}

impl Sub for LedgerUse {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        self.combine(other, usize::saturating_sub)
    }
}

impl Sum for LedgerUse {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        amounts.fold(Self::default(), Add::add)
    }
}

/// The ledger's answer about one request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LedgerLookup {
    /// The records under the [keys of the request](RequestIdentity::keys).
    pub records: Vec<Arc<LedgerRecord>>,
    /// The number of `records` that are on disk only. They come first.
    pub stored: usize,
    /// The bounds of the ledger.
    pub limits: LedgerLimits,
    /// The amount of all its records.
    pub used: LedgerUse,
}

impl LedgerLookup {
    /// Returns the record that answers `identity`, or `None` if the request is new and may be executed.
    ///
    /// The earliest record of a key answers, because the client got that response first. The current key wins
    /// over the legacy one.
    pub(crate) fn recognize(
        &self,
        identity: &RequestIdentity,
        catalog: &Catalog,
    ) -> Result<Option<Arc<LedgerRecord>>, WriteRefusal> {
        let mut is_reused = false;
        for key in identity.keys() {
            let Some(first) = self.in_force(key, catalog).min_by_key(|it| it.stamp) else {
                continue;
            };
            if first.record.request.hash == identity.request.hash {
                return Ok(Some(Arc::clone(first)));
            }
            is_reused = true;
        }
        if is_reused { Err(WriteRefusal::IdempotencyKeyReused) } else { Ok(None) }
    }

    /// Returns the records of all executions of `request`.
    pub(crate) fn attempts(
        &self,
        request: IdempotentRequest,
        catalog: &Catalog,
    ) -> impl Iterator<Item = &Arc<LedgerRecord>> {
        self.in_force(request.key, catalog).filter(move |it| it.record.request == request)
    }

    /// Returns the records of `key` that are neither void nor superseded.
    fn in_force(
        &self,
        key: IdempotencyKeyHash,
        catalog: &Catalog,
    ) -> impl Iterator<Item = &Arc<LedgerRecord>> {
        let of_key = self.records.iter().filter(move |it| it.record.request.key == key);
        let valid = of_key.filter(|it| !it.is_void(catalog));
        let rivals = valid.clone();
        valid.filter(move |record| !rivals.clone().any(|rival| self.supersedes(rival, record)))
    }

    /// Returns true if `record` takes the place of `other`, which has the same key.
    ///
    /// A replica reuses a key only after its record has expired. Between replicas the stamps tell that.
    fn supersedes(&self, record: &LedgerRecord, other: &LedgerRecord) -> bool {
        if record.dot.replica == other.dot.replica {
            record.dot.seq > other.dot.seq
        } else if record.stamp == other.stamp {
            record.dot < other.dot
        } else {
            record.stamp.millis().saturating_sub(other.stamp.millis()) > other.life_ms(self.limits)
        }
    }
}

#[cfg(test)]
mod tests;

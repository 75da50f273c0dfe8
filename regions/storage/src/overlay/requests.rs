//! These methods stage idempotency records, look them up, and let them age.
//!
//! A record's life is measured by the time for which the region runs. So a wrong wall clock cannot shorten it, and a
//! stop lengthens it.

use core::time::Duration;
use std::sync::Arc;

use tombolo_replication::idempotency::{
    LedgerLimits, LedgerLookup, LedgerRecord, LedgerUse, RequestIdentity,
};

use super::Overlay;
use crate::StorageError;
use crate::layer::Layer;
use crate::materializer::SealedLayer;
use crate::state::{StateSource, ledger};

/// The number of times within a record's lifetime that the ledger's clock is stored, if it is not too often.
const TICKS_PER_TTL: u32 = 16;
const TICK_MIN: Duration = Duration::from_millis(250);
const TICK_MAX: Duration = Duration::from_mins(10);

/// The ledger's limits and its clock.
#[derive(Debug)]
pub(super) struct LedgerClock {
    limits: LedgerLimits,
    /// The stored clock when the store was opened.
    opened_ms: u64,
    pub(super) now_ms: u64,
}

impl LedgerClock {
    pub(super) fn resume(snapshot: &dyn StateSource, limits: LedgerLimits) -> Self {
        let opened_ms = snapshot.ledger().summary().clock_ms;
        Self { limits, opened_ms, now_ms: opened_ms }
    }
}

impl Overlay {
    /// Returns what the ledger has about `request`, staged records included. It may block.
    pub fn look_up(&self, request: &RequestIdentity) -> Result<LedgerLookup, StorageError> {
        let mut records = Vec::new();
        for key in request.keys() {
            records.extend(ledger::records_of(&*self.snapshot, key)?);
        }
        let is_valid =
            |record: &Arc<_>| !self.all_layers().any(|it| it.requests().has_undone(record));
        records.retain(is_valid);
        let stored = records.len();
        for key in request.keys() {
            for layer in self.all_layers() {
                let recent: Vec<_> = layer.requests().of_key(key).cloned().collect();
                records.extend(recent.into_iter().filter(is_valid));
            }
        }
        let limits = self.ledger_clock.limits;
        Ok(LedgerLookup { records, stored, limits, used: self.ledger_use() })
    }

    /// Sets the time since the store was opened. Call it before a group closes.
    pub fn set_uptime(&mut self, uptime: Duration) {
        let uptime_ms = u64::try_from(uptime.as_millis()).unwrap_or(u64::MAX);
        self.ledger_clock.now_ms = self.ledger_clock.opened_ms.saturating_add(uptime_ms);
    }

    /// Returns the time between two calls of [`Self::age_requests`].
    pub fn request_tick(&self) -> Duration {
        let ttl = Duration::from_millis(self.ledger_clock.limits.ttl_ms);
        (ttl / TICKS_PER_TTL).clamp(TICK_MIN, TICK_MAX)
    }

    /// Seals the active layer if there are records and the stored clock is old. Records would not expire in a region
    /// with few writes otherwise. Returns the result of [`Self::next_layer`].
    pub fn age_requests(&mut self) -> Option<SealedLayer> {
        let stored_ms = self.snapshot.ledger().summary().clock_ms;
        let age = Duration::from_millis(self.ledger_clock.now_ms.saturating_sub(stored_ms));
        let is_due = self.ledger_use().records > 0 && age >= self.request_tick() / 2;
        if !is_due || !self.pending.is_empty() {
            return None;
        }
        if self.frame.records() > 0 {
            self.is_seal_requested = true;
            return None;
        }
        self.seal_between_groups();
        self.next_layer()
    }

    /// Adds a record to the active layer, unless its write is void.
    pub(super) fn add_request(&mut self, record: LedgerRecord) {
        if !record.is_void(&self.catalog) {
            let limits = self.ledger_clock.limits;
            self.active.add_request(self.commit, limits.fitted(record, self.ledger_use()), limits);
        }
    }

    fn ledger_use(&self) -> LedgerUse {
        let recent: LedgerUse = self.all_layers().map(|layer| layer.requests().used()).sum();
        self.snapshot.ledger().summary().used + recent
    }

    fn all_layers(&self) -> impl Iterator<Item = &Arc<Layer>> {
        self.pending.iter().map(|sealed| &sealed.layer).chain([&self.active])
    }
}

//! The applier leaves a sign of each write that may be part of an anomaly.
//!
//! It runs in the leader, so it reads neither the ledger nor the disk. A write that has seen all earlier writes of its
//! item needs no sign, unless it continues a batch.

use core::ops::Range;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::{Addition, Delta, ItemState, Tally};
use tombolo_resolvers::Resolver;

use super::EarlyExpiry;
use crate::idempotency::IdempotentRequest;
use crate::{Change, ItemKey};

/// The applier's sign of one write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnomalySign {
    /// The write is a double if the ledger has another attempt of its request.
    Suspect(Suspect),
    /// The write has deleted content too early.
    EarlyExpiry(ItemKey, EarlyExpiry),
}

/// A keyed increment or edit that is concurrent with another write of its item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspect {
    /// Its whole request.
    pub request: IdempotentRequest,
    /// True if the request is a batch, which each region may have divided in its own way.
    pub is_batch: bool,
    /// The entries of the request that its change answers.
    pub(super) entries: Range<usize>,
    pub(super) item: ItemKey,
    pub(super) dot: Dot,
    pub(super) stamp: HybridTimestamp,
    pub(super) deps: Arc<VersionVector>,
    /// The author's tally before the write. It is unknown if a peer's state has brought the write ahead of the log.
    pub(super) tally_before: Option<Tally>,
}

impl AnomalySign {
    /// True if the write of `delta` to `state` may need a sign. The applier then keeps `state` during the join.
    pub(crate) fn is_possible(change: &Change, delta: &Delta, state: &ItemState) -> bool {
        let record = change.idempotency.as_ref();
        // The author may have received another attempt between two sub-batches of its own.
        let is_continuation = record.is_some_and(|record| record.entries().start > 0);
        is_continuation
            || (record.is_some() || EarlyExpiry::is_possible(change, delta))
                && !change.has_seen_all(state.context())
    }

    /// Returns the sign of a write for which one [is possible](Self::is_possible).
    pub(crate) fn of(
        change: &Change,
        item: &ItemKey,
        delta: &Delta,
        resolver: &dyn Resolver,
        before: &ItemState,
        after: &ItemState,
    ) -> Option<Self> {
        if let Some(expiry) = EarlyExpiry::of(change, delta, resolver, before, after) {
            return Some(Self::EarlyExpiry(item.clone(), expiry));
        }
        let record = change.idempotency.as_ref()?;
        if delta.addition(None) == Addition::Nothing {
            return None;
        }
        let is_new = !before.context().contains(&change.dot);
        Some(Self::Suspect(Suspect {
            request: record.whole_request(),
            is_batch: record.place.is_some(),
            entries: record.entries(),
            item: item.clone(),
            dot: change.dot,
            stamp: change.stamp.time(),
            deps: Arc::clone(&change.deps),
            tally_before: is_new.then(|| before.tally_of(&change.dot.replica)),
        }))
    }
}

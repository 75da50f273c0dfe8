//! An anomaly is a wrong result that no region could prevent. The region that finds it reports it.

use std::collections::BTreeMap;

use crate::ItemKey;
use crate::idempotency::IdempotencyKeyHash;

/// A wrong result in one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// The item.
    pub item: ItemKey,
    /// The fault.
    pub kind: AnomalyKind,
}

/// The fault behind an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnomalyKind {
    /// Several regions executed one request.
    Double(Double),
}

/// The attempts of one request that have all changed an item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Double {
    /// The request's key, as the ledger knows it.
    pub key: IdempotencyKeyHash,
    amounts: BTreeMap<String, i128>,
}

impl Anomaly {
    /// Returns the double, if it is one.
    pub fn double(&self) -> Option<&Double> {
        let AnomalyKind::Double(double) = &self.kind;
        Some(double)
    }
}

impl Double {
    /// Returns by how much each counter is too high, over all attempts but one. A counter field has its JSON pointer,
    /// and an item that is a counter has the empty one.
    pub fn amounts(&self) -> BTreeMap<String, i128> {
        self.amounts.clone()
    }
}

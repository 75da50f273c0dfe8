//! A double holds the attempts of one request that have all changed one item.
//!
//! The earliest attempt counts, and the others are the *surplus*. So all regions name the same surplus, in whichever
//! order the attempts arrive. Each surplus attempt has its own correction, so a late third one changes no earlier correction.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::Addition;

use crate::idempotency::{IdempotencyKeyHash, LedgerRecord};
use crate::tentative::Fate;
use crate::{Catalog, TableDefinition};

/// The attempts of one request that have all changed an item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Double {
    /// The request's key, as the ledger knows it. Each entry of a batch has its own.
    pub key: IdempotencyKeyHash,
    /// The attempts, earliest first. Each has added something.
    attempts: Vec<AppliedAttempt>,
}

/// One region's execution of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedAttempt {
    /// Its change.
    pub dot: Dot,
    /// The time of that change.
    pub stamp: HybridTimestamp,
    /// The epoch of that change, if it was tentative.
    pub tentative_epoch: Option<u32>,
    /// Its addition to the item.
    pub addition: Addition,
}

impl AppliedAttempt {
    pub(super) fn new(record: &LedgerRecord, addition: Addition) -> Self {
        let tentative_epoch = record.tentative.map(|(_, epoch)| epoch);
        Self { dot: record.dot, stamp: record.stamp, tentative_epoch, addition }
    }

    /// Returns its amounts, if it has changed counters and they are known.
    pub fn amounts(&self) -> Option<&BTreeMap<String, i128>> {
        if let Addition::Amounts(amounts) = &self.addition { Some(amounts) } else { None }
    }

    /// Returns its Yjs update, if it has edited a text.
    pub fn update(&self) -> Option<&[u8]> {
        if let Addition::Update(update) = &self.addition { Some(update) } else { None }
    }
}

impl Double {
    /// Creates the double of those `attempts` that have added something.
    pub fn new(
        key: IdempotencyKeyHash,
        attempts: impl IntoIterator<Item = AppliedAttempt>,
    ) -> Self {
        let mut double = Self { key, attempts: Vec::new() };
        double.extend(attempts);
        double
    }

    /// Returns the attempts, earliest first.
    pub fn attempts(&self) -> &[AppliedAttempt] {
        &self.attempts
    }

    /// Returns the attempts that should not have counted.
    pub fn surplus(&self) -> impl Iterator<Item = &AppliedAttempt> {
        // Yjs applies equal updates once. Two regions that delete the same characters write equal ones.
        let first = self.attempts.first().and_then(AppliedAttempt::update);
        self.attempts.iter().skip(1).filter(move |it| first.is_none() || it.update() != first)
    }

    /// Returns the amounts of each surplus attempt, or nothing if no attempt's amounts are known.
    ///
    /// A region knows the amount of a counter's increment only if the increment came from a peer. The attempts of one
    /// request add the same amount.
    pub fn surplus_amounts(&self) -> impl Iterator<Item = &BTreeMap<String, i128>> {
        let known = self.attempts.iter().find_map(AppliedAttempt::amounts);
        self.surplus().filter_map(move |attempt| attempt.amounts().or(known))
    }

    /// Returns by how much each counter is too high, over all attempts but one. A counter field has its JSON pointer,
    /// and an item that is a counter has the empty one.
    pub fn amounts(&self) -> BTreeMap<String, i128> {
        let mut sums = BTreeMap::<String, i128>::new();
        for (pointer, amount) in self.surplus_amounts().flatten() {
            let sum = sums.entry(pointer.clone()).or_default();
            *sum = sum.saturating_add(*amount);
        }
        sums
    }

    pub(super) fn has_surplus(&self) -> bool {
        self.surplus().next().is_some()
    }

    /// True if both have an attempt in common. After its life, a key can name another request.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        let is_shared =
            |attempt: &AppliedAttempt| other.attempts.iter().any(|it| it.dot == attempt.dot);
        self.key == other.key && self.attempts.iter().any(is_shared)
    }

    pub(super) fn extend(&mut self, attempts: impl IntoIterator<Item = AppliedAttempt>) {
        for attempt in attempts {
            match self.attempts.iter_mut().find(|known| known.dot == attempt.dot) {
                Some(known) if known.addition == Addition::Unknown => *known = attempt,
                Some(_) => {}
                None => self.attempts.push(attempt),
            }
        }
        self.attempts.retain(|attempt| attempt.addition != Addition::Nothing);
        self.attempts.sort_by_key(|attempt| (attempt.stamp, attempt.dot));
    }

    /// Drops the attempts that a failover of `table` has voided.
    pub(super) fn drop_void(&mut self, catalog: &Catalog, table: &TableDefinition) {
        self.attempts.retain(|AppliedAttempt { dot, tentative_epoch, .. }| {
            tentative_epoch.is_none_or(|epoch| catalog.fate(table, epoch, *dot) != Fate::Void)
        });
    }

    pub(super) fn addition_bytes(&self) -> usize {
        self.attempts.iter().map(|attempt| attempt.addition.bytes()).sum()
    }

    pub(super) fn forget_additions(&mut self) {
        for attempt in &mut self.attempts {
            attempt.addition = Addition::Unknown;
        }
    }
}

//! A suspect becomes a candidate if the ledger has a concurrent record of its request.
//!
//! A record does not hold what its attempt has added. So the candidate reads the attempts' changes, as far as the
//! journal still has them.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_datatypes::{Addition, Delta, Tally};

use super::{AppliedAttempt, Double, Suspect};
use crate::idempotency::{BatchPlace, LedgerLimits, LedgerRecord, RecordedResponse};
use crate::{Catalog, Change, ItemKey};

/// A write whose request another region has executed too.
#[derive(Debug)]
pub struct Candidate {
    suspect: Suspect,
    /// The suspect's attempt, and the place of its item among the request's entries. Its change tells both.
    own: Option<(AppliedAttempt, usize)>,
    /// The other attempts.
    rivals: Vec<(Arc<LedgerRecord>, Addition)>,
}

impl Candidate {
    /// Returns the candidate, if `records` have another attempt of the suspect's request.
    pub fn new(
        suspect: &Suspect,
        records: &[Arc<LedgerRecord>],
        limits: LedgerLimits,
        catalog: &Catalog,
    ) -> Option<Self> {
        let is_rival = |record: &&Arc<LedgerRecord>| {
            // A client may use a key again after its life.
            let apart_ms = record.stamp.millis().abs_diff(suspect.stamp.millis());
            let entries = record.record.entries();
            let is_concurrent =
                record.dot.replica != suspect.dot.replica && !suspect.deps.contains(&record.dot);
            record.record.whole_request() == suspect.request
                && entries.start < suspect.entries.end
                && suspect.entries.start < entries.end
                && (is_concurrent || entries.start != suspect.entries.start)
                && apart_ms <= record.life_ms(limits)
                && !record.is_void(catalog)
        };
        let rivals = records.iter().filter(is_rival);
        let rivals: Vec<_> = rivals.map(|record| (Arc::clone(record), Addition::Unknown)).collect();
        (!rivals.is_empty()).then(|| Self { suspect: suspect.clone(), own: None, rivals })
    }

    /// Returns the changes that it must [read](Self::read).
    pub fn dots(&self) -> impl Iterator<Item = Dot> {
        self.rivals.iter().map(|(record, _)| record.dot).chain([self.suspect.dot])
    }

    /// Takes the addition of an attempt from its change.
    pub fn read(&mut self, change: &Change) {
        let Some((index, delta)) = self.delta_in(change) else { return };
        if change.dot != self.suspect.dot {
            for (_, addition) in self.rivals.iter_mut().filter(|(it, _)| it.dot == change.dot) {
                *addition = delta.addition(None);
            }
        } else if let Some(record) = LedgerRecord::of(change) {
            let first = self.suspect.entries.start;
            let entries = record.responses().iter().enumerate();
            let mut written = entries.filter(|(_, response)| is_written(&record, response));
            let attempt = AppliedAttempt::new(&record, delta.addition(self.suspect.tally_before));
            self.own = written.nth(index).map(|(place, _)| (attempt, first + place));
        }
    }

    /// Returns the suspect's change if its amount is unknown. [`Self::read_stream`] may find it.
    pub fn lacks_amount(&self) -> Option<Dot> {
        let (attempt, _) = self.own.as_ref()?;
        (attempt.addition == Addition::Unknown).then_some(attempt.dot)
    }

    /// Finds the author's earlier tally in consecutive `changes` of its stream, which end with the suspect's.
    pub fn read_stream(&mut self, changes: &[Change]) {
        let Some((last, earlier)) = changes.split_last() else { return };
        if last.dot != self.suspect.dot {
            return;
        }
        let tally = |change: &Change| self.delta_in(change)?.1.tally(change.dot);
        let is_whole = changes[0].dot.seq == 1;
        let found = earlier.iter().rev().find_map(tally);
        self.suspect.tally_before = found.or_else(|| is_whole.then(Tally::default));
        self.read(last);
    }

    /// Returns the item with the attempts that have changed it, unless those are no double.
    pub fn conclude(self) -> Option<(ItemKey, Double)> {
        let (own, place) = self.own?;
        // A batch may have refused this entry in one region only.
        let rivals = self.rivals.into_iter().filter(|(record, _)| {
            let at = place.checked_sub(record.record.entries().start);
            at.and_then(|at| record.responses().get(at))
                .is_some_and(|response| is_written(record, response))
        });
        let attempts = rivals.map(|(record, addition)| AppliedAttempt::new(&record, addition));
        let mut key = self.suspect.request.key;
        if self.suspect.is_batch {
            key = BatchPlace { batch: key, start: place }.key();
        }
        let double = Double::new(key, attempts.chain([own]));
        double.has_surplus().then_some((self.suspect.item, double))
    }

    fn delta_in<'a>(&self, change: &'a Change) -> Option<(usize, &'a Delta)> {
        let ItemKey { table, key } = &self.suspect.item;
        let mut deltas = change.deltas().iter().enumerate();
        let (index, found) = deltas.find(|(_, it)| it.table == *table && it.key == *key)?;
        Some((index, &found.delta))
    }
}

/// True if the change of `record` has written the entry with this `response`.
fn is_written(record: &LedgerRecord, response: &RecordedResponse) -> bool {
    response.context.contains(&record.dot)
}

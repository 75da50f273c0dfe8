//! A history records the requests and answers of clients. Its checks use no other knowledge.
//!
//! ```text
//! simulated world ─┐                                  ┌─ sessions              I7, I12
//!                  ├─▶ ClientHistory ─▶ ItemHistory ─▶├─ values                I1, I3, I4, I10
//! real processes ──┘         │                        ├─ conditions, requests  I3
//!                       JSON lines                    └─ convergence           I1, I2
//! ```
//!
//! Each answer carries the item's version, which identifies the writes that touched it. So the checker knows
//! the acknowledged writes behind each answer, and the writes that each author had seen. One rule per kind of
//! item then determines the allowed values. Only unanswered writes leave uncertainty.
//!
//! Deliberately absent: time. No rule trusts a clock, so none says which of two concurrent writes wins. It
//! must only be one of them, and the same everywhere.

mod conditions;
mod convergence;
mod counters;
mod item;
mod lines;
mod operation;
mod promise;
mod registers;
mod requests;
mod sessions;
mod sides;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tombolo_causality::{CollectFew as _, Dot, RegionId};
use tombolo_resolvers::ResolverKind;

pub use self::lines::LineError;
pub use self::operation::{
    Answer, Moment, Operation, RecordedCondition, RecordedOutcome, RecordedRequest,
};
pub use self::promise::{HistoryViolation, Promise};

use self::item::items;

/// An event that the checks need.
#[expect(clippy::large_enum_variant, reason = "nearly all of them are operations")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryEvent {
    /// Declares a table. Operations on undeclared tables are ignored.
    Table {
        /// Its name.
        name: String,
        /// Its resolver.
        #[serde(with = "lines::by_name")]
        resolver: ResolverKind,
    },
    /// A client operation. Each client's operations appear in order.
    Operation(Operation),
    /// A region resumed on a directory that may have lost data. Its answers may regress from here on, but
    /// session guarantees still apply.
    Forgot {
        /// The region.
        region: RegionId,
        /// The position in the global order of moments.
        at: u64,
    },
    /// Writes have stopped and all regions have converged.
    Level {
        /// The position in the global order of moments.
        at: u64,
    },
}

/// The recorded events of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientHistory {
    /// The events. Only the order of each client's own operations matters.
    pub events: Vec<HistoryEvent>,
}

impl ClientHistory {
    /// Returns all operations.
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.events.iter().filter_map(|event| match event {
            HistoryEvent::Operation(operation) => Some(operation),
            _ => None,
        })
    }

    /// Marks the outcome of matching writes as unknown, because a lying disk or a restored image erased them.
    pub fn mark_lost(&mut self, is_lost: impl Fn(&Operation, Dot) -> bool) {
        for event in &mut self.events {
            if let HistoryEvent::Operation(operation) = event
                && let RecordedOutcome::Done(answer) = &operation.outcome
                && answer.dot.is_some_and(|dot| is_lost(operation, dot))
            {
                operation.outcome = RecordedOutcome::Unknown;
            }
        }
    }

    /// Drops a table's operations.
    pub fn without_table(&mut self, name: &str) {
        self.events.retain(|event| match event {
            HistoryEvent::Operation(operation) => operation.table != name,
            _ => true,
        });
    }

    /// Drops the reads served by removed regions. Marks their writes as unknown, since those may be stranded.
    pub fn without_regions(&mut self, is_member: impl Fn(RegionId) -> bool) {
        self.events.retain_mut(|event| {
            let HistoryEvent::Operation(operation) = event else { return true };
            let is_kept = is_member(operation.served_by);
            if !is_kept {
                operation.outcome = RecordedOutcome::Unknown;
            }
            is_kept || !matches!(operation.asked, RecordedRequest::Read | RecordedRequest::ReadLost)
        });
    }

    /// Drops every item that may have been deleted. After tombstone collection, its version no longer covers
    /// all its writes.
    pub fn without_deleted(&mut self) {
        let is_deletion = |operation: &&Operation| {
            let is_refused = matches!(operation.outcome, RecordedOutcome::Refused(_));
            operation.asked == RecordedRequest::Delete && !is_refused
        };
        let item = |operation: &Operation| (operation.table.clone(), operation.key.clone());
        let deleted: BTreeSet<_> = self.operations().filter(is_deletion).map(item).collect_few();
        self.events.retain(|event| match event {
            HistoryEvent::Operation(operation) => !deleted.contains(&item(operation)),
            _ => true,
        });
    }

    /// Returns every violation that this history proves.
    pub fn violations(&self) -> Vec<HistoryViolation> {
        let items = items(self);
        let mut violations = sessions::violations(self, &items);
        for item in &items {
            values::check(item, &mut violations);
            conditions::check(item, &mut violations);
            requests::check(item, &mut violations);
            convergence::check(self, item, &mut violations);
        }
        violations
    }

    /// Returns the moment of convergence, if it was recorded.
    fn converged_at(&self) -> Option<u64> {
        self.events.iter().find_map(|event| match event {
            HistoryEvent::Level { at } => Some(*at),
            _ => None,
        })
    }
}

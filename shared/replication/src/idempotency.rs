//! Idempotency records store responses, so that a repeated request is answered without being executed again.
//!
//! A record is part of its request's change. It is journaled, shipped and replayed with that change.

mod identity;
mod ledger;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::{JsonText, RegisterState};
use tombolo_resolvers::{Siblings, VisibleItem, VisibleValue, WriteId};

pub use self::identity::RequestIdentity;
pub use self::ledger::{Ledger, LedgerLimits, LedgerLookup};
use crate::tentative::Fate;
use crate::{Body, Catalog, Change, ConflictRecord, ItemKey, TableDefinition, TableId};

/// A hash of a request's method, canonical path and idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdempotencyKeyHash(pub [u8; 16]);

/// A hash of a request's body and conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RequestHash(pub [u8; 16]);

/// A request with an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdempotentRequest {
    /// The hashed key.
    pub key: IdempotencyKeyHash,
    /// The hash of its content.
    pub hash: RequestHash,
}

/// An idempotent request and its response, stored in the request's change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdempotencyRecord {
    /// The request.
    pub request: IdempotentRequest,
    /// The response.
    pub response: RecordedResponse,
}

/// The data needed to repeat a response.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RecordedResponse {
    /// True if the item had a visible value before, or the table existed.
    pub existed: bool,
    /// The item's version after the request. It is empty for a request on a table.
    pub context: VersionVector,
    /// The rest of the response.
    pub body: RecordedBody,
}

/// The state that a response reported after its request was executed.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum RecordedBody {
    /// No content: the request succeeded, or the table is gone.
    #[default]
    Empty,
    /// The item's visible value.
    Value(JsonText),
    /// The nearest valid value of a counter that merging has pushed out of range.
    Clamped(i64),
    /// The item had open conflicts.
    Contested {
        /// The number of open conflicts, at least 1.
        conflicts: u64,
        /// The visible value, if the response included it.
        visible: Option<JsonText>,
    },
    /// The sibling values.
    Siblings(Box<RegisterState>),
    /// The conflict that was settled.
    Settled(Box<RecordedConflict>),
    /// The table.
    Table(Arc<TableDefinition>),
}

impl RecordedBody {
    /// Returns true if the response includes the item's value.
    pub fn has_value(&self) -> bool {
        match self {
            Self::Value(_) | Self::Clamped(_) | Self::Siblings(_) => true,
            Self::Contested { visible, .. } => visible.is_some(),
            Self::Empty | Self::Settled(_) | Self::Table(_) => false,
        }
    }
}

/// A conflict record as returned to the client that settled it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedConflict {
    /// The item.
    pub item: ItemKey,
    /// The record.
    pub record: ConflictRecord,
}

/// An idempotency record with the dot and stamp of its change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerRecord {
    /// The record.
    pub record: IdempotencyRecord,
    /// The change that executed the request.
    pub dot: Dot,
    /// The stamp of that change.
    pub stamp: HybridTimestamp,
    /// The table and the epoch of that change, if it was tentative.
    pub tentative: Option<(TableId, u32)>,
}

impl LedgerRecord {
    /// Returns the record of `change`, if its request had an idempotency key.
    pub fn of(change: &Change) -> Option<Self> {
        let record = change.idempotency.clone()?;
        let tentative = match (&change.body, change.tentative) {
            (Body::Items(items), Some(_)) => {
                items.first().map(|item| (item.table, change.stamp.epoch().reign))
            }
            _ => None,
        };
        Some(Self { record, dot: change.dot, stamp: change.stamp.time(), tentative })
    }

    /// Returns the fate of the request's write.
    pub(crate) fn fate(&self, catalog: &Catalog) -> Fate {
        let Some((table, epoch)) = self.tentative else { return Fate::Committed };
        catalog.by_id(&table).map_or(Fate::Committed, |table| catalog.fate(table, epoch, self.dot))
    }

    /// Returns the item's value as the response reported it.
    pub fn visible(&self) -> VisibleItem<'_> {
        let written = WriteId { dot: self.dot, stamp: self.stamp };
        match &self.record.response.body {
            RecordedBody::Value(text) | RecordedBody::Contested { visible: Some(text), .. } => {
                VisibleItem::Value(VisibleValue::Json(text), written)
            }
            RecordedBody::Clamped(nearest) => {
                VisibleItem::Value(VisibleValue::Clamped(*nearest), written)
            }
            RecordedBody::Siblings(register) => VisibleItem::Siblings(Siblings::new(register)),
            _ => VisibleItem::Absent,
        }
    }
}

//! Idempotency records store responses, so that a repeated request is answered without being executed again.
//!
//! A record is part of its request's change. It is journaled, shipped and replayed with that change.

pub mod deciders;
mod identity;
mod ledger;
mod sending;
mod sub_batch;

use core::iter::zip;
use core::num::NonZeroU32;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::{JsonText, RegisterState};
use tombolo_resolvers::{Siblings, VisibleItem, VisibleValue, WriteId};

pub use self::identity::RequestIdentity;
pub use self::ledger::{LedgerLimits, LedgerLookup, LedgerUse};
pub use self::sending::{LatestSendings, RecordedReplies, Sending};
pub use self::sub_batch::BatchPlace;
use crate::request::{Failure, Item, ItemValue, Returns, WrittenItem};
use crate::tentative::Fate;
use crate::{Body, Catalog, Change, ConflictRecord, ItemKey, TableDefinition, TableId};

/// The size of one entry of a version.
const VERSION_ENTRY_BYTES: usize = 48;

/// The size of a table definition, including its name.
const TABLE_BYTES: usize = 256;

/// The overhead of a settled conflict.
const CONFLICT_BYTES: usize = 320;

/// The overhead of one sibling.
const SIBLING_BYTES: usize = 128;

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
    /// The shorter life that the client has asked for. Only a response with [`RecordedBody::Items`] has one.
    pub life_s: Option<NonZeroU32>,
    /// The place of a sub-batch in a batch of several entries. Only a response with [`RecordedBody::Items`] has one.
    pub place: Option<BatchPlace>,
}

/// The data needed to repeat a response.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RecordedResponse {
    /// True if the item had a visible value before, or the table existed.
    pub existed: bool,
    /// The item's version after the request. It is empty for a request on a table.
    pub context: VersionVector,
    /// The item's deadline after the request. Only a response in [`RecordedBody::Items`] has one.
    pub expires_at_ms: Option<u64>,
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
    /// The item had a value, which is not kept.
    Omitted {
        /// The number of open conflicts.
        conflicts: u64,
    },
    /// The conflict that was settled, with `null` in place of each value.
    SettledOmitted(Box<RecordedConflict>),
    /// The response for each of several items. None of them is a list again.
    Items(Vec<RecordedResponse>),
    /// The refusal of one entry of a batch. Only its code and its detail are kept.
    Refused(Box<Failure>),
    /// The replies to forwarded commands.
    Replies(RecordedReplies),
}

impl RecordedBody {
    /// Returns the refusal of a batch's entry.
    pub fn refusal(&self) -> Option<&Failure> {
        if let Self::Refused(failure) = self { Some(failure) } else { None }
    }

    /// Returns the replies to forwarded commands.
    pub fn replies(&self) -> Option<&RecordedReplies> {
        if let Self::Replies(replies) = self { Some(replies) } else { None }
    }

    /// Returns the conflict that the request settled.
    pub fn settled(&self) -> Option<&RecordedConflict> {
        match self {
            Self::Settled(conflict) | Self::SettledOmitted(conflict) => Some(conflict),
            _ => None,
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
        let tentative = match (&change.body, &change.tentative) {
            (Body::Items(items), Some(_)) => {
                items.first().map(|item| (item.table, change.stamp.epoch().reign))
            }
            _ => None,
        };
        Some(Self { record, dot: change.dot, stamp: change.stamp.time(), tentative })
    }

    /// Returns true if `write` is the request's, or a rewrite of its claim, which keeps only the time.
    pub fn has_made(&self, write: WriteId) -> bool {
        write.dot == self.dot || write.stamp.time() == self.stamp
    }

    /// Returns true if a failover has voided the request's write, which frees its key.
    pub fn is_void(&self, catalog: &Catalog) -> bool {
        let Some((table, epoch)) = self.tentative else { return false };
        catalog.by_id(&table).is_some_and(|it| catalog.fate(it, epoch, self.dot) == Fate::Void)
    }

    /// Returns the time for which a ledger with `limits` keeps the record at least.
    pub fn life_ms(&self, limits: LedgerLimits) -> u64 {
        if self.record.response.body.replies().is_some() {
            return RecordedReplies::LIFE_MS;
        }
        let asked_ms = self.record.life_s.map(|life_s| u64::from(life_s.get()) * 1_000);
        asked_ms.map_or(limits.ttl_ms, |asked_ms| asked_ms.min(limits.ttl_ms))
    }

    /// Repeats the response for each of `items`. Where [`WrittenItem::has_current_values`] is set, the caller
    /// must [add them](WrittenItem::add_current_values).
    pub fn repeat(
        &self,
        items: impl IntoIterator<Item = ItemKey>,
        returns: Returns,
    ) -> Vec<WrittenItem> {
        let written = WriteId { dot: self.dot, stamp: self.stamp };
        let repeat = |(id, response): (_, &RecordedResponse)| response.repeat(id, written, returns);
        zip(items, self.responses()).map(repeat).collect()
    }

    /// Returns the response for each item of the request.
    pub fn responses(&self) -> &[RecordedResponse] {
        self.record.responses()
    }
}

impl RecordedResponse {
    fn repeat(&self, id: ItemKey, written: WriteId, returns: Returns) -> WrittenItem {
        let json = |text| VisibleItem::Value(VisibleValue::Json(text), written);
        let (conflicts, visible) = match &self.body {
            RecordedBody::Value(text) => (0, json(text)),
            RecordedBody::Contested { conflicts, visible: Some(text) } => (*conflicts, json(text)),
            RecordedBody::Contested { conflicts, .. } | RecordedBody::Omitted { conflicts } => {
                (*conflicts, VisibleItem::Absent)
            }
            RecordedBody::Clamped(nearest) => {
                (0, VisibleItem::Value(VisibleValue::Clamped(*nearest), written))
            }
            RecordedBody::Siblings(register) => (0, VisibleItem::Siblings(Siblings::new(register))),
            _ => (0, VisibleItem::Absent),
        };
        let conflicts = usize::try_from(conflicts).unwrap_or(usize::MAX);
        let value = ItemValue::new(visible, returns);
        WrittenItem {
            item: Item {
                bounds: None,
                id,
                version: self.context.clone(),
                conflicts,
                value,
                expires_at_ms: self.expires_at_ms,
            },
            existed: self.existed,
            settled: self.body.settled().map(|conflict| Box::new(conflict.record.clone())),
            has_current_values: matches!(
                self.body,
                RecordedBody::Omitted { .. } | RecordedBody::SettledOmitted(_)
            ),
        }
    }
}

/// A recorded response has a fixed part, which the ledger always keeps, and values, which it may omit.
impl RecordedResponse {
    /// Returns the approximate memory use without values.
    fn fixed_bytes(&self) -> usize {
        let body_bytes = match &self.body {
            RecordedBody::Table(_) => TABLE_BYTES,
            RecordedBody::Refused(failure) => size_of_val(&**failure) + failure.detail.len(),
            // Their short life bounds them, so they take no room from the values of clients' own keys.
            RecordedBody::Replies(replies) => replies.bytes(),
            RecordedBody::Items(items) => {
                items.iter().map(|item| size_of::<Self>() + item.fixed_bytes()).sum()
            }
            body => body.settled().map_or(0, |RecordedConflict { item, record }| {
                CONFLICT_BYTES + item.key.as_str().len() + 2 * record.path.len()
            }),
        };
        VERSION_ENTRY_BYTES * self.context.len() + body_bytes
    }

    /// Returns the approximate memory that [`Self::omit_values`] frees.
    pub(crate) fn value_bytes(&self) -> usize {
        let bytes = |value: &JsonText| value.as_str().len();
        match &self.body {
            RecordedBody::Value(value) | RecordedBody::Contested { visible: Some(value), .. } => {
                bytes(value)
            }
            RecordedBody::Siblings(register) => {
                let values = register.live.iter().filter_map(|write| write.value.value.as_ref());
                values.map(|value| SIBLING_BYTES + bytes(value)).sum()
            }
            RecordedBody::Settled(conflict) => {
                let writes = [&conflict.record.lost, &conflict.record.kept];
                writes.into_iter().filter_map(|write| write.value.as_ref()).map(bytes).sum()
            }
            RecordedBody::Items(items) => items.iter().map(Self::value_bytes).sum(),
            RecordedBody::Empty
            | RecordedBody::Clamped(_)
            | RecordedBody::Contested { visible: None, .. }
            | RecordedBody::Table(_)
            | RecordedBody::Refused(_)
            | RecordedBody::Replies(_)
            | RecordedBody::Omitted { .. }
            | RecordedBody::SettledOmitted(_) => 0,
        }
    }

    /// Drops the values, and records that there were some.
    pub(crate) fn omit_values(&mut self) {
        self.body = match core::mem::take(&mut self.body) {
            RecordedBody::Value(_) | RecordedBody::Siblings(_) => {
                RecordedBody::Omitted { conflicts: 0 }
            }
            RecordedBody::Contested { conflicts, visible: Some(_) } => {
                RecordedBody::Omitted { conflicts }
            }
            RecordedBody::Settled(mut conflict) => {
                for write in [&mut conflict.record.lost, &mut conflict.record.kept] {
                    write.value = write.value.as_ref().map(|_| JsonText::from_checked("null"));
                }
                RecordedBody::SettledOmitted(conflict)
            }
            RecordedBody::Items(mut items) => {
                items.iter_mut().for_each(Self::omit_values);
                RecordedBody::Items(items)
            }
            without_values => without_values,
        };
    }
}

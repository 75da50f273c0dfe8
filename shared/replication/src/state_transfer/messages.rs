//! The recipient and the donor of a state transfer exchange these messages.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::ItemState;

use crate::idempotency::{IdempotencyKeyHash, LedgerRecord};
use crate::reconciler::{Span, UnexpectedResponse};
use crate::{Catalog, Exceptions, Key, StreamPosition, Streams, TableId};

/// A request for one part of the donor's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pull {
    /// The request id, ascending on a connection.
    pub request: u64,
    /// The requested part.
    pub part: PartSelector,
}

/// A request for a stream of parts. The donor answers as if each part had been pulled in turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullAll {
    /// The request id of the first part. Each further part has the next one.
    pub request: u64,
    /// The selectors, in order. Each is answered by one or more parts.
    pub parts: Vec<PartSelector>,
}

/// A selector for one part of a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartSelector {
    /// The stream positions and the catalog.
    StateHead,
    /// The items of a span, with their tombstones and metadata.
    Items(Span),
    /// Idempotency records, in position order.
    Requests {
        /// The exclusive lower bound, or `None` to start at the first record.
        after: Option<RecordPosition>,
    },
}

impl PartSelector {
    pub(super) const MISMATCH: UnexpectedResponse = UnexpectedResponse { what: "a snapshot part" };

    /// Returns true if this selector begins where `other` does, or later.
    pub fn has_reached(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Items(own), Self::Items(other)) => own.after >= other.after,
            (Self::Requests { after: own }, Self::Requests { after: other }) => own >= other,
            _ => false,
        }
    }

    /// Checks that `content` answers this selector, and returns the selector of the rest. A span then ends where
    /// the content does.
    pub fn split_after(
        &mut self,
        content: &PartContent,
        is_last: bool,
    ) -> Result<Option<Self>, UnexpectedResponse> {
        let rest = match (self, content) {
            // A missing table was dropped meanwhile. The log delivers the drop.
            (Self::StateHead, PartContent::StateHead(_))
            | (Self::Items(_), PartContent::NoSuchTable) => return Ok(None),
            (Self::Items(span), PartContent::Items { table, items, .. }) => {
                let are_within = items.iter().all(|(key, _)| span.contains(key));
                if *table != span.table || !are_within {
                    return Err(Self::MISMATCH);
                }
                let last = items.last().map(|(key, _)| key).filter(|_| !is_last);
                last.and_then(|last| span.split_after(last)).map(Self::Items)
            }
            (Self::Requests { after }, PartContent::Requests(records)) => {
                let mut positions = records.iter().map(RecordPosition::of);
                if !positions.clone().is_sorted() || positions.clone().any(|at| Some(at) <= *after)
                {
                    return Err(Self::MISMATCH);
                }
                positions.next_back().map(|after| Self::Requests { after: Some(after) })
            }
            _ => return Err(Self::MISMATCH),
        };
        if is_last { Ok(None) } else { rest.map(Some).ok_or(Self::MISMATCH) }
    }
}

/// The sort key of an idempotency record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordPosition {
    /// The stamp of the record's change.
    pub stamp: HybridTimestamp,
    /// The request.
    pub key: IdempotencyKeyHash,
}

/// One part of the donor's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pulled {
    /// The request.
    pub request: u64,
    /// All changes that the part may have seen.
    pub until: CausalBound,
    /// The part.
    pub content: PartContent,
    /// True if this part completes the request.
    pub is_last: bool,
}

/// An upper bound on the changes that items may have seen.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CausalBound {
    /// The position of each stream.
    pub streams: Streams,
    /// The largest stamp.
    pub stamp_floor: HybridTimestamp,
}

impl CausalBound {
    /// Extends this bound to cover `other`.
    pub fn join(&mut self, other: &Self) {
        self.streams.join(&other.streams);
        self.stamp_floor = self.stamp_floor.max(other.stamp_floor);
    }

    /// Returns the furthest known position of `replica`: `visible`, or a later one that only items have seen.
    /// Reporting less could let its region reuse dots that those items contain.
    pub fn known(&self, replica: &ReplicaId, visible: StreamPosition) -> StreamPosition {
        visible.or_further(self.streams.get(replica))
    }
}

/// The payload of a part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartContent {
    /// The stream positions and the catalog.
    StateHead(StateHead),
    /// Items, in the order of their keys.
    Items {
        /// Their table.
        table: TableId,
        /// Their collection horizon. The donor has applied all of it, so any write within it that is absent
        /// was removed.
        horizon: VersionVector,
        /// The items.
        items: Vec<(Key, Arc<ItemState>)>,
    },
    /// There is no such table.
    NoSuchTable,
    /// Idempotency records, in position order.
    Requests(Vec<LedgerRecord>),
}

/// The first part of a state: the donor's progress and catalog.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StateHead {
    /// Its position in every stream.
    pub streams: Streams,
    /// The largest stamp that it has applied.
    pub stamp_floor: HybridTimestamp,
    /// Its tables.
    pub catalog: Arc<Catalog>,
    /// Its quarantined changes.
    pub exceptions: Arc<Exceptions>,
}

impl RecordPosition {
    /// Returns the position of a record.
    pub fn of(stored: &LedgerRecord) -> Self {
        Self { stamp: stored.stamp, key: stored.record.request.key }
    }
}

/// The region that supplies the state in a transfer. The leader needs this description to merge a part of that state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Donor {
    /// Its name.
    pub region: RegionId,
    /// The changes that it had applied at its first part. It may have more by now.
    pub visible: VersionVector,
    /// Its quarantined changes, ascending. Its states exclude their effects.
    pub quarantined: Vec<Dot>,
    /// The key range that a part with items covers.
    pub span: Option<Span>,
}

impl Donor {
    /// Creates a donor that has not reported yet.
    pub fn new(region: RegionId) -> Self {
        Self { region, visible: VersionVector::new(), quarantined: Vec::new(), span: None }
    }

    pub(super) fn record_head(&mut self, head: &StateHead) {
        self.visible = head.streams.vector();
        self.quarantined = head.exceptions.dots().collect();
    }

    pub(super) fn with_span(&self, span: Option<Span>) -> Self {
        Self { span, ..self.clone() }
    }
}

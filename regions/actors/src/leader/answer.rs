//! The leader answers a client once its write is durable.

use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_replication::idempotency::{LedgerRecord, RecordedBody};
use tombolo_replication::{ConflictRecord, ItemKey};
use tombolo_resolvers::{ResolverKind, VisibleItem};

use crate::status::metrics::WriteTimes;

/// The result of a write, new or repeated.
#[derive(Clone, Debug)]
pub struct WriteAnswer {
    /// The write.
    pub dot: Dot,
    /// The item.
    pub item: ItemKey,
    /// True if the item had a value before.
    pub existed: bool,
    /// True if the response includes the item's value.
    pub returns_value: bool,
    /// The item after the write.
    pub after: ItemAfterWrite,
    /// The conflict that the write settled, in its new state.
    pub settled: Option<Box<ConflictRecord>>,
    /// The times of the write's stages, or `None` for a repeated request.
    pub times: Option<WriteTimes>,
}

/// An item after a write.
#[derive(Clone, Debug)]
pub enum ItemAfterWrite {
    /// This region has just written the item.
    Written {
        /// Its state.
        state: Arc<ItemState>,
        /// The resolver that picks the winning write.
        resolver: ResolverKind,
    },
    /// The request was executed before, and this is its record.
    Repeated(Arc<LedgerRecord>),
}

impl WriteAnswer {
    /// Builds the answer to a repeated request that settled a conflict. Returns `None` for other requests.
    pub(crate) fn recalled(entry: Arc<LedgerRecord>) -> Option<Self> {
        let RecordedBody::Settled(settlement) = &entry.record.response.body else { return None };
        let item = settlement.item.clone();
        Some(Self::repeated(item, entry))
    }

    /// Builds the answer to a repeated request.
    pub(super) fn repeated(item: ItemKey, entry: Arc<LedgerRecord>) -> Self {
        let answer = &entry.record.response;
        let settled = match &answer.body {
            RecordedBody::Settled(settlement) => Some(Box::new(settlement.record.clone())),
            _ => None,
        };
        Self {
            dot: entry.dot,
            item,
            existed: answer.existed,
            returns_value: answer.body.has_value(),
            after: ItemAfterWrite::Repeated(entry),
            settled,
            times: None,
        }
    }

    /// Returns true if the same request was executed before.
    pub fn is_repeated(&self) -> bool {
        matches!(self.after, ItemAfterWrite::Repeated(_))
    }

    /// The item's context: its version.
    pub fn context(&self) -> &VersionVector {
        match &self.after {
            ItemAfterWrite::Written { state, .. } => state.context(),
            ItemAfterWrite::Repeated(entry) => &entry.record.response.context,
        }
    }

    /// Returns the number of values that lost to the visible one. The item's version covers them too.
    pub fn conflicts(&self) -> usize {
        match &self.after {
            ItemAfterWrite::Written { state, resolver } => {
                resolver.resolver().conflict_count(state)
            }
            ItemAfterWrite::Repeated(entry) => match entry.record.response.body {
                RecordedBody::Contested { conflicts, .. } => {
                    usize::try_from(conflicts).unwrap_or(usize::MAX)
                }
                _ => 0,
            },
        }
    }

    /// Returns the item's visible value. A repeated request has only the recorded part of it.
    pub fn shown(&self) -> VisibleItem<'_> {
        match &self.after {
            ItemAfterWrite::Written { state, resolver } => resolver.resolver().visible(state),
            ItemAfterWrite::Repeated(entry) => entry.visible(),
        }
    }
}

//! The leader answers a client once its write is durable.

use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_replication::idempotency::{KeptRecord, Told};
use tombolo_replication::{ConflictRecord, ItemKey};
use tombolo_resolvers::{ResolverKind, Shown};

use crate::meters::WriteTimes;

/// The result of a write, new or repeated.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The write.
    pub dot: Dot,
    /// The item.
    pub item: ItemKey,
    /// True if the item had a value before.
    pub existed: bool,
    /// True if the response includes the item's value.
    pub tells_value: bool,
    /// The item after the write.
    pub after: After,
    /// The conflict that the write settled, in its new state.
    pub settled: Option<Box<ConflictRecord>>,
    /// The times of the write's stages, or `None` for a repeated request.
    pub times: Option<WriteTimes>,
}

/// An item after a write.
#[derive(Clone, Debug)]
pub enum After {
    /// This region has just written the item.
    Written {
        /// Its state.
        state: Arc<ItemState>,
        /// The resolver that picks the winning write.
        resolver: ResolverKind,
    },
    /// The request was executed before, and this is its record.
    Repeated(Arc<KeptRecord>),
}

impl Answer {
    /// Builds the answer to a repeated request that settled a conflict. Returns `None` for other requests.
    pub(crate) fn recalled(kept: Arc<KeptRecord>) -> Option<Self> {
        let Told::Settled(given) = &kept.record.answer.told else { return None };
        let item = given.item.clone();
        Some(Self::repeated(item, kept))
    }

    /// Builds the answer to a repeated request.
    pub(super) fn repeated(item: ItemKey, kept: Arc<KeptRecord>) -> Self {
        let answer = &kept.record.answer;
        let settled = match &answer.told {
            Told::Settled(given) => Some(Box::new(given.record.clone())),
            _ => None,
        };
        Self {
            dot: kept.dot,
            item,
            existed: answer.existed,
            tells_value: answer.told.has_value(),
            after: After::Repeated(kept),
            settled,
            times: None,
        }
    }

    /// Returns true if the same request was executed before.
    pub fn is_repeated(&self) -> bool {
        matches!(self.after, After::Repeated(_))
    }

    /// The item's context: its version.
    pub fn context(&self) -> &VersionVector {
        match &self.after {
            After::Written { state, .. } => state.context(),
            After::Repeated(kept) => &kept.record.answer.context,
        }
    }

    /// Returns the number of values that lost to the visible one. The item's version covers them too.
    pub fn conflicts(&self) -> usize {
        match &self.after {
            After::Written { state, resolver } => resolver.resolver().conflicts(state),
            After::Repeated(kept) => match kept.record.answer.told {
                Told::Contested { conflicts, .. } => {
                    usize::try_from(conflicts).unwrap_or(usize::MAX)
                }
                _ => 0,
            },
        }
    }

    /// Returns the item's visible value. A repeated request has only the recorded part of it.
    pub fn shown(&self) -> Shown<'_> {
        match &self.after {
            After::Written { state, resolver } => resolver.resolver().shown(state),
            After::Repeated(kept) => kept.shown(),
        }
    }
}

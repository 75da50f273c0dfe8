//! The initiator and the responder of a comparison exchange these messages.

use std::sync::Arc;

use tombolo_causality::{RegionId, VersionVector};
use tombolo_datatypes::ItemState;

use super::span::{ItemDigest, Span};
use crate::{Digest, Key, TableId};

/// A request to compare the digest of a span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compare {
    /// The request id, ascending on a connection.
    pub request: u64,
    /// The initiator's visible changes. The responder waits for them, up to a timeout.
    pub vector: VersionVector,
    /// The keys to compare.
    pub span: Span,
    /// The initiator's digest of the span.
    pub digest: Digest,
}

/// The answer to a [`Compare`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compared {
    /// The request.
    pub request: u64,
    /// The responder's visible changes.
    pub vector: VersionVector,
    /// The result.
    pub answer: Comparison,
}

/// The result of comparing a span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// The digests match.
    Same,
    /// The digests differ, so the responder lists its items.
    Differs {
        /// All items, in the order of their keys.
        items: Vec<ItemDigest>,
        /// The last key that the list covers, or `None` if it covers the whole span.
        up_to: Option<Key>,
    },
    /// There is no such table here.
    NoSuchTable,
}

/// A request to join the initiator's states of differing items and return the responder's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer {
    /// The request id, ascending on a connection.
    pub request: u64,
    /// The initiator's visible changes when it read the states.
    pub vector: VersionVector,
    /// The initiator's collection horizon.
    pub horizon: VersionVector,
    /// The table.
    pub table: TableId,
    /// The regions that back the initiator: normally itself and the peers that matched it in a full
    /// comparison.
    pub authority: Vec<RegionId>,
    /// The items, in the order of their keys.
    pub items: Vec<(Key, ItemCopy)>,
}

/// The response to an [`Offer`], sent once the joins are durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offered {
    /// The request.
    pub request: u64,
    /// The responder's visible changes when it read the states.
    pub vector: VersionVector,
    /// Its collection horizon at that time.
    pub horizon: VersionVector,
    /// Its states before the joins, for a prefix of the offered items.
    pub items: Vec<ItemCopy>,
}

/// A region's copy of an item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ItemCopy {
    /// The region has no state for the item.
    Absent,
    /// The item's state.
    State(Arc<ItemState>),
    /// The state does not fit in a frame.
    TooLarge,
}

impl ItemCopy {
    /// Returns the state, if it is included.
    pub fn state(&self) -> Option<&Arc<ItemState>> {
        match self {
            Self::State(state) => Some(state),
            Self::Absent | Self::TooLarge => None,
        }
    }
}

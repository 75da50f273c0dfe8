//! The reconciler consumes inputs and produces outputs.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;

use super::{Compare, Compared, Findings, ItemCopy, ItemDigest, Offer, Offered, Span};
use crate::{Key, TableId};

/// The bounds of a reconciler.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum number of spans that await a response or a repair round.
    pub spans_max: usize,
    /// The maximum number of checks of an item whose difference may be in flight.
    pub rounds_max: u32,
}

/// An event for the reconciler.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The answer to [`Output::Read`].
    Read {
        /// The items read, or `None` if the table was dropped.
        listing: Option<Listing>,
        /// The unread remainder of the span.
        rest: Option<Span>,
    },
    /// The answer to [`Output::Await`].
    Awaited {
        /// The table.
        table: TableId,
    },
    /// The peer has answered a [`Compare`].
    Compared(Compared),
    /// The answer to [`Output::Load`], for a non-empty prefix of the keys.
    Loaded {
        /// The changes visible in the view that was read.
        vector: VersionVector,
        /// The collection horizon of that view.
        horizon: VersionVector,
        /// The local copies of the items.
        items: Vec<ItemCopy>,
    },
    /// The peer has answered an [`Offer`].
    Offered(Offered),
    /// The answer to [`Output::Join`], once it is durable.
    Joined {
        /// The number of states not joined, because they are disputed or no longer eligible.
        left_over: u64,
    },
}

/// A region's items in one span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// The span.
    pub span: Span,
    /// Its items, in the order of their keys.
    pub items: Vec<ItemDigest>,
    /// The changes visible in the view that was read.
    pub vector: VersionVector,
}

/// An action that the reconciler requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Storage: list the beginning of this span, in one view.
    Read(Span),
    /// Network: send this request to the peer.
    Compare(Compare),
    /// Storage: wait for `vector`, up to a timeout. Then read as many of these items from one view as fit in
    /// a frame.
    Load {
        /// The table.
        table: TableId,
        /// The keys, ascending.
        keys: Vec<Key>,
        /// The peer's visible changes.
        vector: VersionVector,
    },
    /// Storage: report when `vector` is visible or the wait times out.
    Await {
        /// The table that the peer does not have.
        table: TableId,
        /// The peer's visible changes.
        vector: VersionVector,
    },
    /// Network: offer these states to the peer.
    Offer(Offer),
    /// Leader: wait for `vector`, up to a timeout. Then join these states.
    Join {
        /// The table.
        table: TableId,
        /// The peer's states.
        items: Vec<(Key, Arc<ItemState>)>,
        /// The peer's visible changes when it read them.
        vector: VersionVector,
    },
    /// Caller: the comparison is complete.
    Done(Findings),
}

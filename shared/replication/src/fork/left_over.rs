//! Recovery lists each write that it cannot reauthor, so that an operator can put it back by hand.

use tombolo_causality::Dot;
use tombolo_datatypes::Tally;

use crate::{Body, ItemKey};

/// A write that the members lack, and that recovery does not bring to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOver {
    /// The original change.
    pub dot: Dot,
    /// The item, unless the change concerns the catalog.
    pub item: Option<ItemKey>,
    /// The reason.
    pub cause: LeftOverCause,
}

/// The reason why a write is left over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeftOverCause {
    /// It changes a table or a function. The members may have done otherwise.
    Table,
    /// It changes the members or the spaces. The members may have done otherwise.
    Members,
    /// Only this history has the item's table.
    OfTable,
    /// It writes this total to a counter whose total at the common point is no longer known.
    Total(Tally),
    /// Its home wrote it tentatively. A failover may have voided it, and its client may have retried it. No cut names
    /// the new author, so a void write would take effect.
    Tentative,
    /// Another item of its change is left over. The change may be a transaction.
    SameChange,
    /// An earlier write to its item is left over. A delta may build on that write, as a counter's total does.
    EarlierWrite,
    /// Another region wrote it. The recovery of that region would apply it a second time.
    OtherRegion,
    /// An earlier recovery saved it, and the region has not applied it since.
    Unfinished,
}

impl LeftOverCause {
    /// Returns the cause for a change of the catalog. Returns `None` for items, and for a change without a user's data.
    pub(super) fn of_catalog(body: &Body) -> Option<Self> {
        match body {
            Body::Define(_)
            | Body::Redefine(_)
            | Body::RedefineMany(_)
            | Body::Drop(_)
            | Body::Install(_)
            | Body::DeleteFunction(_)
            | Body::Alter { .. } => Some(Self::Table),
            Body::Members(_) | Body::Spaces(_) => Some(Self::Members),
            Body::Items(_)
            | Body::Collect(..)
            | Body::Upgrade(_)
            | Body::ClaimTerm(_)
            | Body::Announce(_)
            | Body::Start { .. }
            | Body::Loss(_)
            | Body::Stub(_) => None,
        }
    }
}

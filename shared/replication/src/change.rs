//! A change is the unit of atomicity, ordering, journaling and shipping.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, StartId, VersionVector};
use tombolo_datatypes::Delta;

use crate::tentative::Tentative;
use crate::{Consistency, IdempotencyRecord, ItemKey, Key, Membership, TableDefinition, TableId};

/// An atomic group of item deltas with one dot, one stamp and one set of dependencies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The permanent identifier.
    pub dot: Dot,
    /// The author's hybrid time, later than every write that the author had seen of the same item.
    pub stamp: HybridTimestamp,
    /// The changes of other streams that the author had applied; its own earlier changes are implied. They
    /// order delivery and resolve no conflicts.
    pub deps: Arc<VersionVector>,
    /// The author's collection horizon. It is always empty, because horizons are agreed in the log
    /// ([`Body::Collect`]) and follow from `deps`.
    pub horizon: Arc<VersionVector>,
    /// The effect.
    pub body: Body,
    /// The recorded response, if the request had an idempotency key.
    pub idempotency: Option<IdempotencyRecord>,
    /// The span of the request, if it is traced. It serves only for trace links.
    pub span: Option<SpanContext>,
    /// Set if a failover may void the change. Only a change of items can be tentative.
    pub tentative: Option<Tentative>,
}

impl Change {
    /// The most items of one request, and of a change that every release reads.
    pub const ITEMS_MAX: usize = 4096;

    /// The most deltas of one change. Only Redis commands write more than [`Self::ITEMS_MAX`].
    pub const DELTAS_MAX: usize = 65_536;

    /// Returns the deltas of the items that this change writes.
    pub fn deltas(&self) -> &[ItemDelta] {
        if let Body::Items(deltas) = &self.body { deltas } else { &[] }
    }

    /// Returns the latest time that it gives to itself or to an item.
    pub fn latest_time(&self) -> HybridTimestamp {
        let own_times = self.deltas().iter().map(|item| item.delta.own_time);
        HybridTimestamp::from_bits(own_times.fold(self.stamp.to_bits(), u64::max))
    }

    /// Returns true if its author had applied `other`.
    pub(crate) fn has_seen(&self, other: &Dot) -> bool {
        let is_own = other.replica == self.dot.replica && other.seq < self.dot.seq;
        is_own || self.deps.contains(other)
    }

    /// Returns true if a region with this collection horizon refuses the change.
    pub fn is_behind(&self, horizon: &VersionVector) -> bool {
        // An agreed change touches no item, so it cannot bring a removed one back.
        let is_agreed = self.dot.replica.is_agreed() && !matches!(self.body, Body::Items(_));
        !is_agreed && !self.has_seen_all(horizon)
    }

    /// Returns true if its author had applied all of `horizon`.
    pub fn has_seen_all(&self, horizon: &VersionVector) -> bool {
        horizon.iter().all(|(replica, seq)| self.has_seen(&Dot::new(replica, seq)))
    }
}

/// The effect of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// Writes items, each at most once.
    Items(Vec<ItemDelta>),
    /// Defines a table. Its id is the change's dot.
    Define(Box<TableDefinition>),
    /// Drops a table with its items.
    Drop(TableId),
    /// Gives a table another default consistency.
    Alter {
        /// The table.
        table: TableId,
        /// The level for reads that specify none.
        consistency: Consistency,
    },
    /// Changes the strategy or the reign of a table: the definition after it.
    Redefine(Box<TableDefinition>),
    /// Changes the reigns of several tables at once: their definitions after it.
    RedefineMany(Vec<TableDefinition>),
    /// Installs a version of a function.
    Install(Arc<crate::Function>),
    /// Deletes a function.
    DeleteFunction(crate::FunctionName),
    /// Changes the members: the list after it.
    Members(Box<Membership>),
    /// Changes spaces: their records after it.
    Spaces(Vec<crate::space::SpaceRecord>),
    /// Advances the collection horizon to this vector, which every member has applied.
    Collect(VersionVector, crate::ExpiryTimes),
    /// Records that all members and witnesses read this protocol.
    Upgrade(u8),
    /// Records that the Raft leader whose stream this is decides global claims in this [term](crate::ClaimTerm).
    ClaimTerm(u32),
    /// Records a [start](crate::StartRecord) of the author. It precedes every other change of that start.
    Start {
        /// The start's id.
        id: StartId,
        /// Its place among the starts of its region.
        number: u64,
    },
    /// Records an event that may have lost acknowledged writes.
    Loss(crate::Loss),
    /// Names items whose values a repair, a rollback or another function has changed at the author. It has no
    /// effect on them, and serves only the change feed.
    Announce(Vec<ItemKey>),
    /// Wrote items of tables that the receiver does not hold: no keys, no values.
    Stub(Vec<TableId>),
}

/// The effect of a change on one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemDelta {
    /// The item's table, by id.
    pub table: TableId,
    /// The item's key.
    pub key: Key,
    /// The modification.
    pub delta: Delta,
}

/// A change with its author's encoding.
///
/// A change is encoded once. Every journal, link and running hash uses those bytes verbatim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealedChange {
    /// The change.
    pub change: Change,
    /// Its encoding.
    pub bytes: Arc<[u8]>,
}

/// The span of the request that made a change, as W3C Trace Context names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SpanContext {
    /// The trace.
    pub trace: [u8; 16],
    /// The id of the span within the trace.
    pub span: [u8; 8],
}

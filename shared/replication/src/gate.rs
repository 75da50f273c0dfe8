//! The gate keeps out of the log what a member cannot read. An older peer would refuse the whole stream.
//!
//! Everything that enters the log states its `protocol_min()`, and [`Gate::allows`] alone compares that with
//! the cluster. If the gate refuses, the caller uses an older form or refuses the call. A new data type only
//! states its protocol: no item of it exists before its table has passed the gate.
//!
//! The catalog records the protocol, because a failover must know it while a member is down. A handshake would prove
//! too little: a region can go back to its former release until the record.
//!
//! The gate can be older than every link. A catalog from an old release records no protocol until all of its
//! members have returned, and a region may go back to that release until then.

use tombolo_datatypes::redis::Block;
use tombolo_datatypes::{Delta, ItemLimits, Pointer};
use tombolo_resolvers::ResolverKind;

use crate::access::{Grants, WriteConditions};
use crate::idempotency::{IdempotencyRecord, RecordedBody};
use crate::leader::TableOperation;
use crate::request::Ttl;
use crate::tentative::Tentative;
use crate::{
    Body, Catalog, Change, Cut, EvictionPolicy, ItemDelta, Key, Membership, Reconfiguration,
    Schema, Strategy, TableDefinition, TableShape,
};

/// The protocol that every member and witness reads. It never decreases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gate(u8);

impl Gate {
    /// The protocol of a catalog without a record. A member that is stopped or refused may read no later one.
    pub const UNRECORDED: u8 = 3;
    /// The first protocol that a catalog records.
    pub const FIRST_RECORDED: u8 = 4;
    /// The protocol of this release. A gate that allows it allows everything.
    pub const NEWEST: u8 = 7;

    /// Returns true if every member reads what needs `protocol_min`.
    pub fn allows(self, protocol_min: u8) -> bool {
        protocol_min <= self.0
    }

    /// Returns the part of `limits` that is in force. An older member could not transfer, repair or clear a large item.
    pub(crate) fn restrict(self, mut limits: ItemLimits) -> ItemLimits {
        if !self.allows(ItemLimits::CLEARING_PROTOCOL_MIN) {
            limits.removal_bytes_max = None;
        }
        if self.allows(ItemLimits::LARGE_ITEMS_PROTOCOL_MIN) {
            limits
        } else {
            limits.without_large_items()
        }
    }

    /// Returns the protocol. A region that speaks only earlier ones is refused.
    pub fn protocol(self) -> u8 {
        self.0
    }
}

impl Default for Gate {
    fn default() -> Self {
        Self(Self::UNRECORDED)
    }
}

impl Catalog {
    /// Returns the gate by the recorded protocol.
    pub fn gate(&self) -> Gate {
        Gate(self.protocol().max(Gate::UNRECORDED))
    }
}

/// Returns `protocol` if the feature that needs it is used.
fn needs(protocol: u8, is_used: bool) -> u8 {
    if is_used { protocol } else { Gate::UNRECORDED }
}

fn newest(protocols: impl Iterator<Item = u8>) -> u8 {
    protocols.fold(Gate::UNRECORDED, u8::max)
}

impl Strategy {
    /// Returns the first protocol that reads this strategy without its preset.
    fn protocol_min(self) -> u8 {
        let has_group = self.leader_follower().is_some_and(|it| it.group.is_some());
        needs(4, has_group)
    }
}

impl Schema {
    /// Returns the first protocol that reads this schema.
    fn protocol_min(&self) -> u8 {
        let mut indexed = self.indexes.values().flat_map(|index| &index.fields);
        needs(4, *self != Self::default())
            .max(needs(5, self.conflict_retention_s.is_some()))
            .max(needs(5, self.keep_history))
            .max(needs(Delta::EVICTION_PROTOCOL_MIN, self.bytes_max.is_some()))
            .max(needs(Delta::EARLY_EXPIRY_PROTOCOL_MIN, self.eviction == EvictionPolicy::Volatile))
            .max(needs(5, indexed.any(Pointer::has_wildcard)))
    }
}

impl TableShape {
    /// Returns the first protocol that reads this shape. A quorum's preset does not count: it is optional.
    pub fn protocol_min(&self) -> u8 {
        let schema =
            self.schema.protocol_min().max(needs(4, self.resolver == ResolverKind::Custom));
        let strategy = self.strategy.protocol_min().max(schema);
        strategy.max(self.data_type.protocol_min())
    }
}

impl TableOperation {
    /// Returns the first protocol in which this operation on `table` can enter the log.
    pub fn protocol_min_on(&self, table: Option<&TableDefinition>) -> u8 {
        if let (Self::Reconfigure(change), Some(table)) = (self, table)
            && let Reconfiguration::Schema { schema, .. } = &**change
            && !table.shape.schema.fields.includes(&schema.fields)
        {
            return self.protocol_min().max(TableDefinition::ADDED_FIELDS_PROTOCOL_MIN);
        }
        self.protocol_min()
    }

    /// Returns the first protocol that this operation needs, whatever its table is like.
    pub fn protocol_min(&self) -> u8 {
        match self {
            Self::Define(shape) => shape.protocol_min(),
            Self::Alter(_) | Self::Drop => Gate::UNRECORDED,
            Self::Reconfigure(change) => {
                let schema = match &**change {
                    Reconfiguration::Schema { schema, .. } => schema.protocol_min().max(4),
                    Reconfiguration::Declare(_) => crate::HomeDeclaration::PROTOCOL_MIN,
                    _ => Gate::UNRECORDED,
                };
                change.strategy().map_or(Gate::UNRECORDED, Strategy::protocol_min).max(schema)
            }
        }
    }
}

impl Grants {
    /// Returns the first protocol that reads these grants, among those that know principals.
    pub fn protocol_min(&self) -> u8 {
        needs(5, self.single().is_none_or(|grant| grant.spaces.is_some()))
            .max(needs(WriteConditions::PROTOCOL_MIN, self.has_conditions()))
    }
}

impl Key {
    /// Returns the first protocol that reads this key.
    pub fn protocol_min(&self) -> u8 {
        needs(5, self.as_str().len() > Self::BYTES_MAX)
    }
}

impl Cut {
    /// The first protocol that reads a cut.
    pub const PROTOCOL_MIN: u8 = 4;
}

impl Ttl {
    /// The first protocol that reads deadlines.
    pub const PROTOCOL_MIN: u8 = 4;
    /// The first protocol that reads [`Self::At`] in a forwarded request.
    pub const AT_PROTOCOL_MIN: u8 = 6;
}

impl Tentative {
    /// The first protocol that reads a tentative change.
    pub const PROTOCOL_MIN: u8 = 4;
}

impl TableDefinition {
    /// The first protocol that reads a table which has gained declared fields, and ranks the writes to them.
    const ADDED_FIELDS_PROTOCOL_MIN: u8 = 5;

    /// Returns the first protocol that reads this definition.
    pub fn protocol_min(&self) -> u8 {
        let Self { shape, reign, created_with, created_schema, .. } = self;
        let has_preset = shape.strategy != shape.strategy.without_preset();
        let is_changing = matches!(shape.strategy, Strategy::Quorum(quorum) if quorum.is_changing);
        let has_cuts = reign.forgotten > 0 || reign.ends.iter().any(|end| end.cut.is_some());
        (shape.protocol_min())
            .max(needs(4, has_preset || created_with.is_some() || created_schema.is_some()))
            .max(created_schema.as_deref().map_or(Gate::UNRECORDED, Schema::protocol_min))
            .max(needs(Cut::PROTOCOL_MIN, has_cuts))
            .max(needs(crate::HomeDeclaration::PROTOCOL_MIN, self.declaration.is_some()))
            .max(needs(crate::Quorum::CHANGING_PROTOCOL_MIN, is_changing))
            .max(needs(Self::ADDED_FIELDS_PROTOCOL_MIN, self.first_fields().is_some()))
    }
}

impl Membership {
    /// Returns the first protocol that reads this list.
    pub fn protocol_min(&self) -> u8 {
        let (_, revision) = self.version();
        needs(4, revision > 0 || !self.joining().is_empty())
    }
}

/// Returns the first protocol that reads a delta.
pub(crate) fn delta_protocol_min(delta: &Delta) -> u8 {
    (delta.body.data_type().protocol_min())
        .max(needs(Ttl::PROTOCOL_MIN, delta.deadline.is_some()))
        .max(needs(crate::ClaimTerm::PROTOCOL_MIN, delta.claim_term > 0))
        .max(needs(Delta::OWN_TIME_PROTOCOL_MIN, delta.own_time > 0))
        .max(needs(Delta::KEPT_DEADLINES_PROTOCOL_MIN, delta.keeps_deadlines()))
        .max(needs(Delta::EXPIRY_PROTOCOL_MIN, delta.is_expiry()))
        .max(needs(ItemLimits::CLEARING_PROTOCOL_MIN, delta.clears_leaves()))
        .max(needs(Delta::STREAM_PROTOCOL_MIN, delta.writes_stream()))
        .max(needs(Block::PROTOCOL_MIN, delta.touches_blocks()))
        .max(needs(ItemLimits::LONG_STRINGS_PROTOCOL_MIN, delta.touches_late_blocks()))
        .max(needs(Delta::EVICTION_PROTOCOL_MIN, delta.is_eviction()))
        .max(needs(Delta::EARLY_EXPIRY_PROTOCOL_MIN, delta.is_early_expiry()))
}

impl Body {
    /// The first protocol that reads [`Self::RedefineMany`].
    pub const REDEFINE_MANY_PROTOCOL_MIN: u8 = 4;

    /// Returns the first protocol that reads this body.
    pub fn protocol_min(&self) -> u8 {
        match self {
            Self::Items(items) => {
                newest(items.iter().map(|ItemDelta { delta, .. }| delta_protocol_min(delta)))
                    .max(newest(items.iter().map(|item| item.key.protocol_min())))
                    .max(needs(Change::MANY_DELTAS_PROTOCOL_MIN, items.len() > Change::ITEMS_MAX))
            }
            Self::Define(table) | Self::Redefine(table) => table.protocol_min(),
            Self::RedefineMany(tables) => newest(tables.iter().map(TableDefinition::protocol_min))
                .max(Self::REDEFINE_MANY_PROTOCOL_MIN),
            Self::Members(members) => members.protocol_min(),
            Self::Spaces(_) => crate::space::Spaces::PROTOCOL_MIN,
            Self::Upgrade(_) => Gate::FIRST_RECORDED,
            Self::ClaimTerm(_) => crate::ClaimTerm::PROTOCOL_MIN,
            Self::Start { .. } => crate::StartRecord::PROTOCOL_MIN,
            Self::Loss(loss) => loss.cause.protocol_min(),
            Self::Announce(_) => 4,
            Self::Install(_) | Self::DeleteFunction(_) => crate::Function::PROTOCOL_MIN,
            Self::Collect(_, times) => needs(Ttl::PROTOCOL_MIN, times.announced_ms > 0),
            Self::Alter { .. } | Self::Drop(_) | Self::Stub(_) => Gate::UNRECORDED,
        }
    }
}

impl RecordedBody {
    /// The first protocol that reads a response without its values, or one for several items.
    pub const EXTENDED_PROTOCOL_MIN: u8 = 4;

    /// Returns the first protocol that reads this response.
    pub fn protocol_min(&self) -> u8 {
        match self {
            Self::Empty
            | Self::Value(_)
            | Self::Clamped(_)
            | Self::Contested { .. }
            | Self::Siblings(_)
            | Self::Settled(_) => Gate::UNRECORDED,
            Self::Table(table) => table.protocol_min(),
            Self::Replies(_) => crate::idempotency::Sending::PROTOCOL_MIN,
            Self::Omitted { .. } | Self::SettledOmitted(_) | Self::Items(_) | Self::Refused(_) => {
                Self::EXTENDED_PROTOCOL_MIN
            }
        }
    }
}

impl IdempotencyRecord {
    fn protocol_min(&self) -> u8 {
        self.response
            .body
            .protocol_min()
            .max(needs(Self::LIFE_PROTOCOL_MIN, self.life_s.is_some()))
            .max(needs(crate::idempotency::BatchPlace::PROTOCOL_MIN, self.place.is_some()))
    }
}

impl Change {
    /// The first protocol that reads more than [`Self::ITEMS_MAX`] deltas.
    pub const MANY_DELTAS_PROTOCOL_MIN: u8 = 5;

    /// Returns the first protocol that reads this change.
    pub fn protocol_min(&self) -> u8 {
        let answer =
            self.idempotency.as_ref().map_or(Gate::UNRECORDED, IdempotencyRecord::protocol_min);
        (self.body.protocol_min().max(answer))
            .max(needs(Tentative::PROTOCOL_MIN, self.tentative.is_some()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gate_opens_with_each_recorded_protocol() {
        let allowed = |gate: Gate| (1..=Gate::NEWEST + 1).filter(|it| gate.allows(*it)).max();
        let mut catalog = Catalog::default();
        assert_eq!(catalog.gate(), Gate::default());
        assert_eq!(allowed(catalog.gate()), Some(3));
        for protocol in Gate::FIRST_RECORDED..=Gate::NEWEST {
            catalog.upgrade(protocol);
            assert_eq!(allowed(catalog.gate()), Some(protocol));
        }
    }
}

//! The gate keeps out of the log what a member cannot read. An older peer would refuse the whole stream.
//!
//! Everything that enters the log states its `protocol_min()`, and [`Gate::allows`] alone compares that with
//! the cluster. If the gate refuses, the caller uses an older form or refuses the call. A new data type only
//! states its protocol: no item of it exists before its table has passed the gate.
//!
//! The catalog records the protocol, because a failover must know it while a member is down. A handshake would prove
//! too little: a region can go back to its former release until the record.
//!
//! The gate starts at the oldest protocol that links, even if the catalog records an earlier one or none. A member that
//! cannot read that protocol gets no change until it is upgraded. So this release may write at once what such a member's
//! release cannot open.

use tombolo_datatypes::{Delta, ItemLimits};

use crate::access::{Grants, WriteConditions};
use crate::idempotency::{IdempotencyRecord, RecordedBody};
use crate::leader::TableOperation;
use crate::request::Ttl;
use crate::{
    Body, Catalog, Change, EvictionPolicy, Reconfiguration, Schema, Strategy, TableDefinition,
    TableShape,
};

/// The protocol that every member and witness reads. It never decreases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gate(u8);

impl Gate {
    /// The first protocol that a catalog records.
    pub const FIRST_RECORDED: u8 = 4;
    /// The protocol of this release. A gate that allows it allows everything.
    pub const NEWEST: u8 = 7;
    /// The oldest protocol that links: a release runs with the two before it. Every gate allows it.
    pub const OLDEST: u8 = Self::NEWEST - 2;

    /// Returns true if every member reads what needs `protocol_min`.
    pub fn allows(self, protocol_min: u8) -> bool {
        protocol_min <= self.0
    }

    /// Returns the protocol. A region that speaks only earlier ones is refused.
    pub fn protocol(self) -> u8 {
        self.0
    }
}

impl Default for Gate {
    fn default() -> Self {
        Self(Self::OLDEST)
    }
}

impl Catalog {
    /// Returns the gate by the recorded protocol. It is at least [`Gate::OLDEST`].
    pub fn gate(&self) -> Gate {
        Gate(self.protocol().max(Gate::OLDEST))
    }
}

/// Returns `protocol` if the feature that needs it is used.
fn needs(protocol: u8, is_used: bool) -> u8 {
    if is_used { protocol } else { Gate::OLDEST }
}

fn newest(protocols: impl Iterator<Item = u8>) -> u8 {
    protocols.fold(Gate::OLDEST, u8::max)
}

impl Schema {
    /// Returns the first protocol that reads this schema.
    fn protocol_min(&self) -> u8 {
        needs(Delta::EARLY_EXPIRY_PROTOCOL_MIN, self.eviction == EvictionPolicy::Volatile)
    }
}

impl TableShape {
    /// Returns the first protocol that reads this shape.
    pub fn protocol_min(&self) -> u8 {
        self.schema.protocol_min().max(self.data_type.protocol_min())
    }
}

impl TableOperation {
    /// Returns the first protocol in which this operation can enter the log.
    pub fn protocol_min(&self) -> u8 {
        match self {
            Self::Define(shape) => shape.protocol_min(),
            Self::Alter(_) | Self::Drop => Gate::OLDEST,
            Self::Reconfigure(change) => match &**change {
                Reconfiguration::Schema { schema, .. } => schema.protocol_min(),
                Reconfiguration::Declare(_) => crate::HomeDeclaration::PROTOCOL_MIN,
                _ => Gate::OLDEST,
            },
        }
    }
}

impl Grants {
    /// Returns the first protocol that reads these grants.
    pub fn protocol_min(&self) -> u8 {
        needs(WriteConditions::PROTOCOL_MIN, self.has_conditions())
    }
}

impl Ttl {
    /// The first protocol that reads [`Self::At`] in a forwarded request.
    pub const AT_PROTOCOL_MIN: u8 = 6;
}

impl TableDefinition {
    /// Returns the first protocol that reads this definition.
    pub fn protocol_min(&self) -> u8 {
        let Self { shape, created_schema, .. } = self;
        let is_changing = matches!(shape.strategy, Strategy::Quorum(quorum) if quorum.is_changing);
        (shape.protocol_min())
            .max(created_schema.as_deref().map_or(Gate::OLDEST, Schema::protocol_min))
            .max(needs(crate::HomeDeclaration::PROTOCOL_MIN, self.declaration.is_some()))
            .max(needs(crate::Quorum::CHANGING_PROTOCOL_MIN, is_changing))
    }
}

/// Returns the first protocol that reads a delta.
pub(crate) fn delta_protocol_min(delta: &Delta) -> u8 {
    (delta.body.data_type().protocol_min())
        .max(needs(crate::ClaimTerm::PROTOCOL_MIN, delta.claim_term > 0))
        .max(needs(Delta::OWN_TIME_PROTOCOL_MIN, delta.own_time > 0))
        .max(needs(Delta::KEPT_DEADLINES_PROTOCOL_MIN, delta.keeps_deadlines()))
        .max(needs(ItemLimits::LONG_STRINGS_PROTOCOL_MIN, delta.touches_late_blocks()))
        .max(needs(Delta::EARLY_EXPIRY_PROTOCOL_MIN, delta.is_early_expiry()))
}

impl Body {
    /// Returns the first protocol that reads this body.
    pub fn protocol_min(&self) -> u8 {
        match self {
            Self::Items(items) => newest(items.iter().map(|item| delta_protocol_min(&item.delta))),
            Self::Define(table) | Self::Redefine(table) => table.protocol_min(),
            Self::RedefineMany(tables) => newest(tables.iter().map(TableDefinition::protocol_min)),
            Self::ClaimTerm(_) => crate::ClaimTerm::PROTOCOL_MIN,
            Self::Start { .. } => crate::StartRecord::PROTOCOL_MIN,
            Self::Loss(loss) => loss.cause.protocol_min(),
            Self::Alter { .. }
            | Self::Drop(_)
            | Self::Members(_)
            | Self::Spaces(_)
            | Self::Upgrade(_)
            | Self::Announce(_)
            | Self::Install(_)
            | Self::DeleteFunction(_)
            | Self::Collect(..)
            | Self::Stub(_) => Gate::OLDEST,
        }
    }
}

impl RecordedBody {
    /// Returns the first protocol that reads this response.
    pub fn protocol_min(&self) -> u8 {
        match self {
            Self::Table(table) => table.protocol_min(),
            Self::Replies(_) => crate::idempotency::Sending::PROTOCOL_MIN,
            Self::Empty
            | Self::Value(_)
            | Self::Clamped(_)
            | Self::Contested { .. }
            | Self::Siblings(_)
            | Self::Settled(_)
            | Self::Omitted { .. }
            | Self::SettledOmitted(_)
            | Self::Items(_)
            | Self::Refused(_) => Gate::OLDEST,
        }
    }
}

impl IdempotencyRecord {
    fn protocol_min(&self) -> u8 {
        let place = needs(crate::idempotency::BatchPlace::PROTOCOL_MIN, self.place.is_some());
        self.response.body.protocol_min().max(place)
    }
}

impl Change {
    /// Returns the first protocol that reads this change.
    pub fn protocol_min(&self) -> u8 {
        let answer =
            self.idempotency.as_ref().map_or(Gate::OLDEST, IdempotencyRecord::protocol_min);
        self.body.protocol_min().max(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gate_starts_at_the_oldest_protocol_and_opens_with_each_recorded_protocol() {
        let allowed = |gate: Gate| (1..=Gate::NEWEST + 1).filter(|it| gate.allows(*it)).max();
        let mut catalog = Catalog::default();
        assert_eq!(catalog.gate(), Gate::default());
        assert_eq!(allowed(catalog.gate()), Some(Gate::OLDEST));
        for protocol in Gate::FIRST_RECORDED..=Gate::NEWEST {
            catalog.upgrade(protocol);
            assert_eq!(allowed(catalog.gate()), Some(protocol.max(Gate::OLDEST)));
            assert_eq!(catalog.protocol(), protocol);
        }
    }
}

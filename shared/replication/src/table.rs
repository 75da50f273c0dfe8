//! A table definition fixes a table's identity, data type and replication settings.

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use crate::{Consistency, Reign, Strategy, TableId, TableName};

/// The settings that a client requests for a table. Repeating a definition with an equal shape changes
/// nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableShape {
    /// The data type of its items. Never changes.
    pub data_type: DataType,
    /// The resolver for concurrent writes.
    pub resolver: ResolverKind,
    /// The replication strategy.
    pub strategy: Strategy,
    /// The level for reads that specify none.
    pub consistency: Consistency,
}

impl TableShape {
    /// Returns true if regions on protocol 2 or lower cannot decode this shape.
    pub fn needs_upgrade(&self) -> bool {
        self.strategy != Strategy::MultiLeader || self.consistency.needs_upgrade()
    }
}

/// A defined table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableDefinition {
    /// The dot of this definition.
    pub id: TableId,
    /// The name by which clients call it.
    pub name: TableName,
    /// Its settings.
    pub shape: TableShape,
    /// The change that last altered it, if any.
    pub altered: Option<Dot>,
    /// The reign of its home. Its epoch outlives a change to another strategy.
    pub reign: Reign,
    /// The strategy and consistency that it was created with, once either has changed.
    pub created_with: Option<(Strategy, Consistency)>,
}

impl TableDefinition {
    /// A table as the change `id` defines it.
    pub fn new(id: TableId, name: TableName, shape: TableShape) -> Self {
        let reign = if shape.strategy.home().is_some() { Reign::first() } else { Reign::default() };
        Self { id, name, shape, altered: None, reign, created_with: None }
    }

    /// Returns true if `replica` may write its items. With a home, only the holder of the open reign may.
    pub fn is_writable_by(&self, replica: ReplicaId) -> bool {
        self.shape.strategy.home().is_none() || self.reign.is_held_by(replica)
    }

    /// Returns true if the table's tombstones are garbage collected.
    ///
    /// Under `max` and `min` they are kept forever: a deletion starts a generation that ranks all later
    /// writes, including those that arrive in a peer's state.
    pub fn collects_tombstones(&self) -> bool {
        !self.shape.resolver.ranks_values()
    }

    /// Returns the change that last defined or altered the table.
    pub fn last_changed_by(&self) -> Dot {
        self.altered.unwrap_or(self.id.0)
    }

    /// Returns the table's version, in the same form as an item's.
    pub fn version(&self) -> VersionVector {
        let Dot { replica, seq } = self.last_changed_by();
        [(replica, seq)].into_iter().collect()
    }
}

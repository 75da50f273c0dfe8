//! What a table is.

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use crate::{Consistency, Reign, Strategy, TableId, TableName};

/// What a definition asks for: two equal shapes are the same table asked for twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableShape {
    /// The data type of its items. Never changes.
    pub data_type: DataType,
    /// What decides among concurrent writes.
    pub resolver: ResolverKind,
    /// How writes are replicated.
    pub strategy: Strategy,
    /// What a read counts on where it does not say.
    pub consistency: Consistency,
}

impl TableShape {
    /// Whether regions that speak protocol 2 or less cannot read it.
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
    /// What it is.
    pub shape: TableShape,
    /// The change that altered it last, where one has.
    pub altered: Option<Dot>,
    /// The reign of its home. Its epoch outlives a change to another strategy.
    pub reign: Reign,
}

impl TableDefinition {
    /// A table as the change `id` defines it.
    pub fn new(id: TableId, name: TableName, shape: TableShape) -> Self {
        let reign = if shape.strategy.home().is_some() { Reign::first() } else { Reign::default() };
        Self { id, name, shape, altered: None, reign }
    }

    /// Whether `replica` may write its items. Under a home only the holder of the open reign may.
    pub fn is_writable_by(&self, replica: ReplicaId) -> bool {
        self.shape.strategy.home().is_none() || self.reign.is_held_by(replica)
    }

    /// Whether removals in it are forgotten once all have applied them. Where the largest or the smallest
    /// value stands a deletion opens a generation, which decides for ever after, also between writes that
    /// come with another region's state: there it is remembered for as long.
    pub fn forgets_removals(&self) -> bool {
        !self.shape.resolver.ranks()
    }

    /// The change by which it is what it is: who has it knows the table as it stands.
    pub fn settled_by(&self) -> Dot {
        self.altered.unwrap_or(self.id.0)
    }

    /// Its version, written as an item's is.
    pub fn version(&self) -> VersionVector {
        let Dot { replica, seq } = self.settled_by();
        [(replica, seq)].into_iter().collect()
    }
}

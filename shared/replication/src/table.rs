//! A table definition fixes a table's identity, data type and replication settings.

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::{DataType, Fields, OperationError, TableFeature};
use tombolo_resolvers::ResolverKind;

use crate::leader::WriteRefusal;
use crate::{
    Consistency, HomeDeclaration, LeaderFollower, Reign, Schema, Strategy, TableId, TableName,
};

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
    /// The declared fields, the default lifetime and the indexes.
    pub schema: Arc<Schema>,
}

impl TableShape {
    /// Returns true if its items may expire. A permanent winner could never be collected.
    pub fn allows_expiry(&self) -> bool {
        self.resolver != ResolverKind::FirstWriteWins
            && !self.resolver.ranks_values()
            && self.data_type.supports(TableFeature::Expiry)
    }

    /// Returns the word that tells its items best from others: the data type's name if it takes only `merge`,
    /// or else the resolver's.
    pub(crate) fn kind(&self) -> &'static str {
        if self.resolver == ResolverKind::Merge {
            self.data_type.name()
        } else {
            self.resolver.name()
        }
    }

    /// Checks that its data type works with its strategy.
    pub fn check_strategy(&self) -> Result<(), WriteRefusal> {
        let data_type = self.data_type;
        let feature = match self.strategy {
            Strategy::MultiLeader => return Ok(()),
            Strategy::LeaderFollower(_) => TableFeature::Home,
            Strategy::Quorum(_) => TableFeature::Quorum,
        };
        if data_type.supports(feature) {
            Ok(())
        } else if data_type.is_synced() {
            let feature = "strategies other than multi_leader";
            Err(WriteRefusal::SyncedType { data_type, feature })
        } else if feature == TableFeature::Home {
            Err(WriteRefusal::HomeUnsupported { data_type })
        } else {
            Err(OperationError::Unsupported { data_type, operation: "the quorum strategy" }.into())
        }
    }

    /// Returns true if both are equal, whether a preset or the client gave the numbers of a quorum.
    pub fn is_like(&self, other: &Self) -> bool {
        let plain = |it: &Self| Self { strategy: it.strategy.without_preset(), ..it.clone() };
        plain(self) == plain(other)
    }
}

/// A defined table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableDefinition {
    /// The dot of this definition.
    pub id: TableId,
    /// The name by which clients call it.
    pub name: TableName,
    /// The name that it was defined with, while another table has that and `name` is an alias.
    pub original_name: Option<TableName>,
    /// Its settings.
    pub shape: TableShape,
    /// The change that last altered it, if any.
    pub altered: Option<Dot>,
    /// The reign of its home. Its epoch outlives a change to another strategy.
    pub reign: Reign,
    /// Its declared home, while another region acts as its home. [`Self::declared_home`] reads it.
    pub declaration: Option<HomeDeclaration>,
    /// The strategy and consistency that it was created with, once either has changed.
    pub created_with: Option<(Strategy, Consistency)>,
    /// The schema that it was created with, once that has changed.
    pub created_schema: Option<Arc<Schema>>,
    /// The resolver that it was created with, once it has moved to `custom`.
    pub created_resolver: Option<ResolverKind>,
}

impl TableDefinition {
    /// A table as the change `id` defines it.
    pub fn new(id: TableId, name: TableName, shape: TableShape) -> Self {
        let reign = if shape.strategy.home().is_some() { Reign::first() } else { Reign::default() };
        Self {
            id,
            name,
            original_name: None,
            shape,
            altered: None,
            reign,
            declaration: None,
            created_with: None,
            created_schema: None,
            created_resolver: None,
        }
    }

    /// Returns the name that it was defined with. Only this one is stored and replicated.
    pub fn defined_name(&self) -> &TableName {
        self.original_name.as_ref().unwrap_or(&self.name)
    }

    /// Returns this table under `name`, which is its defined name or an alias.
    #[must_use]
    pub fn served_as(self, name: TableName) -> Self {
        let original_name = Some(self.defined_name().clone()).filter(|defined| *defined != name);
        Self { name, original_name, ..self }
    }

    /// Returns the shape that the table was created with.
    ///
    /// Changes before protocol 4 left no record. Of those, the oldest known reign still tells the home.
    pub fn original(&self) -> TableShape {
        let oldest = self.reign.ends.first().map(|end| end.replica);
        let oldest = oldest.or(self.reign.holder.map(|holder| holder.replica));
        let strategy = match (self.shape.strategy, oldest) {
            (Strategy::LeaderFollower(settings), Some(oldest)) if settings.group.is_none() => {
                Strategy::LeaderFollower(LeaderFollower { home: oldest.region, ..settings })
            }
            (strategy, _) => strategy.without_preset(),
        };
        let (strategy, consistency) =
            self.created_with.unwrap_or((strategy, self.shape.consistency));
        let schema = Arc::clone(self.created_schema.as_ref().unwrap_or(&self.shape.schema));
        let resolver = self.created_resolver.unwrap_or(self.shape.resolver);
        TableShape { resolver, strategy, consistency, schema, ..self.shape.clone() }
    }

    /// Returns the declared fields that it was created with, once it has gained others.
    pub fn first_fields(&self) -> Option<&Fields> {
        let first = &self.created_schema.as_ref()?.fields;
        (*first != self.shape.schema.fields).then_some(first)
    }

    /// Returns the shapes that repeat the first definition. An application that has altered the schema,
    /// the function or the group may name the new ones, and still the first home.
    pub fn originals(&self) -> [TableShape; 6] {
        let first = self.original();
        let grouped = first.strategy.leader_follower().map_or(first.strategy, |settings| {
            Strategy::LeaderFollower(LeaderFollower { group: self.group(), ..settings })
        });
        let with = |strategy, of: &TableShape| TableShape {
            strategy,
            resolver: of.resolver,
            schema: Arc::clone(&of.schema),
            ..first.clone()
        };
        let before = &first;
        let now = &self.shape;
        let unmoved =
            Schema { function: before.schema.function.clone(), ..Schema::clone(&now.schema) };
        let unmoved = TableShape { schema: Arc::new(unmoved), ..first.clone() };
        let strategies = [first.strategy, grouped];
        core::array::from_fn(|at| with(strategies[at / 3], [before, now, &unmoved][at % 3]))
    }

    /// Returns true if a definition with `shape` is a repetition: of the table as it is, as it is declared, or as it
    /// was created.
    ///
    /// It may name any of the fields that were declared since, so a declaration stops no application from starting.
    pub fn is_repeated_by(&self, shape: &TableShape) -> bool {
        let mut present = self.shape.clone();
        if let (Strategy::Quorum(ours), Strategy::Quorum(theirs)) =
            (present.strategy, shape.strategy)
        {
            present.strategy = Strategy::Quorum(ours.among(theirs.n));
        }
        let is_like_but_for_fields = |known: &TableShape| {
            let schema =
                Schema { fields: known.schema.fields.clone(), ..Schema::clone(&shape.schema) };
            known.is_like(&TableShape { schema: Arc::new(schema), ..shape.clone() })
        };
        let mut known =
            self.originals().into_iter().chain([present]).chain(self.shape_before_moves());
        let fields = &self.shape.schema.fields;
        fields.includes(&shape.schema.fields)
            && shape.schema.fields.includes(self.first_fields().unwrap_or(fields))
            && known.any(|known| is_like_but_for_fields(&known))
    }

    /// Returns true if `replica` may write its items. With a home, only the holder of the open reign may.
    pub fn is_writable_by(&self, replica: ReplicaId) -> bool {
        self.shape.strategy.home().is_none() || self.reign.is_held_by(replica)
    }

    /// Returns the one replica whose writes a region with `applied` can lack: the serving home. Returns `None`
    /// without one, or while writes of the former home are missing.
    pub fn sole_writer(&self, applied: &VersionVector) -> Option<ReplicaId> {
        let has_former =
            self.reign.ends.last().is_none_or(|end| applied.get(&end.replica) >= end.accepted);
        let holder = self.reign.holder?.replica;
        (has_former && self.reign.is_held_by(holder)).then_some(holder)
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

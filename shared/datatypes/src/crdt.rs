//! This module defines the trait of all data types, lists them, and holds the only `match` over them.
//!
//! A state consists of cells: a root, and optionally a map from paths to leaves. Settling, repair, garbage
//! collection and history work on cells, so a data type writes none of them. It overrides a provided method
//! only if it keeps state beside its cells, or its delta has more than writes to cells.
//!
//! [`Crdt`] holds what data types share. A step that only one type needs is a method of the item or the delta in
//! that type's files, and does nothing for other types. [`ItemState::respell`] is one.

use core::any::Any;

use tombolo_causality::{Dot, ReplicaId, VersionVector};

use crate::{
    Addition, Basis, CellConflict, CellDeltas, CellEntry, CellMap, Content, Delta, DeltaHeader,
    Disputed, Footprint, ItemLimits, ItemState, Live, Operation, OperationError, Patch, PatchError,
    Path, Portion, Presence, Renaming, Repair, TableFeature, Tally, VisibleValue, WriteId,
};

/// Defines the three enums over data types, and `dispatch!`. `$d` is a dollar sign for the inner macro.
macro_rules! data_types {
    ($d:tt $(#[$doc:meta] $name:ident($state:ident),)*) => {
        /// The data type of a table's items.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum DataType { $(#[$doc] $name,)* }

        /// The state of an item's data type.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum TypeState { $(#[$doc] $name(crate::$state),)* }

        /// A delta's effect, by data type.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum DeltaBody { $(#[$doc] $name(<crate::$state as Crdt>::Delta),)* }

        impl DataType {
            /// All data types, in documentation order.
            pub const ALL: [Self; [$(Self::$name),*].len()] = [$(Self::$name),*];
        }

        impl TypeState {
            /// Returns the data type.
            pub fn data_type(&self) -> DataType {
                match self { $(Self::$name(_) => DataType::$name,)* }
            }
        }

        impl DeltaBody {
            /// Returns the data type.
            pub fn data_type(&self) -> DataType {
                match self { $(Self::$name(_) => DataType::$name,)* }
            }
        }

        /// Evaluates one expression for whichever data type a value has. `T` names its [`Crdt`].
        ///
        /// ```
        /// use tombolo_datatypes::{Crdt, DataType, dispatch};
        /// assert_eq!(dispatch!(DataType::ALL[0], DataType::<T> => T::NAME), "register");
        /// ```
        #[macro_export]
        macro_rules! dispatch {
            ($d value:expr, TypeState($d inner:pat) => $d body:expr) => {
                match $d value { $(::tombolo_datatypes::TypeState::$name($d inner) => $d body,)* }
            };
            ($d value:expr, DeltaBody::<$d t:ident>($d inner:pat) => $d body:expr) => {
                match $d value { $(::tombolo_datatypes::DeltaBody::$name($d inner) => {
                    type $d t = ::tombolo_datatypes::$state;
                    $d body
                })* }
            };
            ($d value:expr, DataType::<$d t:ident> => $d body:expr) => {
                match $d value { $(::tombolo_datatypes::DataType::$name => {
                    type $d t = ::tombolo_datatypes::$state;
                    $d body
                })* }
            };
        }

        $(
            impl From<crate::$state> for TypeState {
                fn from(state: crate::$state) -> Self { Self::$name(state) }
            }

            impl From<<crate::$state as Crdt>::Delta> for DeltaBody {
                fn from(delta: <crate::$state as Crdt>::Delta) -> Self { Self::$name(delta) }
            }
        )*
    };
}

data_types! { $
    /// Any JSON, replaced whole.
    Register(RegisterState),
    /// An integer that is incremented and decremented.
    Counter(CounterState),
    /// Scalars that are added and removed.
    Set(SetState),
    /// A boolean that is switched.
    Flag(FlagState),
    /// A JSON object, merged field by field.
    Document(DocumentState),
    /// An integer that refuses to go below its floor.
    BoundedCounter(BoundedCounterState),
    /// A JSON object with attachments, and the tree of its revisions.
    Revisions(RevisionsState),
    /// A string that editors write together, in a Yjs document.
    Text(TextState),
    /// A key of Redis: a string, a hash, a set, a sorted set or a list.
    Redis(RedisState),
}

/// The state of a data type. `clone` and [`Self::footprint`] must not grow with the item.
pub trait Crdt: Clone + Default + Eq + 'static {
    /// One change's effect.
    type Delta: Clone + Eq + 'static;
    /// The content of a write to the item itself. It is `()` if such a write only keeps the item alive.
    type Root: Content;
    /// The content of a write to a path. It is `()` if the data type has no paths.
    type Leaf: Content;

    /// The name in table definitions.
    const NAME: &'static str;
    /// The word for one item, in messages.
    const NOUN: &'static str = Self::NAME;
    /// The first protocol that reads the data type.
    const PROTOCOL_MIN: u8;
    /// The accepted values, in words.
    const VALUES: &'static str;
    /// The operations that a patch may name.
    const OPERATIONS: &'static [&'static str];
    /// True if every edit leaves a write or a decision in the state. A change that leaves neither only compacts or
    /// prunes, and so outdates no version.
    const RECORDS_EVERY_EDIT: bool = false;
    /// True if its keys may be longer than those of other types.
    const HAS_LONG_KEYS: bool = false;
    /// True if its paths name fields. Otherwise they are elements.
    const HAS_FIELDS: bool = false;
    /// True if its items have a floor, which the regions keep by dividing the rest into shares.
    const HAS_FLOOR: bool = false;
    /// True if clients keep replicas of its items, which would bring back whatever a failover, a deadline, a
    /// claim or a pruning takes away.
    const IS_SYNCED: bool = false;
    /// The features that its tables cannot have.
    const UNSUPPORTED: &'static [TableFeature] = &[];
    /// True if background tasks follow its items, so that each commit lists the changed ones.
    const IS_WATCHED: bool = false;
    /// False if the item exists only while it has leaves, whatever its root cell holds.
    const ROOT_KEEPS_ALIVE: bool = true;
    /// True if it has its own limit on the tombstones of its leaves.
    const LIMITS_TOMBSTONES: bool = false;

    /// Returns true if its tombstones are too large to wait for the regular collection.
    fn needs_collection(&self) -> bool {
        false
    }

    /// Returns the root cell and the leaves.
    fn cells(&self) -> (&Live<Self::Root>, Option<&CellMap<Self::Leaf>>);

    /// Returns the root cell and the leaves for a change.
    fn cells_mut(&mut self) -> (&mut Live<Self::Root>, Option<&mut CellMap<Self::Leaf>>);

    /// Returns the value that `delta` writes to the root cell, and its effect on the leaves.
    fn delta_writes(delta: &Self::Delta) -> (Option<&Self::Root>, Option<&CellDeltas<Self::Leaf>>);

    /// Returns the effect of `delta` on the leaves, for a change.
    fn leaves_mut(delta: &mut Self::Delta) -> Option<&mut CellDeltas<Self::Leaf>>;

    /// Returns a delta without an effect, or `None` if writes never lose and so are never settled.
    fn empty_delta() -> Option<Self::Delta>;

    /// Converts a patch that names some of [`Self::OPERATIONS`] and nothing else.
    fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError>;

    /// Computes the delta of an operation by `author`.
    fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError>;

    /// Returns an operation with the effect of `delta`; see [`Delta::operation`]. `settles` is true if the
    /// delta settles a conflict.
    fn operation(delta: &Self::Delta, increment: Option<i64>, settles: bool) -> Option<Operation>;

    /// Returns an operation that leaves the value as it is, or `None` if the item does not exist.
    fn neutral_operation(&self) -> Option<Operation>;

    /// Applies a delta that the state has not seen.
    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &Self::Delta);

    /// Returns the value if the side `wins` wins in each cell, and the latest write behind it.
    fn value(&self, wins: Presence) -> Option<(VisibleValue<'_>, WriteId)>;

    /// Passes the live values and their writes to `part`. Regions of all releases compare these bytes.
    fn digest(&self, part: &mut dyn FnMut(&[u8]));

    /// Returns what a repetition of `delta` in another region would add again; see [`Delta::addition`].
    fn addition(_delta: &Self::Delta, _before: Option<Tally>) -> Addition {
        Addition::Nothing
    }

    /// Checks that `operation` may write the item under `key`.
    fn check_key(_key: &str, _operation: &Operation) -> Result<(), OperationError> {
        Ok(())
    }

    /// Returns a winning write that the state keeps beside its root cell.
    fn kept(&self) -> Option<&CellEntry<Self::Root>> {
        None
    }

    /// Returns the conflicts, if they span cells. Otherwise the resolver finds them cell by cell. It may stop after
    /// `leaves_max` contested leaves.
    fn own_conflicts(&self, _leaves_max: usize) -> Option<Vec<CellConflict<'_>>> {
        None
    }

    /// Counts the open conflicts if the side `wins` wins in each cell, without visiting them.
    fn open_conflict_count(&self, wins: Presence) -> usize {
        let (root, leaves) = self.cells();
        root.loser_count(wins) + leaves.map_or(0, |leaves| leaves.loser_count(wins))
    }

    /// True if a write loses to one in another cell.
    fn hides_writes(&self) -> bool {
        false
    }

    /// Updates what the state derives from its leaves, after a change through [`Self::cells_mut`]. If only one leaf
    /// has `changed`, it gets its path and the earlier leaves.
    fn reindex(&mut self, _changed: Option<(&Path, &CellMap<Self::Leaf>)>) {}

    /// Does [`Self::reindex`] after a change to any number of the leaves `before`.
    fn reindex_since(&mut self, _before: &CellMap<Self::Leaf>) {
        self.reindex(None);
    }

    /// Drops the leaves that hold only tombstones within `horizon`, unless `theirs` holds one of them.
    fn collect(&mut self, horizon: &VersionVector, portion: Portion<'_>, theirs: Option<&Self>) {
        let theirs = theirs.and_then(|theirs| theirs.cells().1);
        if let (_, Some(leaves)) = self.cells_mut() {
            leaves.collect(horizon, portion, &|path, cell| {
                theirs.is_some_and(|theirs| theirs.holds_any(path, cell))
            });
        }
    }

    /// Returns the approximate memory of the state.
    fn footprint(&self) -> Footprint {
        Footprint::of_cells(self)
    }

    /// Joins another region's state. `seen` and `other_seen` are the two contexts.
    fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        let (root, leaves) = self.cells_mut();
        let (their_root, their_leaves) = other.cells();
        root.join(seen, their_root, other_seen);
        let before = leaves.as_deref().cloned().unwrap_or_default();
        if let Some((leaves, theirs)) = leaves.zip(their_leaves) {
            leaves.join(seen, theirs, other_seen);
        }
        self.reindex_since(&before);
    }

    /// Makes two states agree by `rules`.
    fn repair(&mut self, other: &mut Self, rules: &Repair<'_>) -> Result<(), Disputed> {
        rules.cells(self, other)
    }

    /// Drops the state beside the cells that `theirs` has removed; see
    /// [`ItemState::drop_removed_writes`]. `stays` judges a write, and
    /// `is_ahead` tells whether a replica has written the item beyond the horizon.
    fn drop_removed(
        &mut self,
        _theirs: Option<&Self>,
        _stays: &dyn Fn(&Dot) -> bool,
        _is_ahead: &dyn Fn(&ReplicaId) -> bool,
    ) {
    }

    /// Estimates from above the JSON that a reader of `item` builds, whose live cells hold `content_bytes`.
    fn built_json_bytes(&self, content_bytes: usize, _item: &ItemState) -> usize {
        content_bytes
    }

    /// Estimates from above what `delta` encodes beside its writes to cells.
    fn extra_delta_bytes(_delta: &Self::Delta) -> usize {
        0
    }

    /// True if `has_seen` holds for each write that `delta` names, apart from those that it replaces.
    fn references_only(_delta: &Self::Delta, _has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        true
    }

    /// Renames the writes that `delta` names, apart from those that it replaces; see [`Delta::renamed`].
    fn rename(
        _delta: &mut Self::Delta,
        _author: ReplicaId,
        _to: &dyn Renaming,
    ) -> Result<(), Tally> {
        Ok(())
    }
}

impl TypeState {
    /// Returns the state if it is a `T`.
    pub(crate) fn of<T: Crdt>(&self) -> Option<&T> {
        dispatch!(self, TypeState(state) => (state as &dyn Any).downcast_ref())
    }

    /// Returns the state for a change if it is a `T`.
    pub(crate) fn of_mut<T: Crdt>(&mut self) -> Option<&mut T> {
        dispatch!(self, TypeState(state) => (state as &mut dyn Any).downcast_mut())
    }
}

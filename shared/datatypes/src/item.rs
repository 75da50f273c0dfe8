//! An item pairs a causal context with the state of its data type.

mod cells;
pub(crate) mod head;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId, VersionVector};

use crate::{
    Basis, CellMap, ConflictDecision, Crdt, DataType, Delta, DeltaHeader, ItemLimits, Live,
    Operation, OperationError, Path, Presence, TypeState, UndoLog, VisibleValue, WriteId,
};

/// If more than this part of the leaves change, indexing all of them anew is faster.
const REINDEXED_SHARE: usize = 8;

/// One region's state of an item. A missing item means "unknown", never "deleted".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemState {
    pub(crate) context: VersionVector,
    pub(crate) value: TypeState,
    pub(crate) deadlines: crate::Deadlines,
    pub(crate) undo: Option<Box<UndoLog>>,
}

impl ItemState {
    /// Creates an item that no change has touched.
    pub fn new(data_type: DataType) -> Self {
        let value = dispatch!(data_type, DataType::<T> => T::default().into());
        Self::from_parts(VersionVector::new(), value)
    }

    /// Rebuilds an item from its stored parts.
    pub fn from_parts(context: VersionVector, value: TypeState) -> Self {
        Self { context, value, deadlines: Vec::new(), undo: None }
    }

    /// Returns the item's version: per replica, the highest sequence that touched it.
    pub fn context(&self) -> &VersionVector {
        &self.context
    }

    /// Returns the type-specific state.
    pub fn value(&self) -> &TypeState {
        &self.value
    }

    /// Returns the data type.
    pub fn data_type(&self) -> DataType {
        self.value.data_type()
    }

    /// Returns the value if the side `wins` wins in each cell, and the latest write behind it.
    pub fn visible(&self, wins: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        dispatch!(&self.value, TypeState(state) => state.value(wins))
    }

    /// Passes the live values and their writes to `part`. It omits all that regions collect.
    pub fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        dispatch!(&self.value, TypeState(state) => state.digest(part));
        if let Some(at_ms) = self.collectable_at() {
            part(&at_ms.to_be_bytes());
        }
    }

    /// Returns the latest write that makes the item exist, and an operation that leaves its value as it is.
    pub fn latest_write(&self) -> Option<(WriteId, Operation)> {
        dispatch!(&self.value, TypeState(state) => {
            Some((state.cells().0.latest()?.written(), state.neutral_operation()?))
        })
    }

    /// Computes the delta for `operation` by `author`. `basis` is the resolver's view of this item.
    pub fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let mut delta = dispatch!(&self.value, TypeState(state) => {
            state.operate(author, operation, basis, limits)?
        });
        self.complete_clearing(&mut delta);
        Ok(delta)
    }

    /// Applies the delta of change `dot`. Returns true if it was new.
    ///
    /// A dot already in the context is ignored. So is a delta of another data type, which the caller must
    /// rule out: a table's type never changes.
    pub fn apply(&mut self, dot: Dot, stamp: HybridTimestamp, delta: &Delta) -> bool {
        let previous_seq = self.context.get(&dot.replica);
        if previous_seq >= dot.seq {
            return false;
        }
        self.apply_clearing(delta);
        let header = DeltaHeader { dot, stamp, ctx: &delta.ctx };
        dispatch!(&delta.body, DeltaBody::<T>(body) => {
            let Some(state) = self.value.of_mut::<T>() else { return false };
            state.apply(&header, body);
        });
        if let Some(decisions) = &delta.decisions {
            for (write, outcome) in &decisions.outcomes {
                let settled = ConflictDecision { by: WriteId { stamp, dot }, outcome: *outcome };
                self.settle(decisions.element.as_ref(), write, settled);
            }
        }
        self.context.learn(dot);
        self.apply_deadline(dot, previous_seq, delta);
        true
    }

    /// Joins another region's whole state of this item. A state of another data type is ignored.
    pub fn join(&mut self, other: &Self) {
        dispatch!(&mut self.value, TypeState(state) => {
            let Some(theirs) = other.value.of() else { return };
            state.join(&self.context, theirs, &other.context);
        });
        self.join_deadlines(other);
        self.context.join(&other.context);
    }
}

/// Storage keeps the leaves of a large item apart from the rest, and writes only those that have changed. These
/// methods take an item apart and put it together, whatever its data type.
impl ItemState {
    /// Returns the leaves, if the item is a `T` and that type has any.
    pub fn leaves<T: Crdt>(&self) -> Option<&CellMap<T::Leaf>> {
        self.value.of::<T>()?.cells().1
    }

    /// Replaces the leaves of a `T`, which must consist of its cells. The committed state gets `committed`. The
    /// current one shares them, except for the `tentative` cells, of which an empty one removes its leaf.
    pub fn set_leaves<T: Crdt>(
        &mut self,
        committed: CellMap<T::Leaf>,
        tentative: Vec<(Path, Live<T::Leaf>)>,
    ) {
        let changes_few = tentative.len() <= committed.len() / REINDEXED_SHARE;
        let mut rootless = T::default();
        let (_, Some(leaves)) = rootless.cells_mut() else { return };
        *leaves = committed;
        rootless.reindex(None);
        if let Some(undo) = &mut self.undo {
            Arc::make_mut(&mut undo.base).keep_only_root(rootless.clone());
        }
        for (path, cell) in tentative {
            let (_, Some(leaves)) = rootless.cells_mut() else { return };
            let before = changes_few.then(|| leaves.clone());
            leaves.update(&path, |stored| *stored = cell);
            if let Some(before) = before {
                rootless.reindex(Some((&path, &before)));
            }
        }
        if !changes_few {
            rootless.reindex(None);
        }
        self.keep_only_root(rootless);
    }

    /// Takes everything but the root cell from `rootless`.
    fn keep_only_root<T: Crdt>(&mut self, mut rootless: T) {
        if let Some(state) = self.value.of_mut::<T>() {
            core::mem::swap(rootless.cells_mut().0, state.cells_mut().0);
            *state = rootless;
        }
    }

    /// Passes `visit` each path at which the leaves of two states of one item differ, in any order. It skips the
    /// structure that they share, and ignores undo logs.
    pub fn changed_paths(&self, other: &Self, visit: &mut dyn FnMut(&Path)) {
        dispatch!(self.data_type(), DataType::<T> => {
            if let Some((ours, theirs)) = self.leaves::<T>().zip(other.leaves::<T>()) {
                ours.diff(theirs, visit);
            }
        });
    }
}

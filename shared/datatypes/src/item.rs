//! An item pairs a causal context with the state of its data type.

mod cells;
pub(crate) mod head;
mod leaves;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId, VersionVector};

use crate::{
    Basis, ConflictDecision, Crdt, DataType, Delta, DeltaHeader, ItemLimits, Operation,
    OperationError, Presence, TypeState, UndoLog, VisibleValue, WriteId,
};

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
        if self.context.contains(&dot) {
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
        self.apply_deadline(dot, delta.deadline.as_deref());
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

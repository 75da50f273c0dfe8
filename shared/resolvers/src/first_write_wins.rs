//! The smallest (stamp, replica) wins forever, which suits immutable records.
//!
//! A region refuses to overwrite or delete an item that it holds. Concurrent writes after the first are open
//! conflicts. A later epoch outranks any time, so a stranded write never displaces an acknowledged one.

use tombolo_causality::Dot;
use tombolo_datatypes::{
    Basis, CellEntry, Delta, ItemLimits, ItemState, Operation, OperationError, Write, WriteId,
};

use crate::{LostWrite, Resolver, VisibleItem, WriteView, permanent_winner};

#[derive(Debug)]
pub(crate) struct FirstWriteWins;

const ORDER: permanent_winner::WriteOrder = |one, other| {
    one.stamp.epoch().cmp(&other.stamp.epoch()).then(other.written().cmp(&one.written()))
};

fn winner(state: &ItemState) -> Option<&CellEntry<Write>> {
    permanent_winner::winner(state, ORDER)
}

impl Resolver for FirstWriteWins {
    fn join(&self, state: &mut ItemState, written: WriteId, delta: &Delta) -> bool {
        permanent_winner::join(state, ORDER, written, delta)
    }

    fn join_states(&self, state: &mut ItemState, other: &ItemState) {
        permanent_winner::join_states(state, ORDER, other);
    }

    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        winner(state).map_or(VisibleItem::Absent, |write| WriteView::new(write).visible())
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        winner(state).map(|write| write.dot).into_iter().collect()
    }

    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        let (Some(register), Some(first)) = (state.register(), winner(state)) else {
            return Vec::new();
        };
        LostWrite::against(first, register)
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the data type judges other operations")]
    fn check_operation(
        &self,
        _: &ItemState,
        operation: &Operation,
        basis: &Basis,
        _: &ItemLimits,
    ) -> Result<(), OperationError> {
        match operation {
            Operation::Delete => Err(OperationError::Immutable),
            Operation::Put(_) if basis.is_visible => Err(OperationError::AlreadyWritten),
            _ => Ok(()),
        }
    }
}

//! The smallest (stamp, replica) wins forever, which suits immutable records.
//!
//! A region that holds the item refuses to overwrite or delete it. So only concurrent writes coexist, and all
//! but the first are open conflicts. A later epoch outranks any time, so a stranded write never displaces an
//! acknowledged one.

use tombolo_causality::Dot;
use tombolo_datatypes::{
    Basis, Delta, Entry, ItemLimits, ItemState, Operation, OperationError, TypeState, Write,
    Written,
};

use crate::{Lost, Resolver, Shown, Told, keeping};

/// The `first_write_wins` resolver.
#[derive(Debug)]
pub(crate) struct FirstWriteWins;

const ORDER: keeping::Order = |one, other| {
    one.stamp.epoch().cmp(&other.stamp.epoch()).then(other.written().cmp(&one.written()))
};

fn standing(state: &ItemState) -> Option<&Entry<Write>> {
    keeping::standing(state, ORDER)
}

impl Resolver for FirstWriteWins {
    fn join(&self, state: &mut ItemState, written: Written, delta: &Delta) -> bool {
        keeping::join(state, ORDER, written, delta)
    }

    fn join_states(&self, state: &mut ItemState, other: &ItemState) {
        keeping::join_states(state, ORDER, other);
    }

    fn shown<'a>(&self, state: &'a ItemState) -> Shown<'a> {
        standing(state).map_or(Shown::Nothing, |write| Told::of(write).shown())
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        standing(state).map(|write| write.dot).into_iter().collect()
    }

    fn records<'a>(&self, state: &'a ItemState) -> Vec<Lost<'a>> {
        let (TypeState::Register(register), Some(first)) = (state.value(), standing(state)) else {
            return Vec::new();
        };
        Lost::beside(first, register)
    }

    fn permit(
        &self,
        _: &ItemState,
        operation: &Operation,
        basis: &Basis,
        _: &ItemLimits,
    ) -> Result<(), OperationError> {
        match operation {
            Operation::Delete => Err(OperationError::Immutable),
            Operation::Put(_) if basis.is_shown => Err(OperationError::AlreadyWritten),
            _ => Ok(()),
        }
    }
}

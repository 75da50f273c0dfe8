//! A flag is a boolean that regions may switch concurrently.
//!
//! Its state holds every live write, and the resolver picks the winning side. The flag exists while any write
//! is live. A DELETE removes all writes that its author holds and adds no entry.

use tombolo_causality::VersionVector;

use crate::delta::{Basis, DeltaHeader};
use crate::{DataType, Delta, DeltaBody, Live, Operation, OperationError};

/// A flag's live writes.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FlagState {
    /// The writes that no other has replaced.
    pub live: Live<bool>,
}

/// A flag's new value, or `None` if the change only removes the writes in its `ctx`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlagDelta(pub Option<bool>);

impl FlagState {
    /// Returns the value given that `wins` wins conflicts, or `None` if the flag does not exist.
    pub fn value(&self, wins: bool) -> Option<bool> {
        let has_winner = self.live.iter().any(|entry| entry.value == wins);
        let value = if has_winner { wins } else { !wins };
        (!self.live.is_empty()).then_some(value)
    }

    /// True if both values are live, or a conflict was settled.
    pub(crate) fn is_contested(&self) -> bool {
        if self.live.has_settled() {
            return true;
        }
        let mut values = self.live.iter().map(|entry| entry.value);
        values.next().is_some_and(|first| values.any(|value| value != first))
    }

    pub(crate) fn operate(
        &self,
        operation: &Operation,
        basis: Basis,
    ) -> Result<Delta, OperationError> {
        let to = match operation {
            Operation::Switch(to) => *to,
            Operation::Put(value) => match value.as_str() {
                "true" => true,
                "false" => false,
                _ => return Err(OperationError::WrongValue { data_type: DataType::Flag }),
            },
            Operation::Delete if self.live.is_empty() => return Err(OperationError::NoSuchItem),
            Operation::Delete => {
                let body = DeltaBody::Flag(FlagDelta(None));
                let mut ctx: Vec<_> = self.live.all().map(|entry| entry.dot).collect();
                ctx.sort_unstable();
                return Ok(Delta::new(ctx, body));
            }
            other => return Err(other.unsupported_by(DataType::Flag)),
        };
        Ok(Delta::new(basis.ctx, DeltaBody::Flag(FlagDelta(Some(to)))))
    }

    pub(crate) fn apply(&mut self, incoming: &DeltaHeader<'_>, delta: &FlagDelta) {
        self.live.remove(incoming.ctx);
        if let Some(to) = delta.0 {
            self.live.insert(incoming.entry(to));
        }
    }

    pub(crate) fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        self.live.join(seen, &other.live, other_seen);
    }
}

//! A flag is a boolean that regions may switch concurrently.
//!
//! Its state holds every live write, and the resolver picks the winning side. The flag exists while any write
//! is live. A DELETE removes all writes that its author holds and adds no entry.

use tombolo_causality::ReplicaId;

use crate::{
    Basis, CellDeltas, CellMap, Content, Crdt, DataType, Delta, DeltaHeader, Effect, ItemLimits,
    ItemState, Live, Operation, OperationError, Patch, PatchError, Path, Presence, VisibleValue,
    WriteId,
};

/// A flag's live writes.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FlagState {
    /// The writes that no other has replaced.
    pub live: Live<bool>,
}

/// A flag's new value, or `None` if the change only removes the writes in its `ctx`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlagDelta(pub Option<bool>);

impl ItemState {
    /// Returns true for a flag with a deadline. If a concurrent deletion arrives, its losing writes decide its expiry.
    pub fn losers_may_set_deadline(&self) -> bool {
        self.data_type() == DataType::Flag && self.may_expire()
    }
}

impl Content for bool {
    const CAN_LOSE: bool = true;
    const CAN_REMOVE: bool = false;

    fn effect<'a>(&'a self, _: Option<&'a Path>) -> Effect<'a> {
        Effect::Value(VisibleValue::Boolean(*self))
    }

    fn side(&self) -> Presence {
        if *self { Presence::Added } else { Presence::Removed }
    }

    fn operation(&self, _: Option<&Path>) -> Option<Operation> {
        Some(Operation::Switch(*self))
    }
}

impl Crdt for FlagState {
    type Delta = FlagDelta;
    type Root = bool;
    type Leaf = ();

    const NAME: &'static str = "flag";
    const PROTOCOL_MIN: u8 = 1;
    const VALUES: &'static str = "true or false";
    const OPERATIONS: &'static [&'static str] = &["enable", "disable"];

    fn cells(&self) -> (&Live<bool>, Option<&CellMap<()>>) {
        (&self.live, None)
    }

    fn cells_mut(&mut self) -> (&mut Live<bool>, Option<&mut CellMap<()>>) {
        (&mut self.live, None)
    }

    fn delta_writes(delta: &FlagDelta) -> (Option<&bool>, Option<&CellDeltas<()>>) {
        (delta.0.as_ref(), None)
    }

    fn leaves_mut(_: &mut FlagDelta) -> Option<&mut CellDeltas<()>> {
        None
    }

    fn empty_delta() -> Option<FlagDelta> {
        Some(FlagDelta(None))
    }

    fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError> {
        let (operation, operand, to) = match (patch.get("enable"), patch.get("disable")) {
            (Some(operand), None) => ("enable", *operand, true),
            (None, Some(operand)) => ("disable", *operand, false),
            _ => return Err(PatchError::Exclusive { operations: ["enable", "disable"] }),
        };
        if operand != "true" {
            return Err(PatchError::operand(operation, "true", operand));
        }
        Ok(Operation::Switch(to))
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    fn operate(
        &self,
        _: ReplicaId,
        operation: Operation,
        basis: Basis,
        _: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let to = match &operation {
            Operation::Switch(to) => *to,
            Operation::Put(value) => {
                let wrong = OperationError::WrongValue { data_type: DataType::Flag };
                value.as_str().parse().or(Err(wrong))?
            }
            Operation::Delete if self.live.is_empty() => return Err(OperationError::NoSuchItem),
            Operation::Delete => {
                let mut ctx: Vec<_> = self.live.all().map(|entry| entry.dot).collect();
                ctx.sort_unstable();
                return Ok(Delta::new(ctx, FlagDelta(None).into()));
            }
            _ => return Err(operation.unsupported_by(DataType::Flag)),
        };
        Ok(Delta::new(basis.ctx, FlagDelta(Some(to)).into()))
    }

    fn operation(delta: &FlagDelta, _: Option<i64>, settles: bool) -> Option<Operation> {
        delta.0.map(Operation::Switch).or((!settles).then_some(Operation::Delete))
    }

    fn neutral_operation(&self) -> Option<Operation> {
        self.live.latest()?.value.operation(None)
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &FlagDelta) {
        self.live.write(header, delta.0);
    }

    fn value(&self, wins: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        let winner = self.live.winner(wins)?;
        Some((VisibleValue::Boolean(winner.value), winner.written()))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        for entry in self.live.iter() {
            entry.written().digest(part);
            part(&[u8::from(entry.value)]);
        }
    }
}

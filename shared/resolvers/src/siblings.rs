//! All concurrent values stay visible until a write that has seen them replaces them.
//!
//! A write that leaves siblings is answered with all of them, because the new version covers them and the next
//! write would replace them unseen. A version without them would need single dots beside its vector, and each
//! write on it would add a sibling. A deletion concurrent with a value is hidden, and the next write removes it.
//!
//! `custom` tables keep their state in the same way. No function runs here: it combines the [inputs](Siblings::inputs)
//! for readers. `last_write_wins` joins deltas alike, so a move to `custom` rewrites no item, and commutes with
//! writes. The settled writes from before the move are no inputs. Nobody can undo their settlements any more, and
//! they would keep the item from being collected, so the next write removes them too.

use tombolo_causality::Dot;
use tombolo_datatypes::{Basis, Delta, ItemLimits, ItemState, JsonText, Operation, OperationError};

use crate::{LostWrite, Resolver, Siblings, VisibleItem, VisibleValue, WriteId};

#[derive(Debug)]
pub(crate) struct KeepSiblings;

fn bytes(value: &JsonText) -> usize {
    value.as_str().len()
}

impl<'a> Siblings<'a> {
    /// Returns the writes that a function combines, oldest first. A deletion has no value.
    ///
    /// Regions that have applied the same changes have the same inputs, unless all are deletions. Those may be
    /// collected at any time, so no function may see them alone.
    pub fn inputs(
        state: &'a ItemState,
    ) -> impl Iterator<Item = (Option<&'a JsonText>, WriteId)> + Clone {
        state.register().into_iter().flat_map(|register| Self(register).writes())
    }
}

impl Resolver for KeepSiblings {
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        let Some(register) = state.register() else { return VisibleItem::Absent };
        let siblings = Siblings(register);
        let mut values = siblings.values();
        match (values.next(), values.next()) {
            (None, _) => VisibleItem::Absent,
            (Some((value, written)), None) => {
                VisibleItem::Value(VisibleValue::Json(value), written)
            }
            (Some(_), Some(_)) => VisibleItem::Siblings(siblings),
        }
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        state.register().map(|register| register.live.dots(|_| true)).unwrap_or_default()
    }

    fn supersede_settled(&self, state: &ItemState, delta: &mut Delta) {
        let all = state.register().into_iter().flat_map(|register| register.live.all());
        for settled in all.filter(|write| !write.is_in_effect()) {
            delta.supersede(None, settled.dot);
        }
    }

    fn all_conflicts<'a>(&self, _: &'a ItemState) -> Vec<LostWrite<'a>> {
        Vec::new()
    }

    fn check_operation(
        &self,
        state: &ItemState,
        operation: &Operation,
        basis: &Basis,
        limits: &ItemLimits,
    ) -> Result<(), OperationError> {
        let (Operation::Put(_) | Operation::Delete, Some(register)) = (operation, state.register())
        else {
            return Ok(());
        };
        // Deletions count too: one that replaces nothing stays beside the values that it meant to delete.
        let live = register.live.iter();
        let remaining = live.filter(|write| basis.ctx.binary_search(&write.dot).is_err());
        let max = limits.siblings_max;
        let bytes_max = limits.conflict_bytes_max;
        if remaining.clone().count() >= max {
            return Err(OperationError::TooManySiblings { max });
        }
        let Operation::Put(value) = operation else { return Ok(()) };
        let sibling_bytes: usize =
            remaining.filter_map(|write| write.value.value.as_ref()).map(bytes).sum();
        if sibling_bytes == 0 || sibling_bytes + bytes(value) <= bytes_max {
            Ok(())
        } else {
            Err(OperationError::SiblingsTooLong { bytes_max })
        }
    }
}

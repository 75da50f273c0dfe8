//! All concurrent values stay visible until a write that has seen them replaces them.
//!
//! A deletion concurrent with a value is hidden, and the next write removes it.

use tombolo_causality::Dot;
use tombolo_datatypes::{Basis, ItemLimits, ItemState, JsonText, Operation, OperationError};

use crate::{LostWrite, Resolver, Siblings, VisibleItem, VisibleValue};

#[derive(Debug)]
pub(crate) struct KeepSiblings;

fn bytes(value: &JsonText) -> usize {
    value.as_str().len()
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
        let (max, bytes_max) = (limits.siblings_max, limits.conflict_bytes_max);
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

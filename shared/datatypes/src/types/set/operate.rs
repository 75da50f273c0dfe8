//! This module turns a patch of a set into an operation, and an operation into a delta.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::VersionVector;

use super::{Element, ElementDelta, SetDelta, SetState};
use crate::delta::leaf_bytes;
use crate::{
    Basis, Cell, Crdt, DataType, ItemLimits, JsonText, Operation, OperationError, Patch,
    PatchError, Presence,
};

impl SetState {
    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    pub(super) fn delta_of(
        &self,
        operation: &Operation,
        basis: &Basis,
    ) -> Result<SetDelta, OperationError> {
        let wins = basis.wins;
        let version = basis.version.as_ref();
        Ok(match operation {
            Operation::Elements { added, removed } => {
                // A recreated set must not inherit elements from the deleted one.
                let has_leftover = self.live.is_empty() && self.elements.present_bytes(wins) > 0;
                let leftover = has_leftover.then(|| self.added(wins)).into_iter().flatten();
                let removed = leftover.chain(removed).map(|element| (element, Presence::Removed));
                let added = added.iter().map(|element| (element, Presence::Added));
                self.delta(removed.chain(added), (wins, version), true)
            }
            Operation::Put(value) => {
                let wrong = OperationError::WrongValue { data_type: DataType::Set };
                let listed = Element::distinct(scalars(value).ok_or(wrong)?);
                let unlisted = self.added(wins).filter(|element| !listed.contains(*element));
                let removed = unlisted.map(|element| (element, Presence::Removed));
                let added = listed.iter().map(|element| (element, Presence::Added));
                self.delta(removed.chain(added), (wins, version), true)
            }
            Operation::Delete if self.live.is_empty() => return Err(OperationError::NoSuchItem),
            Operation::Delete => {
                let removed = self.added(wins).map(|element| (element, Presence::Removed));
                self.delta(removed, (wins, version), false)
            }
            _ => return Err(operation.unsupported_by(DataType::Set)),
        })
    }

    /// Builds a delta in which each write replaces its element's winners, or the writes within `version` if
    /// given. The last write to an element counts.
    fn delta<'a>(
        &self,
        writes: impl Iterator<Item = (&'a Element, Presence)>,
        (wins, version): (Presence, Option<&VersionVector>),
        exists: bool,
    ) -> SetDelta {
        let mut touched = BTreeMap::new();
        for (element, presence) in writes {
            let replaced = self.elements.get(element).map(|live| match version {
                Some(version) => {
                    live.dots(|_| true).into_iter().filter(|dot| version.contains(dot)).collect()
                }
                None => live.winning_dots(wins),
            });
            let touch =
                ElementDelta { replaced: replaced.unwrap_or_default(), content: Some(presence) };
            touched.insert(element.clone(), touch);
        }
        SetDelta { touched, exists }
    }

    /// Checks the size of the resulting set and of the delta, which may also list absent elements.
    pub(super) fn check_size(
        &self,
        delta: &SetDelta,
        wins: Presence,
        limits: &ItemLimits,
    ) -> Result<(), OperationError> {
        let mut new = 0;
        let mut added = 0;
        let mut replaced = 0;
        for (element, touch) in &delta.touched {
            let live = self.elements.get(element);
            let bytes = element.bytes();
            new += if live.is_none() { bytes } else { 0 };
            added += if touch.content == Some(Presence::Added) { bytes } else { 0 };
            replaced += if live.is_some_and(|live| live.is_present(wins)) { bytes } else { 0 };
        }
        // Every delta that recreates a set touches all of its leftover elements.
        let after = self.elements.present_bytes(wins) - replaced + added;
        if new > limits.item_bytes_max || added > 0 && after > limits.item_bytes_max {
            return Err(OperationError::ItemTooLarge { bytes_max: limits.item_bytes_max });
        }
        if leaf_bytes(&delta.touched) > limits.change_bytes_max {
            return Err(OperationError::TooLarge { bytes_max: limits.change_bytes_max });
        }
        Ok(())
    }
}

pub(super) fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError> {
    let elements = |operation| -> Result<BTreeSet<Element>, PatchError> {
        let Some(operand) = patch.get(operation) else { return Ok(BTreeSet::new()) };
        let elements = scalars(&JsonText::from_checked(operand)).map(BTreeSet::from_iter);
        elements.ok_or_else(|| PatchError::operand(operation, SetState::VALUES, operand))
    };
    let (added, removed) = (elements("add")?, elements("remove")?);
    if let Some(both) = added.iter().find(|element| element.find_same(&removed).is_some()) {
        return Err(PatchError::AddedAndRemoved { element: both.clone() });
    }
    Ok(Operation::Elements { added: Vec::from_iter(added), removed: Vec::from_iter(removed) })
}

/// Returns the elements of an array of scalars.
pub(crate) fn scalars(value: &JsonText) -> Option<Vec<Element>> {
    value.elements()?.iter().map(Element::new).collect()
}

//! This module turns a patch of a set into an operation, and an operation into a delta.

use std::collections::{BTreeMap, BTreeSet};

use super::{Element, ElementDelta, SetDelta, SetState};
use crate::json::parts;
use crate::{
    Basis, Cell, CellDeltas, Crdt, DataType, Delta, DeltaBody, ItemLimits, ItemState, JsonText,
    Operation, OperationError, Patch, PatchError, Presence,
};

impl ItemState {
    /// True if `delta` writes an element of which this set holds nothing.
    pub(crate) fn touches_absent(&self, delta: &Delta) -> bool {
        let DeltaBody::Set(delta) = &delta.body else { return false };
        delta.touched.keys().any(|element| self.cell(Some(element)).is_none())
    }

    /// Removes from `delta` the elements of which this set holds nothing.
    pub(crate) fn omit_absent(&self, delta: &mut Delta) {
        if let DeltaBody::Set(delta) = &mut delta.body {
            delta.touched.retain(|element, _| self.cell(Some(element)).is_some());
        }
    }
}

impl SetState {
    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    pub(super) fn delta_of(
        &self,
        operation: &Operation,
        basis: &Basis,
        limits: &ItemLimits,
    ) -> Result<SetDelta, OperationError> {
        let wins = basis.wins;
        let touched = match operation {
            Operation::Elements { added, removed } => {
                // A recreated set must not inherit elements from the deleted one.
                let has_leftover = self.live.is_empty() && self.elements.present_bytes(wins) > 0;
                let leftover = has_leftover.then(|| self.added(wins)).into_iter().flatten();
                let removed = leftover.chain(removed).map(|element| (element, Presence::Removed));
                let added = added.iter().map(|element| (element, Presence::Added));
                self.touched(removed.chain(added), basis, limits)?
            }
            Operation::Put(value) => {
                let wrong = OperationError::WrongValue { data_type: DataType::Set };
                let listed = Element::distinct(scalars(value).ok_or(wrong)?);
                let unlisted = self.added(wins).filter(|element| !listed.contains(*element));
                let removed = unlisted.map(|element| (element, Presence::Removed));
                let added = listed.iter().map(|element| (element, Presence::Added));
                self.touched(removed.chain(added), basis, limits)?
            }
            Operation::Delete if self.live.is_empty() => return Err(OperationError::NoSuchItem),
            Operation::Delete => {
                let removed = self.added(wins).map(|element| (element, Presence::Removed));
                self.touched(removed, basis, limits)?
            }
            _ => return Err(operation.unsupported_by(DataType::Set)),
        };
        Ok(SetDelta { touched, exists: *operation != Operation::Delete })
    }

    /// Builds a delta in which each write replaces its element's winners, or the writes within `version` if
    /// given. The last write to an element counts.
    fn touched<'a>(
        &self,
        writes: impl Iterator<Item = (&'a Element, Presence)>,
        basis: &Basis,
        limits: &ItemLimits,
    ) -> Result<CellDeltas<Presence>, OperationError> {
        let mut bytes = 0;
        let mut touched = BTreeMap::new();
        for (element, presence) in writes {
            let replaced = self.elements.get(element).map(|live| match &basis.version {
                Some(version) => {
                    live.dots(|_| true).into_iter().filter(|dot| version.contains(dot)).collect()
                }
                None => live.winning_dots(basis.wins),
            });
            let touch =
                ElementDelta { replaced: replaced.unwrap_or_default(), content: Some(presence) };
            let touch_bytes = element.bytes() + touch.bytes();
            if touched.insert(element.clone(), touch).is_none() {
                bytes += touch_bytes;
                limits.check_delta(bytes)?;
            }
        }
        Ok(touched)
    }

    /// Checks the size of the resulting set and of the delta, which may also list absent elements.
    pub(super) fn check_size(
        &self,
        delta: &SetDelta,
        wins: Presence,
        limits: &ItemLimits,
    ) -> Result<(), OperationError> {
        let touched_bytes: usize = delta.touched.keys().map(Element::bytes).sum();
        if self.elements.present_bytes(wins) + touched_bytes <= limits.item_bytes_max {
            return Ok(());
        }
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
    let texts = parts(value.as_str().strip_prefix('[')?);
    texts.map(|text| Element::new(&JsonText::from_checked(text))).collect()
}

//! This module turns an operation on a set into a delta.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::VersionVector;

use super::{Element, ElementDelta, Presence, SetDelta, SetState, winning_presence};
use crate::delta::DOT_BYTES;
use crate::{Basis, DataType, ItemLimits, JsonText, Operation, OperationError};

/// The overhead of an element beyond its text, in a delta and in a row.
const ELEMENT_BYTES: usize = 24;

impl SetState {
    pub(crate) fn operate(
        &self,
        operation: &Operation,
        basis: &Basis,
        limits: &ItemLimits,
    ) -> Result<SetDelta, OperationError> {
        let (wins, version) = (basis.wins, basis.version.as_ref());
        let delta = match operation {
            Operation::Elements { added, removed } => {
                // A recreated set must not inherit elements from the deleted one.
                let leftover = self.added(wins).filter(|_| self.live.is_empty());
                let removed = leftover.chain(removed).map(|element| (element, Presence::Removed));
                let added = added.iter().map(|element| (element, Presence::Added));
                self.delta(removed.chain(added), (wins, version), true)
            }
            Operation::Put(value) => {
                let listed = listed(value)?;
                let unlisted = self.added(wins).filter(|element| !listed.contains(*element));
                let removed = unlisted.map(|element| (element, Presence::Removed));
                let added = listed.iter().map(|element| (element, Presence::Added));
                self.delta(removed.chain(added), (wins, version), true)
            }
            Operation::Delete if self.live.is_empty() => return Err(OperationError::NoSuchItem),
            Operation::Delete => {
                let removed = self.present(wins).map(|element| (element, Presence::Removed));
                self.delta(removed, (wins, version), false)
            }
            other => return Err(other.unsupported_by(DataType::Set)),
        };
        self.check_size(&delta, wins, limits.value_bytes_max)?;
        Ok(delta)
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
            let replaced = self.elements.get(element).map(|live| {
                let winner = winning_presence(live, wins);
                let mut replaced =
                    live.dots(|presence| version.is_some() || Some(*presence) == winner);
                replaced.retain(|dot| version.is_none_or(|version| version.contains(dot)));
                replaced
            });
            let touch =
                ElementDelta { replaced: replaced.unwrap_or_default(), presence: Some(presence) };
            touched.insert(element.clone(), touch);
        }
        SetDelta { touched, exists }
    }

    /// Checks the size of the resulting set and of the delta, which may also list absent elements.
    fn check_size(
        &self,
        delta: &SetDelta,
        wins: Presence,
        bytes_max: usize,
    ) -> Result<(), OperationError> {
        let too_large = Err(OperationError::TooLarge { bytes_max });
        let new = delta.touched.keys().filter(|element| !self.elements.contains_key(*element));
        let new: usize = new.map(element_bytes).sum();
        if new > bytes_max || delta.bytes() > ItemLimits::CHANGE_VALUES_MAX * bytes_max {
            return too_large;
        }
        let added = delta.touched.iter().filter(|(_, t)| t.presence == Some(Presence::Added));
        let added: usize = added.map(|(element, _)| element_bytes(element)).sum();
        if added == 0 {
            return Ok(());
        }
        let others = self.present(wins).filter(|element| !delta.touched.contains_key(*element));
        let others: usize = others.map(element_bytes).sum();
        if others + added > bytes_max { too_large } else { Ok(()) }
    }
}

impl SetDelta {
    /// Estimates the encoded size from above.
    pub(crate) fn bytes(&self) -> usize {
        let touched = self.touched.iter();
        touched
            .map(|(element, touch)| element_bytes(element) + DOT_BYTES * touch.replaced.len())
            .sum()
    }
}

pub(crate) fn element_bytes(element: &Element) -> usize {
    element.text().as_str().len() + ELEMENT_BYTES
}

/// Returns the distinct elements of an array of scalars.
fn listed(value: &JsonText) -> Result<BTreeSet<Element>, OperationError> {
    let elements: Option<Option<Vec<_>>> =
        value.elements().map(|all| all.iter().map(Element::new).collect());
    let elements = elements.flatten();
    elements.map(Element::distinct).ok_or(OperationError::WrongValue { data_type: DataType::Set })
}

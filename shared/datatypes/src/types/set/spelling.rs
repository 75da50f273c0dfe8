//! A number has several spellings: 5, 5.0 and 5e0 are one element to every client.
//!
//! The state keeps each spelling with its own adds and removals, so that all releases compute the same states
//! and digests. Only operations and reads unify them:
//!
//! - Adding a number uses the set's spellings of it, or the client's if the set has none.
//! - Putting a set writes the listed spellings and removes the others.
//! - Removing a number removes the set's spellings and the client's.
//! - A reader sees a number once, in its first present spelling.
//!
//! So a concurrent add and removal normally meet in one spelling, and the resolver decides. They miss each
//! other if the add uses a spelling that the removing region neither held nor named. The number is then
//! present under either resolver.

use std::collections::BTreeSet;

use super::{Element, SetState};
use crate::{ItemState, Operation, Presence, TypeState};

/// The elements of a set that are present.
#[derive(Clone, Copy, Debug, Eq)]
pub struct VisibleSet<'a> {
    pub(super) state: &'a SetState,
    pub(super) wins: Presence,
}

/// Compares the elements, whatever tombstones their sets hold.
impl PartialEq for VisibleSet<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.elements().eq(other.elements())
    }
}

impl<'a> VisibleSet<'a> {
    /// Returns the elements in JSON order. A number appears once, however many spellings it has.
    pub fn elements(self) -> impl Iterator<Item = &'a Element> {
        let mut before: Option<&Element> = None;
        self.state.added(self.wins).filter(move |element| {
            let is_new = before.is_none_or(|before| !before.is_same(element));
            before = Some(element);
            is_new
        })
    }

    /// Estimates the length of the set's JSON from above, without visiting its elements.
    pub fn bytes(self) -> usize {
        self.state.elements.present_bytes(self.wins)
    }
}

impl ItemState {
    /// Rewrites a client's operation to use the item's spellings of its numbers.
    pub fn respell(&self, operation: Operation) -> Operation {
        let TypeState::Set(set) = &self.value else { return operation };
        let Operation::Elements { added, removed } = operation else { return operation };
        let added = set.respell_elements(Element::distinct(added));
        let removed = removed.into_iter().flat_map(|element| {
            let mut spellings = set.spellings(&element);
            spellings.push(element);
            spellings
        });
        Operation::Elements { added: added.into_iter().collect(), removed: removed.collect() }
    }
}

impl SetState {
    /// Replaces each number in `elements` with this set's spellings of it, if any.
    fn respell_elements(&self, elements: BTreeSet<Element>) -> BTreeSet<Element> {
        let respelled = elements.into_iter().flat_map(|element| {
            let spellings = self.spellings(&element);
            if spellings.is_empty() { vec![element] } else { spellings }
        });
        respelled.collect()
    }

    /// Returns the spellings of a number that have a live add. Other elements have none.
    fn spellings(&self, element: &Element) -> Vec<Element> {
        if !element.text().is_number() || self.live.is_empty() {
            return Vec::new();
        }
        let all = self.elements.around(element, |other| other.is_same(element));
        let added = all.filter(|(_, live)| live.is_present(Presence::Added));
        added.map(|(element, _)| element.clone()).collect()
    }
}

//! One number in several digits: 5, 5.0 and 5e0 are one element to every client.
//!
//! The state keeps each as it was sent, with its own addings and removings, so that regions of every
//! version have the same states and digests. Only what is asked and what is shown treat them as one:
//!
//! - Adding a number writes the digits that the set has for it, or its own where the set has none.
//! - Putting a set writes the listed digits, and removes the numbers that it had in others.
//! - Removing a number removes it in all digits that the set has for it, and in its own.
//! - A reader sees a number once, in the first of the digits in which it is present.
//!
//! So an adding and a removing at the same time meet in the same digits, and the resolver decides
//! between them. They miss each other where one writes digits that the other's region did not have and
//! the removing did not name: the number is then present under either resolver.

use std::collections::BTreeSet;

use super::{Element, Presence, SetState};
use crate::Operation;

impl SetState {
    /// The elements that a reader sees where `wins` prevails, in order, each once.
    pub fn shown(&self, wins: Presence) -> impl Iterator<Item = &Element> + Clone {
        let mut before: Option<&Element> = None;
        self.present(wins).filter(move |element| {
            let is_new = before.is_none_or(|before| !before.is_same(element));
            before = Some(element);
            is_new
        })
    }

    /// What `operation` asks, in the digits that this set has for its numbers.
    #[must_use]
    pub fn in_its_digits(&self, operation: Operation) -> Operation {
        let Operation::Elements { added, removed } = operation else { return operation };
        let added = self.in_own_digits(Element::each_once(added));
        let removed = removed.into_iter().flat_map(|element| {
            let mut digits = self.digits(&element);
            digits.push(element);
            digits
        });
        Operation::Elements { added: added.into_iter().collect(), removed: removed.collect() }
    }

    /// `elements`, the numbers among them in the digits that this set has for them, if it has any.
    fn in_own_digits(&self, elements: BTreeSet<Element>) -> BTreeSet<Element> {
        let in_own = elements.into_iter().flat_map(|element| {
            let digits = self.digits(&element);
            if digits.is_empty() { vec![element] } else { digits }
        });
        in_own.collect()
    }

    /// The digits in which an adding of a number lives; nothing for any other element.
    fn digits(&self, element: &Element) -> Vec<Element> {
        if !element.text().is_number() || self.live.is_empty() {
            return Vec::new();
        }
        let before = self.elements.range(..element).rev();
        let before = before.take_while(|(other, _)| other.is_same(element));
        let after = self.elements.range(element..);
        let all = before.chain(after.take_while(|(other, _)| other.is_same(element)));
        let added = all.filter(|(_, live)| live.iter().any(|e| e.value == Presence::Added));
        added.map(|(element, _)| element.clone()).collect()
    }
}

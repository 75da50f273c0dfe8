//! Flags and set elements are on or off. The resolver picks the winning side between concurrent writes.
//!
//! A write replaces the value that it saw, and a losing write never wins again by itself. So only writes that
//! no other write has seen count.
//!
//! A number is one element however it is spelled. Under remove-wins, a number with several spellings is not
//! checked: a removal misses an add whose spelling its region lacked.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_datatypes::{Element, JsonText};
use tombolo_resolvers::ResolverKind;

use super::item::{Item, Told};
use super::seen::Seen;
use super::values::Objection;
use super::{Asked, Operation, Promise};

/// The writes that add (true) or remove (false) an element.
type Said = Vec<(usize, bool)>;

/// Checks the elements of one set.
#[derive(Debug)]
pub(super) struct Elements<'a> {
    item: &'a Item<'a>,
    said: BTreeMap<Element, Said>,
    /// All elements in their written spellings.
    digits: BTreeSet<Element>,
}

/// Returns the side that all writes share, or the winning side if they differ.
fn stands(resolver: ResolverKind, mut sides: impl Iterator<Item = bool>) -> Option<bool> {
    let wins = matches!(resolver, ResolverKind::AddWins | ResolverKind::EnableWins);
    let first = sides.next()?;
    Some(if first == wins || sides.any(|side| side == wins) { wins } else { !wins })
}

/// Returns the violation in a flag's visible value, if any.
pub(super) fn flag_objection(
    item: &Item<'_>,
    told: &Told<'_>,
    shown: &[String],
) -> Option<Objection> {
    if item.uncertain(told.operation).next().is_some()
        || item.may_be_settled(&told.seen, told.operation)
    {
        return None;
    }
    let side = |place| match item.asked(place) {
        Asked::Switch(on) => Some(*on),
        Asked::Put(value) => Some(value == "true"),
        _ => None,
    };
    let expected = stands(item.resolver, told.latest.iter().copied().filter_map(side));
    let expected: Vec<_> = expected.iter().map(bool::to_string).collect();
    differs(shown, &expected, || format!("{shown:?} is not {expected:?}"))
}

/// Classifies a mismatch as a lost, resurrected or superseded value.
fn differs(
    shown: &[String],
    expected: &[String],
    detail: impl Fn() -> String,
) -> Option<Objection> {
    let promise = match (shown, expected) {
        _ if shown == expected => return None,
        ([], _) => Promise::NothingLost,
        (_, []) => Promise::NothingDeleted,
        _ => Promise::NothingReplaced,
    };
    Some((promise, detail()))
}

impl<'a> Elements<'a> {
    pub(super) fn of(item: &'a Item<'_>) -> Self {
        let mut elements = Self { item, said: BTreeMap::new(), digits: BTreeSet::new() };
        let named: Vec<_> = item.writes.iter().map(|w| named(&w.operation.asked)).collect();
        let all: BTreeSet<_> = named.iter().flatten().map(|(element, _)| element.clone()).collect();
        for element in Element::each_once(all.clone()) {
            let mut said = Said::new();
            for (place, named) in named.iter().enumerate() {
                let named = named.iter().find(|(named, _)| named.is_same(&element));
                let side = named.map(|(_, side)| *side);
                let side = side.or_else(|| {
                    // A put or delete removes the visible elements that it does not list.
                    let clears = matches!(item.asked(place), Asked::Put(_) | Asked::Delete);
                    let seen = &item.writes[place].seen;
                    (clears && elements.is_there(&said, seen) == Some(true)).then_some(false)
                });
                said.extend(side.map(|side| (place, side)));
            }
            elements.said.insert(element, said);
        }
        elements.digits = all;
        elements
    }

    /// Returns whether the element is present after the writes in `seen`, or `None` if none touches it.
    fn is_there(&self, said: &[(usize, bool)], seen: &Seen) -> Option<bool> {
        let item = self.item;
        let said = || said.iter().filter(|(place, _)| item.has(seen, *place));
        let mut replaced = Seen::default();
        said().for_each(|(place, _)| replaced.join(&item.writes[*place].seen));
        let latest = said().filter(|(place, _)| !item.has(&replaced, *place));
        stands(item.resolver, latest.map(|(_, side)| *side))
    }

    pub(super) fn objection(&self, told: &Told<'_>, shown: &[String]) -> Option<Objection> {
        let Self { item, said, .. } = self;
        if item.may_be_settled(&told.seen, told.operation) {
            return None;
        }
        let uncertain: Vec<&Operation> = item.uncertain(told.operation).collect();
        if uncertain.iter().any(|other| matches!(other.asked, Asked::Put(_) | Asked::Delete)) {
            return None;
        }
        let exists = told.latest.iter().any(|place| *item.asked(*place) != Asked::Delete);
        let Some(text) = shown.first() else {
            let detail = || "a set that was written is not there".to_owned();
            return exists.then(|| (Promise::NothingLost, detail()));
        };
        if !exists && uncertain.is_empty() {
            return Some((Promise::NothingDeleted, format!("{text}, and nothing is left of it")));
        }
        let shown = JsonText::from_checked(text).elements().unwrap_or_default();
        let shown: BTreeSet<_> = shown.iter().filter_map(Element::new).collect();
        let uncertain: BTreeSet<_> =
            uncertain.iter().flat_map(|other| named(&other.asked)).map(|(e, _)| e).collect();
        let all = shown.iter().chain(said.keys());
        let mut certain = all.filter(|element| element.find_same(&uncertain).is_none());
        certain.find_map(|element| {
            let said = said.iter().find(|(other, _)| other.is_same(element));
            let expected = said.and_then(|(_, said)| self.is_there(said, &told.seen));
            let promise = match (element.find_same(&shown).is_some(), expected) {
                (true, None) => Promise::NothingInvented,
                _ if self.is_beyond_judgement(element) => return None,
                (true, Some(false)) => Promise::NothingDeleted,
                (false, Some(true)) => Promise::NothingLost,
                _ => return None,
            };
            Some((promise, format!("{} in {text}", element.text().as_str())))
        })
    }

    fn is_beyond_judgement(&self, element: &Element) -> bool {
        let written = self.digits.iter().filter(|other| other.is_same(element));
        self.item.resolver == ResolverKind::RemoveWins && written.count() > 1
    }
}

/// Returns the elements that a write lists, with true for added ones.
fn named(asked: &Asked) -> Vec<(Element, bool)> {
    let element = |text: &String| Element::from_checked(text);
    match asked {
        Asked::Elements { added, removed } => {
            let removed = removed.iter().map(element).map(|element| (element, false));
            added.iter().map(element).map(|element| (element, true)).chain(removed).collect()
        }
        Asked::Put(list) => {
            let listed = JsonText::from_checked(list).elements().unwrap_or_default();
            listed.iter().filter_map(Element::new).map(|element| (element, true)).collect()
        }
        _ => Vec::new(),
    }
}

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

use super::item::{ItemHistory, SeenWrites, VersionedAnswer};
use super::values::ValueViolation;
use super::{Operation, Promise, RecordedRequest};

/// The writes that add (true) or remove (false) an element.
type ElementUpdates = Vec<(usize, bool)>;

#[derive(Debug)]
pub(super) struct SetChecker<'a> {
    item: &'a ItemHistory<'a>,
    updates: BTreeMap<Element, ElementUpdates>,
    /// All elements in their written spellings.
    spellings: BTreeSet<Element>,
}

/// Returns the side that all writes share, or the winning side if they differ.
fn winning_side(resolver: ResolverKind, mut sides: impl Iterator<Item = bool>) -> Option<bool> {
    let wins = matches!(resolver, ResolverKind::AddWins | ResolverKind::EnableWins);
    let first = sides.next()?;
    Some(if first == wins || sides.any(|side| side == wins) { wins } else { !wins })
}

/// Returns the violation in a flag's visible value, if any.
pub(super) fn check_flag(
    item: &ItemHistory<'_>,
    observed: &VersionedAnswer<'_>,
    shown: &[String],
) -> Option<ValueViolation> {
    if item.uncertain(observed.operation).next().is_some()
        || item.may_be_settled(&observed.seen, observed.operation)
    {
        return None;
    }
    let side = |index| match item.request(index) {
        RecordedRequest::Switch(on) => Some(*on),
        RecordedRequest::Put(value) => Some(value == "true"),
        _ => None,
    };
    let expected = winning_side(item.resolver, observed.latest.iter().copied().filter_map(side));
    let expected: Vec<_> = expected.iter().map(bool::to_string).collect();
    differs(shown, &expected, || format!("got {shown:?}, expected {expected:?}"))
}

/// Classifies a mismatch as a lost, resurrected or superseded value.
fn differs(
    shown: &[String],
    expected: &[String],
    detail: impl Fn() -> String,
) -> Option<ValueViolation> {
    let promise = match (shown, expected) {
        _ if shown == expected => return None,
        ([], _) => Promise::NothingLost,
        (_, []) => Promise::NothingDeleted,
        _ => Promise::NothingReplaced,
    };
    Some((promise, detail()))
}

impl<'a> SetChecker<'a> {
    pub(super) fn new(item: &'a ItemHistory<'_>) -> Self {
        let mut elements = Self { item, updates: BTreeMap::new(), spellings: BTreeSet::new() };
        let named: Vec<_> = item.writes.iter().map(|w| named(&w.operation.asked)).collect();
        let all: BTreeSet<_> = named.iter().flatten().map(|(element, _)| element.clone()).collect();
        for element in Element::distinct(all.clone()) {
            let mut updates = ElementUpdates::new();
            for (index, named) in named.iter().enumerate() {
                let named = named.iter().find(|(named, _)| named.is_same(&element));
                let side = named.map(|(_, side)| *side);
                let side = side.or_else(|| {
                    // A put or delete removes the visible elements that it does not list.
                    let clears = matches!(
                        item.request(index),
                        RecordedRequest::Put(_) | RecordedRequest::Delete
                    );
                    let seen = &item.writes[index].seen;
                    (clears && elements.is_present(&updates, seen) == Some(true)).then_some(false)
                });
                updates.extend(side.map(|side| (index, side)));
            }
            elements.updates.insert(element, updates);
        }
        elements.spellings = all;
        elements
    }

    /// Returns whether the element is present after the writes in `seen`, or `None` if none touches it.
    fn is_present(&self, updates: &[(usize, bool)], seen: &SeenWrites) -> Option<bool> {
        let item = self.item;
        let updates = || updates.iter().filter(|(index, _)| item.has(seen, *index));
        let mut replaced = SeenWrites::default();
        updates().for_each(|(index, _)| replaced.join(&item.writes[*index].seen));
        let latest = updates().filter(|(index, _)| !item.has(&replaced, *index));
        winning_side(item.resolver, latest.map(|(_, side)| *side))
    }

    pub(super) fn check(
        &self,
        observed: &VersionedAnswer<'_>,
        shown: &[String],
    ) -> Option<ValueViolation> {
        let Self { item, updates, .. } = self;
        if item.may_be_settled(&observed.seen, observed.operation) {
            return None;
        }
        let uncertain: Vec<&Operation> = item.uncertain(observed.operation).collect();
        if uncertain
            .iter()
            .any(|other| matches!(other.asked, RecordedRequest::Put(_) | RecordedRequest::Delete))
        {
            return None;
        }
        let exists =
            observed.latest.iter().any(|index| *item.request(*index) != RecordedRequest::Delete);
        let Some(text) = shown.first() else {
            let detail = || "a written set is missing".to_owned();
            return exists.then(|| (Promise::NothingLost, detail()));
        };
        if !exists && uncertain.is_empty() {
            return Some((
                Promise::NothingDeleted,
                format!("the set shows {text} although it was deleted"),
            ));
        }
        let shown = JsonText::from_checked(text).elements().unwrap_or_default();
        let shown: BTreeSet<_> = shown.iter().filter_map(Element::new).collect();
        let uncertain: BTreeSet<_> =
            uncertain.iter().flat_map(|other| named(&other.asked)).map(|(e, _)| e).collect();
        let all = shown.iter().chain(updates.keys());
        let mut certain = all.filter(|element| element.find_same(&uncertain).is_none());
        certain.find_map(|element| {
            let updates = updates.iter().find(|(other, _)| other.is_same(element));
            let expected =
                updates.and_then(|(_, updates)| self.is_present(updates, &observed.seen));
            let promise = match (element.find_same(&shown).is_some(), expected) {
                (true, None) => Promise::NothingInvented,
                _ if self.is_ambiguous(element) => return None,
                (true, Some(false)) => Promise::NothingDeleted,
                (false, Some(true)) => Promise::NothingLost,
                _ => return None,
            };
            Some((
                promise,
                format!("element {} has the wrong membership in {text}", element.text().as_str()),
            ))
        })
    }

    fn is_ambiguous(&self, element: &Element) -> bool {
        let written = self.spellings.iter().filter(|other| other.is_same(element));
        self.item.resolver == ResolverKind::RemoveWins && written.count() > 1
    }
}

/// Returns the elements that a write lists, with true for added ones.
fn named(request: &RecordedRequest) -> Vec<(Element, bool)> {
    let element = |text: &String| Element::from_checked(text);
    match request {
        RecordedRequest::Elements { added, removed } => {
            let removed = removed.iter().map(element).map(|element| (element, false));
            added.iter().map(element).map(|element| (element, true)).chain(removed).collect()
        }
        RecordedRequest::Put(list) => {
            let listed = JsonText::from_checked(list).elements().unwrap_or_default();
            listed.iter().filter_map(Element::new).map(|element| (element, true)).collect()
        }
        _ => Vec::new(),
    }
}

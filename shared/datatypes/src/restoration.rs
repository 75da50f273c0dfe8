//! Pairs of a lost write and the write that restored it.
//!
//! The entry of a lost write keeps only the last decision about it. If one region restores it while another
//! dismisses it, that may be the dismissal, and yet the restored value stands. Covered entries still name the
//! restoring write, and the lost write is then found by its value. Among equal values the one that was
//! settled first counts as restored.

use std::collections::BTreeSet;

use tombolo_causality::Dot;

use crate::{Element, Entry, ItemState, Live, Outcome, Presence, TypeState, Write, Written};

/// A lost write, and the one that wrote its value anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restoration<'a> {
    /// The set's element that both wrote; nothing where they wrote the item itself.
    pub element: Option<&'a Element>,
    /// The lost write.
    pub lost: Written,
    /// The restoring write. It may have been replaced since.
    pub by: Written,
}

/// The content of a write.
pub trait Restorable {
    /// Whether restoring `self` writes `other`.
    fn is_restored_as(&self, other: &Self) -> bool;
}

impl Restorable for Write {
    fn is_restored_as(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl Restorable for Presence {
    fn is_restored_as(&self, other: &Self) -> bool {
        self == other
    }
}

impl Restorable for bool {
    fn is_restored_as(&self, other: &Self) -> bool {
        self == other
    }
}

impl<T: Restorable> Live<T> {
    /// All entries, earliest first, each with what became of it: it is restored for as long as a write
    /// is in effect that restored it, whatever was decided at the same time.
    pub fn outcomes(&self) -> impl Iterator<Item = (&Entry<T>, Outcome)> + Clone {
        let restored: BTreeSet<Dot> = self
            .outdated_restorations()
            .filter(|(_, by)| by.is_in_effect())
            .map(|(lost, _)| lost.dot)
            .collect();
        self.all().map(move |entry| {
            let is_restored = restored.contains(&entry.dot);
            (entry, if is_restored { Outcome::Restored } else { entry.outcome() })
        })
    }

    fn restorations<'a>(
        &'a self,
        element: Option<&'a Element>,
    ) -> impl Iterator<Item = Restoration<'a>> {
        let told = self.settled_as(Outcome::Restored);
        let outdated = self.outdated_restorations().map(|(lost, by)| (lost, by.written()));
        told.chain(outdated).map(move |(lost, by)| Restoration {
            element,
            lost: lost.written(),
            by,
        })
    }

    /// The entries of an outcome, each with the change that decided it.
    fn settled_as(&self, outcome: Outcome) -> impl Iterator<Item = (&Entry<T>, Written)> {
        self.all().filter_map(move |entry| {
            let settled = entry.settled.as_ref().filter(|settled| settled.outcome == outcome)?;
            Some((entry, settled.by))
        })
    }

    /// Lost writes about which something later was decided than what restored them, each with the
    /// write that did.
    fn outdated_restorations(&self) -> impl Iterator<Item = (&Entry<T>, &Entry<T>)> {
        let deciding =
            |outcome| -> BTreeSet<Written> { self.settled_as(outcome).map(|(_, by)| by).collect() };
        let outdated = &deciding(Outcome::Covered) - &deciding(Outcome::Restored);
        outdated.into_iter().filter_map(|by| {
            let by = self.all().find(|entry| entry.written() == by)?;
            let decided = self.all().filter_map(|lost| Some((lost, lost.settled.as_ref()?)));
            let restored = decided.filter(|(lost, settled)| {
                lost.written() < by.written()
                    && settled.by > by.written()
                    && settled.outcome != Outcome::Covered
                    && lost.value.is_restored_as(&by.value)
            });
            let (lost, _) = restored.min_by_key(|(_, settled)| settled.by)?;
            Some((lost, by))
        })
    }
}

impl ItemState {
    /// All restored writes, each with the write that restored it.
    pub fn restorations(&self) -> Vec<Restoration<'_>> {
        match &self.value {
            TypeState::Register(register) => register.live.restorations(None).collect(),
            TypeState::Counter(_) => Vec::new(),
            TypeState::Set(set) => {
                let elements = set.elements.iter();
                elements.flat_map(|(element, live)| live.restorations(Some(element))).collect()
            }
            TypeState::Flag(flag) => flag.live.restorations(None).collect(),
        }
    }
}

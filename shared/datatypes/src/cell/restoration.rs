//! This module pairs each restored write with the write that restored it.
//!
//! An entry keeps only its latest decision. After a concurrent restore and dismissal, that may be the
//! dismissal although the restored value wins. Covered entries still name the restoring write, so the lost
//! write is found by its value. Among equal values, the one settled first counts as restored.

use std::collections::BTreeSet;

use tombolo_causality::Dot;

use crate::{CellEntry, Content, Live, Outcome, Path, WriteId};

/// A lost write and the write that restored its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restoration<'a> {
    /// The path written, or `None` for the item itself.
    pub element: Option<&'a Path>,
    /// The lost write.
    pub lost: WriteId,
    /// The restoring write. It may have been replaced since.
    pub by: WriteId,
}

impl<T: Content> Live<T> {
    /// Returns all entries with their outcomes, earliest first. An entry counts as restored while its
    /// restoring write is in effect, despite any concurrent decision.
    pub fn outcomes(&self) -> impl Iterator<Item = (&CellEntry<T>, Outcome)> + Clone {
        let in_effect = self.outdated_restorations().filter(|(_, by)| by.is_in_effect());
        let restored: BTreeSet<Dot> = set_of(in_effect.map(|(lost, _)| lost.dot));
        self.all().map(move |entry| {
            let is_restored = restored.contains(&entry.dot);
            (entry, if is_restored { Outcome::Restored } else { entry.outcome() })
        })
    }

    /// Returns the restored writes, each with its restoring write.
    pub(super) fn restored(&self) -> impl Iterator<Item = (WriteId, WriteId)> {
        let recorded = self.settled_as(Outcome::Restored);
        let outdated = self.outdated_restorations().map(|(lost, by)| (lost, by.written()));
        recorded.chain(outdated).map(|(lost, by)| (lost.written(), by))
    }

    /// Returns the entries with `outcome`, each with the deciding change.
    fn settled_as(&self, outcome: Outcome) -> impl Iterator<Item = (&CellEntry<T>, WriteId)> {
        self.all().filter_map(move |entry| {
            let settled = entry.settled.as_ref().filter(|settled| settled.outcome == outcome)?;
            Some((entry, settled.by))
        })
    }

    /// Returns the restored writes whose decision was later overwritten, each with its restoring write.
    fn outdated_restorations(&self) -> impl Iterator<Item = (&CellEntry<T>, &CellEntry<T>)> {
        let deciding = |outcome| set_of(self.settled_as(outcome).map(|(_, by)| by));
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

/// Collects a set. `collect` would compile a sort for each type of content.
fn set_of<T: Ord>(items: impl Iterator<Item = T>) -> BTreeSet<T> {
    let mut set = BTreeSet::new();
    set.extend(items);
    set
}

//! Two regions put one document of 20,000 fields at once. The loser counts as one write, so its 20,000 conflicts stay.
//!
//! Every later read and write counts the conflicts, and every write asks whether any must go. An index answers both
//! without visiting them.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::Dot;

use super::Tree;
use crate::ordered_map::OrderedMap;
use crate::{ItemState, Live, Outcome, Path, VisibleValue, memory};

/// The open conflicts of a document. They are a function of its cells.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenConflicts {
    cells: OrderedMap<Path, Arc<[OpenConflict]>>,
    /// The number of conflicts of each losing change.
    changes: OrderedMap<Dot, usize>,
    count: usize,
    value_bytes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct OpenConflict {
    dot: Dot,
    value_bytes: usize,
}

impl ItemState {
    /// Returns the summary of a document's open conflicts. Other data types give `None`.
    pub fn open_conflicts(&self) -> Option<&OpenConflicts> {
        Some(&self.document()?.tree.open_conflicts)
    }
}

impl OpenConflicts {
    /// Returns their number.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns the [size](VisibleValue::own_bytes) of the lost values.
    pub fn value_bytes(&self) -> usize {
        self.value_bytes
    }

    /// Returns the number of changes that have lost in some field.
    pub fn change_count(&self) -> usize {
        self.changes.len()
    }

    /// Returns the changes that have lost in some field.
    pub fn changes(&self) -> impl Iterator<Item = &Dot> {
        self.changes.keys()
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.cells.memory_bytes()
            + self.changes.memory_bytes()
            + self.count * memory::shared(size_of::<OpenConflict>())
    }

    fn set(&mut self, path: &Path, open_conflicts: &[OpenConflict]) {
        let before = self.cells.get(path).cloned().unwrap_or_default();
        if *before == *open_conflicts {
            return;
        }
        for conflict in open_conflicts {
            self.value_bytes += conflict.value_bytes;
            self.changes
                .insert(conflict.dot, self.changes.get(&conflict.dot).map_or(1, |count| count + 1));
        }
        for conflict in &*before {
            self.value_bytes -= conflict.value_bytes;
            if let Some(count @ 2..) = self.changes.remove(&conflict.dot) {
                self.changes.insert(conflict.dot, count - 1);
            }
        }
        self.count = self.count + open_conflicts.len() - before.len();
        if open_conflicts.is_empty() {
            self.cells.remove(path);
        } else {
            self.cells.insert(path.clone(), open_conflicts.into());
        }
    }
}

impl Tree {
    /// Finds the conflicts and the needless writes again, after a change at or beneath `path`.
    pub(super) fn find_open_conflicts(&mut self, path: &Path) {
        let indexes = [&self.hidden, &self.needless, self.cells.marked_paths()];
        if self.open_conflicts.count == 0 && indexes.iter().all(|index| index.len() == 0) {
            return;
        }
        let beneath = indexes.into_iter().flat_map(|index| within(index, path));
        let mut paths: BTreeSet<_> =
            beneath.chain(within(&self.open_conflicts.cells, path)).cloned().collect();
        // Whether a container's marker is listed depends on the writes beneath it.
        let above = path.descent().chain([Path::document()]);
        paths.extend(above.filter(|above| indexes.iter().any(|index| index.get(above).is_some())));
        for path in paths.into_iter().filter(|path| !path.is_deletions()) {
            let field = self.field(&path);
            let mut open_conflicts = Vec::new();
            for (entry, outcome) in field.cell.into_iter().flat_map(Live::outcomes) {
                if outcome == Outcome::Open && field.loses(entry) {
                    let value_bytes = entry.value.kind.value().map_or(0, VisibleValue::own_bytes);
                    open_conflicts.push(OpenConflict { dot: entry.dot, value_bytes });
                }
            }
            let has_needless = self.hidden.get(&path).is_some() && !field.needless().is_empty();
            self.open_conflicts.set(&path, &open_conflicts);
            if has_needless {
                self.needless.add(path);
            } else {
                self.needless.remove(&path);
            }
        }
    }
}

/// Returns the keys of `index` at and beneath `path`.
pub(super) fn within<'a, V: Clone>(
    index: &'a OrderedMap<Path, V>,
    path: &'a Path,
) -> impl Iterator<Item = &'a Path> {
    let paths = index.seek(&|other| other < path).map(|(other, _)| other);
    paths.take_while(|other| path.contains(other))
}

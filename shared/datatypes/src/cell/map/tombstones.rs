//! Garbage collection drops the cells that hold only tombstones within the horizon.
//!
//! An index lists such cells by their latest change, so collection does not visit those that must still wait.

use core::ops::Range;
use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};

use super::CellMap;
use crate::ordered_map::OrderedMap;
use crate::{Content, Live, Path};

/// Dropping one cell from its trees takes about as long as copying this many into new ones.
const COPIES_PER_DROP: usize = 8;

/// The leaves that one collection looks at.
#[derive(Clone, Copy, Debug)]
pub enum Portion<'a> {
    /// Any leaves, until it has dropped this many.
    UpTo(usize),
    /// The leaves that bear on a write to these paths.
    Touched(&'a [&'a Path]),
}

impl<T: Content> CellMap<T> {
    /// Drops the removed cells of `portion` that lie within `horizon`, unless `is_retained`.
    pub(crate) fn collect(
        &mut self,
        horizon: &VersionVector,
        portion: Portion<'_>,
        is_retained: &dyn Fn(&Path, &Live<T>) -> bool,
    ) {
        let before = self.clone();
        let is_due =
            |path: &Path, cell: &Live<T>| cell.is_within(horizon) && !is_retained(path, cell);
        let holds_due =
            |path: &&Path| before.removed.get(path).is_some_and(|cell| is_due(path, cell));
        let dropped: Vec<&Path> = match portion {
            Portion::Touched(paths) => paths.iter().copied().filter(holds_due).collect(),
            Portion::UpTo(count) => {
                let due = self.due_count(horizon);
                if due <= count && due * COPIES_PER_DROP > self.removed.len() {
                    return self.rebuild_removed(&is_due);
                }
                let listed =
                    before.due_ranks(horizon).flat_map(|ranks| before.removals.range(ranks));
                listed.map(|((_, path), ())| path).filter(holds_due).take(count).collect()
            }
        };
        for path in dropped {
            self.put(path, Live::default());
        }
    }

    /// Counts the removed cells whose latest change lies within `horizon`, without visiting them.
    pub(crate) fn due_count(&self, horizon: &VersionVector) -> usize {
        if self.has_tombstones() {
            self.due_ranks(horizon).map(|ranks| ranks.len()).sum()
        } else {
            0
        }
    }

    /// Returns the [`Path::bytes`] and the values of the removed cells.
    pub(crate) fn removed_bytes(&self) -> usize {
        self.totals.removed_bytes
    }

    pub(crate) fn removed_memory_bytes(&self) -> usize {
        self.totals.removed_memory_bytes
            + self.removed.memory_bytes()
            + self.removals.memory_bytes()
    }

    /// Does [`Self::seek`] among the removed cells.
    pub(crate) fn seek_removed(
        &self,
        is_before: impl Fn(&Path) -> bool,
    ) -> impl Iterator<Item = (&Path, &Live<T>)> {
        self.removed.seek(&is_before).map(|(path, cell)| (path, &**cell))
    }

    /// True if the map has a removed cell at `path`.
    pub(crate) fn is_removed(&self, path: &Path) -> bool {
        self.removed.get(path).is_some()
    }

    fn due_ranks(&self, horizon: &VersionVector) -> impl Iterator<Item = Range<usize>> {
        horizon.iter().map(|(replica, seq)| {
            let start = self.removals.rank(&|(dot, _)| dot.replica < replica);
            start..self.removals.rank(&|(dot, _)| *dot <= Dot { replica, seq })
        })
    }

    fn rebuild_removed(&mut self, is_due: &dyn Fn(&Path, &Live<T>) -> bool) {
        let mut kept = Vec::new();
        for (path, cell) in self.removed.clone().iter() {
            if is_due(path, cell) {
                self.unindex(path, cell);
            } else {
                kept.push((path.clone(), Arc::clone(cell)));
            }
        }
        if kept.len() < self.removed.len() {
            self.set_removed(kept);
        }
    }

    /// Builds the trees of the removed `cells`, whose paths ascend.
    pub(super) fn set_removed(&mut self, cells: Vec<(Path, Arc<Live<T>>)>) {
        let removals =
            cells.iter().filter_map(|(path, cell)| Some(((removed_by(cell)?, path.clone()), ())));
        self.removals = by_change(removals.collect());
        self.removed = OrderedMap::from_sorted(cells);
    }

    /// True if a cell holds only tombstones, and `other` holds one of them.
    pub(crate) fn shares_tombstones(&self, other: &Self) -> bool {
        self.removed.iter().any(|(path, cell)| other.holds_any(path, cell))
    }

    /// True if the cell at `path` holds one of the writes of `cell`.
    pub(crate) fn holds_any(&self, path: &Path, cell: &Live<T>) -> bool {
        self.get(path).is_some_and(|ours| cell.all().any(|entry| ours.find(&entry.dot).is_some()))
    }

    /// Takes the tombstones that `other` holds beside other writes, if they were `collected` here.
    pub(crate) fn recover_tombstones(&mut self, other: &Self, collected: impl Fn(&Dot) -> bool) {
        for (path, theirs) in other.marked().filter(|(_, cell)| !cell.is_removed()) {
            for entry in theirs.all().filter(|it| it.value.is_removal() && collected(&it.dot)) {
                self.update(path, |ours| {
                    if ours.find(&entry.dot).is_none() {
                        ours.insert(entry.clone());
                    }
                });
            }
        }
    }
}

/// Indexes `removals` whose paths ascend.
fn by_change(mut removals: Vec<((Dot, Path), ())>) -> OrderedMap<(Dot, Path)> {
    removals.sort_by_key(|((dot, _), ())| *dot);
    OrderedMap::from_sorted(removals)
}

/// Returns the latest change of a cell, if the cell is removed.
pub(super) fn removed_by<T: Content>(cell: &Live<T>) -> Option<Dot> {
    cell.is_removed().then(|| cell.write_ids().max()).flatten().map(|latest| latest.dot)
}

//! Garbage collection drops the cells that hold only tombstones within the horizon.
//!
//! An index lists such cells by their latest change, so collection does not visit those that must still wait.

use tombolo_causality::{Dot, VersionVector};

use super::CellMap;
use crate::{Content, Live, Outcome, Path};

impl<T: Content> CellMap<T> {
    /// Drops the cells that hold only tombstones within `horizon`, unless `is_retained`.
    pub(crate) fn collect(
        &mut self,
        horizon: &VersionVector,
        is_retained: impl Fn(&Path, &Live<T>) -> bool,
    ) {
        let removed = self.removed.clone();
        for (replica, seq) in horizon.iter() {
            let last = Dot { replica, seq };
            let from = removed.seek(&|(dot, _)| dot.replica < replica).map(|(key, ())| key);
            for (_, path) in from.take_while(|(dot, _)| *dot <= last) {
                let is_due = |cell: &Live<T>| {
                    cell.write_ids().all(|written| horizon.contains(&written.dot))
                        && !is_retained(path, cell)
                };
                if self.get(path).is_some_and(is_due) {
                    self.put(path, Live::default());
                }
            }
        }
    }

    /// True if a cell holds only tombstones, and `other` holds one of them.
    pub(crate) fn shares_tombstones(&self, other: &Self) -> bool {
        let mut paths = self.removed.keys().map(|(_, path)| path);
        paths.any(|path| self.get(path).is_some_and(|cell| other.holds_any(path, cell)))
    }

    /// True if the cell at `path` holds one of the writes of `cell`.
    pub(crate) fn holds_any(&self, path: &Path, cell: &Live<T>) -> bool {
        self.get(path).is_some_and(|ours| cell.all().any(|entry| ours.find(&entry.dot).is_some()))
    }

    /// Takes the tombstones that `other` holds beside other writes, if they were `collected` here.
    pub(crate) fn recover_tombstones(&mut self, other: &Self, collected: impl Fn(&Dot) -> bool) {
        for (path, theirs) in other.marked().filter(|(_, cell)| removed_by(cell).is_none()) {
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

/// Returns the latest change of a cell that holds only tombstones and no conflict. A covered tombstone counts,
/// because it takes effect again once nothing covers it.
pub(super) fn removed_by<T: Content>(cell: &Live<T>) -> Option<Dot> {
    let is_collectable = |outcome| matches!(outcome, Outcome::Open | Outcome::Covered);
    let is_removed = cell.all().all(|it| it.value.is_removal() && is_collectable(it.outcome()));
    is_removed.then(|| cell.write_ids().max()).flatten().map(|latest| latest.dot)
}

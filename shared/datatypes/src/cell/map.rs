//! A cell map holds an item's leaves by path. A write to it costs what it changes.
//!
//! Clones share their structure, and a change copies only the way to its cell. Every change also updates the
//! totals and the indexes, so nothing on the way of a write walks the map. Only joins, repairs and reads do.
//!
//! A cell that holds only tombstones is *removed*. Such cells lie in a tree of their own, so readers never meet them.
//!
//! The elements that one change adds to a set have equal cells, and share one. The totals count it for each, so that they
//! depend only on the content.

mod joining;
mod renaming;
mod sharing;
#[cfg(test)]
mod tests;
mod tombstones;
mod totals;

use core::cmp::Ordering;
use core::fmt;
use core::iter::Peekable;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp};

pub use self::tombstones::Portion;
use self::totals::Totals;
use crate::ordered_map::OrderedMap;
use crate::{CellEntry, Content, DeltaHeader, Live, Path, Presence, StoredDecision};

/// A change with more cells builds a new map at once, and not cell by cell.
pub(crate) const BULK_CELLS_MIN: usize = 4;

/// One change's effect on one cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CellDelta<T> {
    /// The replaced dots, sorted.
    pub replaced: Vec<Dot>,
    /// The new write, or `None` if the change only replaces.
    pub content: Option<T>,
}

/// One change's effect on each cell that it touches. All share the change's dot.
pub type CellDeltas<T> = BTreeMap<Path, CellDelta<T>>;

type StoredCell<T> = (Path, Arc<Live<T>>);

impl<T> Default for CellDelta<T> {
    fn default() -> Self {
        Self { replaced: Vec::new(), content: None }
    }
}

/// The cells of an item by path. Every cell has at least one live write.
#[derive(Clone)]
pub struct CellMap<T> {
    /// The cells that are not removed.
    cells: OrderedMap<Path, Arc<Live<T>>>,
    removed: OrderedMap<Path, Arc<Live<T>>>,
    /// The removed cells by their latest change.
    removals: OrderedMap<(Dot, Path)>,
    /// The cells that are contested or hold a decision.
    marked: OrderedMap<Path>,
    /// The cells that hold a decision.
    decided: OrderedMap<Path>,
    totals: Totals,
    /// The largest stamp since the whole map was last walked.
    latest_stamp: Option<HybridTimestamp>,
}

impl<T: Content> CellMap<T> {
    /// Returns the number of cells.
    pub fn len(&self) -> usize {
        self.cells.len() + self.removed.len()
    }

    /// Returns the number of cells that are not removed.
    pub(crate) fn present_len(&self) -> usize {
        self.cells.len()
    }

    /// True if there is no cell.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the cell at `path`.
    pub fn get(&self, path: &Path) -> Option<&Live<T>> {
        self.find(path).map(|cell| &**cell)
    }

    /// Returns a cell with its stored path. `order` compares another path with the wanted one.
    pub(crate) fn get_by(&self, order: impl Fn(&Path) -> Ordering) -> Option<(&Path, &Live<T>)> {
        let (path, cell) = self.cells.get_by(&order).or_else(|| self.removed.get_by(&order))?;
        Some((path, cell))
    }

    /// Returns all cells in the order of their paths.
    pub fn iter(&self) -> impl Iterator<Item = (&Path, &Live<T>)> {
        merged(self.cells.iter(), self.removed.iter())
    }

    /// Returns the cells that are not removed, in order.
    pub(crate) fn present(&self) -> impl DoubleEndedIterator<Item = (&Path, &Live<T>)> {
        self.cells.iter().map(|(path, cell)| (path, &**cell))
    }

    /// Returns the cells in order, without the leading ones for which `is_before` holds.
    pub fn seek(
        &self,
        is_before: impl Fn(&Path) -> bool,
    ) -> impl Iterator<Item = (&Path, &Live<T>)> {
        merged(self.cells.seek(&is_before), self.removed.seek(&is_before))
    }

    /// Returns two present and two removed cells: the first ones for which `order` is not `Less`.
    pub(crate) fn two_from(
        &self,
        order: impl Fn(&Path) -> Ordering,
    ) -> [Option<&StoredCell<T>>; 4] {
        let [first, second] = self.cells.two_from(&order);
        let [third, fourth] = self.removed.two_from(&order);
        [first, second, third, fourth]
    }

    /// Does [`Self::seek`] among the cells that are not removed.
    pub(crate) fn seek_present(
        &self,
        is_before: impl Fn(&Path) -> bool,
    ) -> impl Iterator<Item = (&Path, &Live<T>)> {
        self.cells.seek(&is_before).map(|(path, cell)| (path, &**cell))
    }

    /// Does [`Self::seek_present`], and ends with the last cell for which `is_before_end` holds.
    pub(crate) fn present_between(
        &self,
        is_before: impl Fn(&Path) -> bool,
        is_before_end: impl Fn(&Path) -> bool,
    ) -> impl DoubleEndedIterator<Item = (&Path, &Live<T>)> {
        let ranks = self.cells.rank(&is_before)..self.cells.rank(&is_before_end);
        self.cells.range(ranks).map(|(path, cell)| (path, &**cell))
    }

    /// Returns the present cells for which `is_same` holds. They must sort next to `path`, as spellings do.
    pub(crate) fn around(
        &self,
        path: &Path,
        is_same: impl Fn(&Path) -> bool + Copy,
    ) -> impl Iterator<Item = (&Path, &Live<T>)> {
        let cells = self.seek_present(move |other| other < path && !is_same(other));
        cells.take_while(move |(other, _)| is_same(other))
    }

    /// Returns the cells that are contested or hold a decision, in order.
    pub(crate) fn marked(&self) -> impl Iterator<Item = (&Path, &Live<T>)> {
        self.marked.keys().filter_map(|path| Some((path, self.get(path)?)))
    }

    pub(crate) fn marked_paths(&self) -> &OrderedMap<Path> {
        &self.marked
    }

    /// Counts the open writes that disagree with the winner of their cell.
    pub(crate) fn loser_count(&self, wins: Presence) -> usize {
        self.totals.losers[wins as usize]
    }

    /// Returns the cells that hold a decision, in order.
    pub(crate) fn decided(&self) -> impl Iterator<Item = (&Path, &Live<T>)> {
        self.decided.keys().filter_map(|path| Some((path, self.get(path)?)))
    }

    /// Returns the [`Path::bytes`] and the values of the cells in which an add wins.
    pub(crate) fn present_bytes(&self, wins: Presence) -> usize {
        self.totals.present_bytes[wins as usize]
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        if self.is_empty() {
            return 0;
        }
        let trees = self.cells.memory_bytes() + self.removed.memory_bytes();
        let indexes =
            self.removals.memory_bytes() + self.marked.memory_bytes() + self.decided.memory_bytes();
        self.totals.memory_bytes + trees + indexes
    }

    pub(crate) fn is_contested(&self) -> bool {
        self.totals.contested > 0
    }

    pub(crate) fn has_decisions(&self) -> bool {
        self.decided.len() > 0
    }

    pub(crate) fn has_tombstones(&self) -> bool {
        self.removed.len() > 0
    }

    pub(crate) fn latest_stamp(&self) -> Option<HybridTimestamp> {
        self.latest_stamp
    }

    /// Applies one change's effect.
    pub(crate) fn apply(&mut self, header: &DeltaHeader<'_>, deltas: &CellDeltas<T>) {
        let empty = Live::default();
        if self.is_empty() && deltas.len() > BULK_CELLS_MIN {
            let mut cells =
                deltas.iter().map(|(path, delta)| (path.clone(), empty.after(header, delta)));
            return self.fill(&mut cells);
        }
        let mut last = None;
        for (path, delta) in deltas {
            let cell = self.get(path).unwrap_or(&empty).after(header, delta);
            last = self.replace(path, cell, last.as_ref());
        }
    }

    /// Changes the cell at `path`. A missing cell is empty, and an empty one is removed.
    pub(crate) fn update<R>(&mut self, path: &Path, change: impl FnOnce(&mut Live<T>) -> R) -> R {
        let mut cell = self.get(path).cloned().unwrap_or_default();
        let result = change(&mut cell);
        self.put(path, cell);
        result
    }

    /// Keeps only the writes for which `keep` holds.
    pub(crate) fn retain(&mut self, keep: impl Fn(&Path, &CellEntry<T>) -> bool) {
        for (path, cell) in self.clone().iter() {
            if !cell.all().all(|entry| keep(path, entry)) {
                self.update(path, |cell| cell.retain(|entry| keep(path, entry)));
            }
        }
        self.refresh_latest_stamp();
    }

    /// Consumes the leading `decisions` that match these cells in order.
    pub(crate) fn load_decisions(
        &mut self,
        decisions: &mut Peekable<impl Iterator<Item = StoredDecision>>,
    ) {
        // Search by equality: a decision's path is not validated, so it cannot be ordered.
        for (path, _) in self.clone().iter() {
            let Some((next, ..)) = decisions.peek() else { return };
            if next.as_ref() == Some(path) {
                self.update(path, |cell| cell.load_decisions(Some(path), decisions));
            }
        }
    }

    /// Passes `visit` each path at which the two maps differ, in any order and up to twice. It skips the nodes that
    /// they share.
    pub(crate) fn diff(&self, other: &Self, visit: &mut dyn FnMut(&Path)) {
        self.cells.diff(&other.cells, visit);
        self.removed.diff(&other.removed, visit);
    }

    fn find(&self, path: &Path) -> Option<&Arc<Live<T>>> {
        self.cells.get(path).or_else(|| self.removed.get(path))
    }

    fn put(&mut self, path: &Path, cell: Live<T>) {
        self.replace(path, cell, None);
    }

    /// Puts `cell` at `path`. It shares an equal `neighbour`, and returns the stored cell.
    pub(crate) fn replace(
        &mut self,
        path: &Path,
        mut cell: Live<T>,
        neighbour: Option<&Arc<Live<T>>>,
    ) -> Option<Arc<Live<T>>> {
        cell.shrink();
        let cell = if cell.all().len() == 0 { None } else { Some(share(cell, neighbour)) };
        let present = match &cell {
            Some(cell) if !cell.is_removed() => self.cells.insert(path.clone(), Arc::clone(cell)),
            _ => take(&mut self.cells, path),
        };
        if let Some(before) = present.or_else(|| take(&mut self.removed, path)) {
            self.unindex(path, &before);
            if let Some(dot) = tombstones::removed_by(&before) {
                self.removals.remove(&(dot, path.clone()));
            }
        }
        let cell = cell?;
        self.index(path, &cell);
        if let Some(dot) = tombstones::removed_by(&cell) {
            self.removed.insert(path.clone(), Arc::clone(&cell));
            self.removals.add((dot, path.clone()));
        }
        Some(cell)
    }

    /// Fills an empty map. It takes linear time as far as the paths ascend.
    fn fill(&mut self, cells: &mut dyn Iterator<Item = (Path, Live<T>)>) {
        let mut present: Vec<(Path, _)> = Vec::with_capacity(cells.size_hint().0);
        let mut removed = Vec::new();
        let mut unordered = Vec::new();
        for (path, cell) in cells.filter(|(_, cell)| cell.all().len() > 0) {
            if present.last().into_iter().chain(removed.last()).any(|(last, _)| *last >= path) {
                unordered.push((path, cell));
                continue;
            }
            self.index(&path, &cell);
            let tree = if cell.is_removed() { &mut removed } else { &mut present };
            let cell = share(cell, tree.last().map(|(_, last)| last));
            tree.push((path, cell));
        }
        self.cells = OrderedMap::from_sorted(present);
        self.set_removed(removed);
        for (path, cell) in unordered {
            self.put(&path, cell);
        }
    }

    fn index(&mut self, path: &Path, cell: &Live<T>) {
        if cell.is_marked() {
            self.marked.add(path.clone());
            if cell.has_decisions() {
                self.decided.add(path.clone());
            }
        }
        self.totals.add(&Totals::of(path, cell));
        let stamps = cell.all().map(CellEntry::latest_stamp);
        self.latest_stamp = self.latest_stamp.max(stamps.max());
    }

    fn unindex(&mut self, path: &Path, cell: &Live<T>) {
        if cell.is_marked() {
            self.marked.remove(path);
            if cell.has_decisions() {
                self.decided.remove(path);
            }
        }
        self.totals.subtract(&Totals::of(path, cell));
    }

    /// Forgets the stamps of dropped writes. One that a repair has corrected may lie far in the future.
    fn refresh_latest_stamp(&mut self) {
        let write_ids = self.iter().flat_map(|(_, cell)| cell.write_ids());
        self.latest_stamp = write_ids.map(|written| written.stamp).max();
    }
}

/// Removes the cell at `path`. If there is none, the tree stays shared with its clones.
fn take<V: Clone>(tree: &mut OrderedMap<Path, V>, path: &Path) -> Option<V> {
    tree.get(path)?;
    tree.remove(path)
}

/// Returns `neighbour` if it equals `cell`.
fn share<T: Content>(cell: Live<T>, neighbour: Option<&Arc<Live<T>>>) -> Arc<Live<T>> {
    match neighbour {
        Some(neighbour) if **neighbour == cell => Arc::clone(neighbour),
        _ => Arc::new(cell),
    }
}

/// Merges the cells of two trees in the order of their paths.
fn merged<'a, T: 'a, I>(present: I, removed: I) -> impl Iterator<Item = (&'a Path, &'a Live<T>)>
where
    I: Iterator<Item = &'a (Path, Arc<Live<T>>)>,
{
    let mut present = present.peekable();
    let mut removed = removed.peekable();
    core::iter::from_fn(move || {
        let earlier =
            removed.next_if(|(path, _)| present.peek().is_none_or(|(next, _)| path < next));
        earlier.or_else(|| present.next()).map(|(path, cell)| (path, &**cell))
    })
}

impl<T: Content> Default for CellMap<T> {
    fn default() -> Self {
        Self {
            cells: OrderedMap::default(),
            marked: OrderedMap::default(),
            removed: OrderedMap::default(),
            removals: OrderedMap::default(),
            decided: OrderedMap::default(),
            totals: Totals::default(),
            latest_stamp: None,
        }
    }
}

/// Skips empty cells. Takes linear time if the paths ascend.
impl<T: Content> FromIterator<(Path, Live<T>)> for CellMap<T> {
    fn from_iter<I: IntoIterator<Item = (Path, Live<T>)>>(cells: I) -> Self {
        let mut map = Self::default();
        map.fill(&mut cells.into_iter());
        map
    }
}

impl<T: Content> PartialEq for CellMap<T> {
    fn eq(&self, other: &Self) -> bool {
        self.removed == other.removed && self.cells == other.cells
    }
}

impl<T: Content> Eq for CellMap<T> {}

impl<T: Content + fmt::Debug> fmt::Debug for CellMap<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

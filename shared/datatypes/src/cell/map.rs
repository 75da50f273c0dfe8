//! A cell map holds an item's leaves by path. A write to it costs what it changes.
//!
//! Clones share their structure, and a change copies only the way to its cell. Every change also updates the
//! totals and the indexes, so nothing on the way of a write walks the map. Only joins, repairs and reads do.

#[cfg(test)]
mod tests;
mod tombstones;

use core::cmp::Ordering;
use core::fmt;
use core::iter::Peekable;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};

use crate::ordered_map::OrderedMap;
use crate::{CellEntry, Content, DeltaHeader, Live, Path, Presence, StoredDecision};

/// The memory overhead of a cell, besides its path and its entries.
const CELL_BYTES: usize = 128;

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

impl<T> Default for CellDelta<T> {
    fn default() -> Self {
        Self { replaced: Vec::new(), content: None }
    }
}

/// The cells of an item by path. Every cell has at least one live write.
#[derive(Clone)]
pub struct CellMap<T> {
    cells: OrderedMap<Path, Arc<Live<T>>>,
    /// The cells that are contested or hold a decision.
    marked: OrderedMap<Path>,
    /// The cells that hold only tombstones, by their latest change.
    removed: OrderedMap<(Dot, Path)>,
    contested: usize,
    memory_bytes: usize,
    /// The [`Path::bytes`] and the values of the cells that have an add in effect.
    added_bytes: usize,
    /// The largest stamp since the whole map was last walked.
    latest_stamp: Option<HybridTimestamp>,
}

impl<T: Content> CellMap<T> {
    /// Returns the number of cells.
    pub fn len(&self) -> usize {
        self.cells.len()
    }

    /// True if there is no cell.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the cell at `path`.
    pub fn get(&self, path: &Path) -> Option<&Live<T>> {
        self.cells.get(path).map(|cell| &**cell)
    }

    /// Returns all cells in the order of their paths.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&Path, &Live<T>)> {
        self.cells.iter().map(|(path, cell)| (path, &**cell))
    }

    /// Returns the cells in order, without the leading ones for which `is_before` holds.
    pub(crate) fn seek(
        &self,
        is_before: impl Fn(&Path) -> bool,
    ) -> impl Iterator<Item = (&Path, &Live<T>)> {
        self.cells.seek(&is_before).map(|(path, cell)| (path, &**cell))
    }

    /// Returns the cells for which `is_same` holds. They must sort next to `path`, as the spellings of a number do.
    pub(crate) fn around(
        &self,
        path: &Path,
        is_same: impl Fn(&Path) -> bool + Copy,
    ) -> impl Iterator<Item = (&Path, &Live<T>)> {
        let cells = self.seek(move |other| other < path && !is_same(other));
        cells.take_while(move |(other, _)| is_same(other))
    }

    /// Returns the cells that are contested or hold a decision, in order.
    pub(crate) fn marked(&self) -> impl Iterator<Item = (&Path, &Live<T>)> {
        self.marked.keys().filter_map(|path| Some((path, self.get(path)?)))
    }

    /// Returns the [`Path::bytes`] and the values of the cells in which an add wins.
    pub(crate) fn present_bytes(&self, wins: Presence) -> usize {
        let lost = self
            .marked()
            .filter(|(_, cell)| cell.is_present(Presence::Added) && !cell.is_present(wins));
        self.added_bytes - lost.map(|(path, _)| path.bytes()).sum::<usize>()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    pub(crate) fn is_contested(&self) -> bool {
        self.contested > 0
    }

    pub(crate) fn has_tombstones(&self) -> bool {
        self.removed.len() > 0
    }

    pub(crate) fn latest_stamp(&self) -> Option<HybridTimestamp> {
        self.latest_stamp
    }

    /// Applies one change's effect.
    pub(crate) fn apply(&mut self, header: &DeltaHeader<'_>, deltas: &CellDeltas<T>) {
        for (path, delta) in deltas {
            self.update(path, |cell| {
                cell.write(&DeltaHeader { ctx: &delta.replaced, ..*header }, delta.content.clone());
            });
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

    /// Joins another state's cells.
    pub(crate) fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        for (path, mut ours, theirs) in self.differences(other) {
            ours.join(seen, &theirs, other_seen);
            self.put(&path, ours);
        }
        self.refresh_latest_stamp();
    }

    /// Lets `change` rewrite both versions of each cell in which two maps differ, until it fails.
    pub(crate) fn update_differences<E>(
        &mut self,
        other: &mut Self,
        change: impl Fn(&mut Live<T>, &mut Live<T>) -> Result<(), E>,
    ) -> Result<(), E> {
        for (path, mut ours, mut theirs) in self.differences(other) {
            change(&mut ours, &mut theirs)?;
            self.put(&path, ours);
            other.put(&path, theirs);
        }
        self.refresh_latest_stamp();
        other.refresh_latest_stamp();
        Ok(())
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

    /// Returns each path at which the two maps differ, with our cell and theirs.
    fn differences(&self, other: &Self) -> Vec<(Path, Live<T>, Live<T>)> {
        let (mut ours, mut theirs) = (self.iter().peekable(), other.iter().peekable());
        let mut differences = Vec::new();
        loop {
            let (path, order) = match (ours.peek(), theirs.peek()) {
                (Some((path, _)), Some((other, _))) => (*path.min(other), path.cmp(other)),
                (Some((path, _)), None) => (*path, Ordering::Less),
                (None, Some((path, _))) => (*path, Ordering::Greater),
                (None, None) => return differences,
            };
            let our = ours.next_if(|_| order.is_le()).map(|(_, cell)| cell);
            let their = theirs.next_if(|_| order.is_ge()).map(|(_, cell)| cell);
            if our != their {
                let [our, their] = [our, their].map(|cell| cell.cloned().unwrap_or_default());
                differences.push((path.clone(), our, their));
            }
        }
    }

    fn put(&mut self, path: &Path, cell: Live<T>) {
        let has_writes = cell.all().len() > 0;
        let cell = has_writes.then(|| Arc::new(cell));
        let before = match &cell {
            Some(cell) => self.cells.insert(path.clone(), Arc::clone(cell)),
            None => self.cells.remove(path),
        };
        if let Some(before) = before {
            self.unindex(path, &before);
        }
        if let Some(cell) = cell {
            self.index(path, &cell);
        }
    }

    fn index(&mut self, path: &Path, cell: &Live<T>) {
        if cell.is_marked() {
            self.marked.add(path.clone());
        }
        if let Some(dot) = tombstones::removed_by(cell) {
            self.removed.add((dot, path.clone()));
        }
        let [contested, memory_bytes, added_bytes] = totals(path, cell);
        self.contested += contested;
        self.memory_bytes += memory_bytes;
        self.added_bytes += added_bytes;
        self.latest_stamp = self.latest_stamp.max(cell.write_ids().map(|it| it.stamp).max());
    }

    fn unindex(&mut self, path: &Path, cell: &Live<T>) {
        if cell.is_marked() {
            self.marked.remove(path);
        }
        if let Some(dot) = tombstones::removed_by(cell) {
            self.removed.remove(&(dot, path.clone()));
        }
        let [contested, memory_bytes, added_bytes] = totals(path, cell);
        self.contested -= contested;
        self.memory_bytes -= memory_bytes;
        self.added_bytes -= added_bytes;
    }

    /// Forgets the stamps of dropped writes. One that a repair has corrected may lie far in the future.
    fn refresh_latest_stamp(&mut self) {
        let write_ids = self.iter().flat_map(|(_, cell)| cell.write_ids());
        self.latest_stamp = write_ids.map(|written| written.stamp).max();
    }
}

/// Returns a cell's part of `contested`, `memory_bytes` and `added_bytes`.
fn totals<T: Content>(path: &Path, cell: &Live<T>) -> [usize; 3] {
    let entries: usize = cell.all().map(|entry| entry.value.memory_bytes()).sum();
    let values: usize = cell.iter().map(|entry| entry.value.json_bytes()).sum();
    [
        usize::from(cell.is_contested()),
        CELL_BYTES + path.text().as_str().len() + entries,
        if cell.is_present(Presence::Added) { path.bytes() + values } else { 0 },
    ]
}

impl<T: Content> Default for CellMap<T> {
    fn default() -> Self {
        Self {
            cells: OrderedMap::default(),
            marked: OrderedMap::default(),
            removed: OrderedMap::default(),
            contested: 0,
            memory_bytes: 0,
            added_bytes: 0,
            latest_stamp: None,
        }
    }
}

/// Skips empty cells. Takes linear time if the paths ascend.
impl<T: Content> FromIterator<(Path, Live<T>)> for CellMap<T> {
    fn from_iter<I: IntoIterator<Item = (Path, Live<T>)>>(cells: I) -> Self {
        let cells = cells.into_iter().filter(|(_, cell)| cell.all().len() > 0);
        let cells =
            OrderedMap::from_entries(cells.map(|(path, cell)| (path, Arc::new(cell))).collect());
        let mut map = Self { cells: cells.clone(), ..Self::default() };
        for (path, cell) in cells.iter() {
            map.index(path, cell);
        }
        map
    }
}

impl<T: Content> PartialEq for CellMap<T> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<T: Content> Eq for CellMap<T> {}

impl<T: Content + fmt::Debug> fmt::Debug for CellMap<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

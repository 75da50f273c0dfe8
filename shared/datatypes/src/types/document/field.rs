//! These rules decide which writes of a document are hidden, and which write wins in each cell.
//!
//! A write is hidden if it has not seen a deletion above it, or if the field above it is not its container.
//! Among the other writes of a cell, the highest rank wins, and then the latest write.
//!
//! If each of several concurrent deletions was followed by a new container, they would hide one another and
//! leave nothing. Only the latest deletion then counts. [Expiries](super::expiry) have a rule of their own.

use std::sync::Arc;

use tombolo_causality::Dot;

use super::losses::within;
use super::write::sorted;
use super::{FieldKind, FieldWrite, Step, Tree};
use crate::{CellEntry, Live, Path};

/// A cell with all that the fields above it decide. The cell need not exist.
#[derive(Clone)]
pub(super) struct Field<'a> {
    pub(super) tree: &'a Tree,
    pub(super) path: Path,
    pub(super) cell: Option<&'a Live<FieldWrite>>,
    pub(super) winner: Option<&'a CellEntry<FieldWrite>>,
    /// True if the field above is this cell's container.
    is_reachable: bool,
    /// The deletions above the field that a write must have seen.
    pub(super) above: Arc<[Dot]>,
    /// The same, with the deletions of the field itself.
    pub(super) within: Arc<[Dot]>,
    /// The document's expiries, of which a write must have seen one.
    pub(super) expiries: Option<&'a Live<FieldWrite>>,
}

impl Tree {
    /// Returns the document itself.
    pub(super) fn top(&self) -> Field<'_> {
        let path = Path::document();
        Field::new(self, (self.cells.get(&path), path), true, &Arc::default(), self.expiries())
    }

    /// Returns the cell at `path`.
    pub(super) fn field(&self, path: &Path) -> Field<'_> {
        path.descent().fold(self.top(), |field, path| field.child(path))
    }

    /// Returns the cell at `path` and all beneath it, in order, without the removed ones.
    pub(super) fn subtree<'a>(
        &'a self,
        path: &Path,
    ) -> impl Iterator<Item = (&'a Path, &'a Live<FieldWrite>)> + use<'a> {
        let first = path.clone();
        let path = path.clone();
        self.cells
            .seek_present(move |other| *other < first)
            .take_while(move |(other, _)| path.contains(other))
    }

    /// Returns the removed cells at and beneath `path`, in order.
    pub(super) fn removed_within<'a>(
        &'a self,
        path: &'a Path,
    ) -> impl Iterator<Item = (&'a Path, &'a Live<FieldWrite>)> {
        let removed = self.cells.seek_removed(move |other| other < path);
        removed.take_while(|(other, _)| path.contains(other))
    }

    /// Returns the cells at and beneath `path` that hold a hidden write.
    pub(super) fn hidden_within<'a>(&'a self, path: &'a Path) -> impl Iterator<Item = &'a Path> {
        within(&self.hidden, path)
    }

    /// Returns the tombstones of the field at `path`, earliest first.
    pub(super) fn deletions<'a>(
        &'a self,
        path: &Path,
    ) -> impl Iterator<Item = &'a CellEntry<FieldWrite>> + use<'a> {
        self.tombstones(path).into_iter().flat_map(Live::all)
    }

    /// Returns those of them that each hide the concurrent writes: all, unless they are only expiries.
    pub(super) fn hiding_deletions<'a>(
        &'a self,
        path: &Path,
    ) -> impl Iterator<Item = &'a CellEntry<FieldWrite>> + use<'a> {
        let cell = self.tombstones(path).filter(|cell| !cell.has_only_expiries());
        cell.into_iter().flat_map(Live::all)
    }

    /// Returns the cell with the tombstones of the field at `path`.
    pub(super) fn tombstones(&self, path: &Path) -> Option<&Live<FieldWrite>> {
        if self.cells.has_tombstones() { self.cells.get(&path.deletions()) } else { None }
    }

    /// Finds the hidden writes and the conflicts at and beneath `path` again.
    pub(super) fn reindex(&mut self, path: &Path) {
        let mut hidden = self.hidden.clone();
        for path in self.hidden_within(path) {
            hidden.remove(path);
        }
        let mut way = vec![self.field(path)];
        for (other, cell) in self.subtree(path).filter(|(other, _)| !other.is_deletions()) {
            if other != path {
                way.truncate(way.iter().take_while(|it| it.path.contains(other)).count());
                way.extend(way.last().map(|above| above.beneath(other.clone(), Some(cell))));
            }
            if way.last().is_some_and(|field| cell.all().any(|entry| field.hides(entry))) {
                hidden.add(other.clone());
            }
        }
        self.hidden = hidden;
        self.find_losses(path);
    }
}

impl<'a> Field<'a> {
    fn new(
        tree: &'a Tree,
        (cell, path): (Option<&'a Live<FieldWrite>>, Path),
        is_reachable: bool,
        above: &Arc<[Dot]>,
        expiries: Option<&'a Live<FieldWrite>>,
    ) -> Self {
        let (above, within) = (Arc::clone(above), Arc::clone(above));
        let mut field =
            Self { tree, path, cell, winner: None, is_reachable, above, within, expiries };
        if field.entries().any(|entry| entry.value.kind.needs_deletion()) {
            let counted = field.counted_deletions();
            if !counted.is_empty() {
                field.within = sorted(counted.into_iter().chain(field.above.iter().copied()));
            }
        }
        field.winner = field.visible().reduce(|winner, later| {
            if winner.value.kind.outranks(&later.value.kind) { winner } else { later }
        });
        field
    }

    /// Returns the deletions of this field that a write must have seen.
    fn counted_deletions(&self) -> Vec<Dot> {
        let mut all: Vec<_> = self.tree.hiding_deletions(&self.path).map(|it| it.dot).collect();
        let starts = || {
            let starts = self.entries().filter(|it| it.value.kind.needs_deletion());
            starts.filter(|it| {
                it.is_in_effect() && it.has_seen_all(&self.above) && !self.is_expired(it)
            })
        };
        if all.len() > 1
            && all.iter().all(|dot| starts().any(|start| start.has_seen(dot)))
            && !starts().any(|start| start.has_seen_all(&all))
        {
            all.drain(..all.len() - 1);
        }
        all
    }

    /// Returns the cell at `path`, which lies directly beneath this one.
    pub(super) fn child(&self, path: Path) -> Self {
        let cell = self.tree.cells.get(&path);
        self.beneath(path, cell)
    }

    fn beneath(&self, path: Path, cell: Option<&'a Live<FieldWrite>>) -> Self {
        let container = self.path.step_to(&path).and_then(Step::container);
        let is_reachable = container.is_some_and(|container| self.is(&container));
        Self::new(self.tree, (cell, path), is_reachable, &self.within, self.expiries)
    }

    /// Returns the members, shares or elements that have a value, in order.
    pub(super) fn children(&self) -> impl Iterator<Item = Self> {
        let cells = self.tree.subtree(&self.path);
        let mut last: Option<&Path> = None;
        let direct = cells.filter(move |(path, _)| {
            let is_direct =
                !last.is_some_and(|last| last.contains(path)) && self.path.step_to(path).is_some();
            if is_direct {
                last = Some(path);
            }
            is_direct
        });
        direct.map(|(path, cell)| self.beneath(path.clone(), Some(cell))).filter(Self::exists)
    }

    /// Returns the kind of the winning write.
    pub(super) fn kind(&self) -> Option<&'a FieldKind> {
        self.winner.map(|winner| &winner.value.kind)
    }

    pub(super) fn is(&self, kind: &FieldKind) -> bool {
        self.kind() == Some(kind)
    }

    pub(super) fn exists(&self) -> bool {
        self.kind().is_some_and(|kind| *kind != FieldKind::Removal)
    }

    /// Returns all writes of the cell, earliest first.
    pub(super) fn entries(&self) -> impl Iterator<Item = &'a CellEntry<FieldWrite>> + use<'a> {
        self.cell.into_iter().flat_map(Live::all)
    }

    /// Returns the writes that are in effect and not hidden, earliest first.
    pub(super) fn visible(&self) -> impl Iterator<Item = &'a CellEntry<FieldWrite>> {
        self.entries().filter(|entry| entry.is_in_effect() && !self.hides(entry))
    }

    pub(super) fn hides(&self, entry: &CellEntry<FieldWrite>) -> bool {
        let deletions = if entry.value.kind.needs_deletion() { &self.within } else { &self.above };
        !self.is_reachable || !entry.has_seen_all(deletions) || self.is_expired(entry)
    }

    /// True if `entry` is visible, and is the winner or agrees with it.
    pub(super) fn shows(&self, entry: &CellEntry<FieldWrite>) -> bool {
        !self.hides(entry) && self.kind().is_some_and(|kind| kind.agrees_with(&entry.value.kind))
    }
}

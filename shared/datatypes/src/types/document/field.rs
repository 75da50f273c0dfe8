//! These rules decide which writes of a document are hidden, and which write wins in each cell.
//!
//! A write is hidden if it has not seen a deletion above it, or if the field above it is not its container.
//! Among the other writes of a cell, the highest rank wins, and then the latest write.
//!
//! If each of several concurrent deletions was followed by a new container, they would hide one another and
//! leave nothing. Only the latest deletion then counts. [Expiries](super::expiry) have a rule of their own.

use core::ops::Deref;
use core::slice;
use std::borrow::Cow;
use std::sync::Arc;

use tombolo_causality::Dot;

use super::open_conflicts::within;
use super::write::sorted;
use super::{FieldKind, FieldWrite, Step, Tree};
use crate::{CellDelta, CellDeltas, CellEntry, Live, Path};

/// A cell with all that the fields above it decide. The cell need not exist.
#[derive(Clone)]
pub(super) struct Field<'a> {
    pub(super) tree: &'a Tree,
    /// The cell's path. It is borrowed from the tree if the cell exists, so that a walk builds no path.
    pub(super) path: Cow<'a, Path>,
    pub(super) cell: Option<&'a Live<FieldWrite>>,
    pub(super) winner: Option<&'a CellEntry<FieldWrite>>,
    /// True if the field above is this cell's container.
    is_reachable: bool,
    /// The deletions above the field that a write must have seen.
    pub(super) above: Deletions,
    /// The deletions in `above`, together with the deletions of the field itself.
    pub(super) within: Deletions,
    /// The document's expiries, of which a write must have seen one.
    pub(super) expiries: Option<&'a Live<FieldWrite>>,
}

/// The sorted dots of some tombstones. Most fields have none, and then share no reference count.
#[derive(Clone, Default)]
pub(super) struct Deletions(Option<Arc<[Dot]>>);

impl Deref for Deletions {
    type Target = [Dot];

    fn deref(&self) -> &[Dot] {
        self.0.as_deref().unwrap_or_default()
    }
}

/// A path, and its cell if there is one.
type Place<'a> = (Cow<'a, Path>, Option<&'a Live<FieldWrite>>);

/// Returns the place of a cell that was `found`, or else the empty one at `path`.
fn place<'a>(
    found: Option<(&'a Path, &'a Live<FieldWrite>)>,
    path: impl FnOnce() -> Path,
) -> Place<'a> {
    match found {
        Some((path, cell)) => (Cow::Borrowed(path), Some(cell)),
        None => (Cow::Owned(path()), None),
    }
}

impl Tree {
    /// Returns the document itself.
    pub(super) fn top(&self) -> Field<'_> {
        // Its cell sorts first, and holds no tombstone.
        let found = self.cells.present().next().filter(|(path, _)| path.is_document());
        let place = place(found, Path::document);
        Field::new(self, place, true, &Deletions::default(), self.expiries())
    }

    /// Returns the cell at `path`.
    pub(super) fn field(&self, path: &Path) -> Field<'_> {
        let mut field = self.top();
        if path.is_document() {
            return field;
        }
        for open in path.open_ancestors() {
            field = field.member_at(open);
        }
        field.child(path)
    }

    /// Returns the cell at `path` and all beneath it, in order, without the removed ones.
    pub(super) fn subtree<'a>(
        &'a self,
        path: &Path,
    ) -> impl Iterator<Item = (&'a Path, &'a Live<FieldWrite>)> {
        let cells = self.cells.seek_present(move |other| other < path);
        cells.take_while(|(other, _)| path.contains(other))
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

    /// Returns the deletions of `path` that each hide the concurrent writes: all, unless they are only expiries.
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

    /// True if each of the writes replaces the only write of a visible, plain value with another. That hides no
    /// write and changes no conflict, so it needs no [`Self::reindex`].
    pub(super) fn only_updates_values(&self, touched: &CellDeltas<FieldWrite>) -> bool {
        let is_plain = |write: &FieldWrite| matches!(write.kind, FieldKind::Value(_));
        let is_update = |(path, touch): (&Path, &CellDelta<FieldWrite>)| {
            let held = self.cells.get(path).and_then(Live::sole);
            held.is_some_and(|held| is_plain(&held.value) && touch.replaced == [held.dot])
                && touch.content.as_ref().is_some_and(is_plain)
        };
        self.hidden.len() == 0 && !self.cells.has_tombstones() && touched.iter().all(is_update)
    }

    /// Finds the hidden writes and the conflicts at and beneath `path` again.
    pub(super) fn reindex(&mut self, path: &Path) {
        let mut hidden = self.hidden.clone();
        for path in self.hidden_within(path) {
            hidden.remove(path);
        }
        let first = self.field(path);
        let mut way: Vec<Field<'_>> = Vec::new();
        for (other, cell) in self.subtree(path).filter(|(other, _)| !other.is_deletions()) {
            if other != path {
                way.truncate(way.iter().take_while(|it| it.path.contains(other)).count());
                let above = way.last().unwrap_or(&first);
                way.push(above.beneath((Cow::Borrowed(other), Some(cell))));
            }
            let field = way.last().unwrap_or(&first);
            if cell.all().any(|entry| field.hides(entry)) {
                hidden.add(other.clone());
            }
        }
        self.hidden = hidden;
        self.find_open_conflicts(path);
    }
}

impl<'a> Field<'a> {
    fn new(
        tree: &'a Tree,
        (path, cell): Place<'a>,
        is_reachable: bool,
        above: &Deletions,
        expiries: Option<&'a Live<FieldWrite>>,
    ) -> Self {
        let within = above.clone();
        let above = above.clone();
        let mut field =
            Self { tree, path, cell, winner: None, is_reachable, above, within, expiries };
        if tree.cells.has_tombstones()
            && field.entries().any(|entry| entry.value.kind.needs_deletion())
        {
            let counted = field.counted_deletions();
            if !counted.is_empty() {
                let all = sorted(counted.into_iter().chain(field.above.iter().copied()));
                field.within = Deletions(Some(all));
            }
        }
        for entry in field.entries() {
            let is_outranked = field.kind().is_some_and(|it| it.outranks(&entry.value.kind));
            if entry.is_in_effect() && !field.hides(entry) && !is_outranked {
                field.winner = Some(entry);
            }
        }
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
    pub(super) fn child(&self, path: &Path) -> Self {
        self.beneath(place(self.tree.cells.get_by(|other| other.cmp(path)), || path.clone()))
    }

    /// Returns the cell of the member `name`.
    pub(super) fn member(&self, name: &str) -> Self {
        self.member_at(&self.path.open_member(name))
    }

    /// Returns the cell of a member by the open text of its path.
    fn member_at(&self, open: &str) -> Self {
        let found = self.tree.cells.get_by(|other| other.cmp_open(open));
        self.inside(place(found, || Path::closed(open)), Some(FieldKind::Object))
    }

    fn beneath(&self, place: Place<'a>) -> Self {
        let container = self.path.step_to(&place.0).and_then(Step::container);
        self.inside(place, container)
    }

    /// Returns a cell beneath this one, which only such a `container` has.
    fn inside(&self, place: Place<'a>, container: Option<FieldKind>) -> Self {
        let is_reachable = container.is_some_and(|container| self.is(&container));
        Self::new(self.tree, place, is_reachable, &self.within, self.expiries)
    }

    /// Returns the members, shares or elements that have a value, in order.
    pub(super) fn children(&self) -> impl Iterator<Item = Self> {
        self.children_except(|_| false).map(|(_, child)| child)
    }

    /// Works like [`Self::children`], but skips some by their paths, and adds the step to each.
    pub(super) fn children_except(
        &self,
        mut is_skipped: impl FnMut(&Path) -> bool,
    ) -> impl Iterator<Item = (Step<'a>, Self)> {
        let mut last: Option<&Path> = None;
        self.tree.subtree(&self.path).filter_map(move |(path, cell)| {
            if last.is_some_and(|last| last.contains(path)) {
                return None;
            }
            let step = self.path.step_to(path)?;
            last = Some(path);
            if is_skipped(path) {
                return None;
            }
            let child = self.inside((Cow::Borrowed(path), Some(cell)), step.container());
            child.exists().then_some((step, child))
        })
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
    pub(super) fn entries(&self) -> slice::Iter<'a, CellEntry<FieldWrite>> {
        self.cell.map(Live::all).unwrap_or_default()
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

//! Writers and collection remove what no longer decides anything in a document.
//!
//! A tombstone stays while it hides a write. Once it is collected, new writes do not list it. Every region
//! has collected it before it applies them, because it has the horizon and the removals that the author had.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, VersionVector};

use super::field::Field;
use super::{FieldWrite, Tree};
use crate::{CellEntry, CellMap, Crdt, Delta, DeltaBody, ItemState, Live, Outcome, Path, Portion};

/// The size of the cells that one delta cleans besides those that it touches. The next delta continues.
pub(super) const CLEANED_BYTES: usize = 16 << 10;

impl ItemState {
    /// Extends `delta` to replace the hidden writes that are no conflicts, and what an undone restore created.
    pub fn clean_up(&self, delta: &mut Delta) {
        let DeltaBody::Document(body) = &delta.body else { return };
        let Some(document) = self.document() else { return };
        let tree = &*document.tree;
        let mut needless = Vec::new();
        if delta.decisions.is_some() && !body.exists {
            for (path, touch) in &body.touched {
                needless.extend(touch.replaced.iter().flat_map(|dot| tree.created_for(path, *dot)));
            }
        }
        // The author's write would keep a hidden removal in its cell from being collected.
        for path in body.touched.keys().filter(|path| tree.hides_in(path)) {
            needless.extend(tree.field(path).needless());
        }
        let mut bytes = 0;
        for path in tree.needless.keys() {
            let found = tree.field(path).needless();
            bytes += found.iter().map(|(path, _)| path.bytes()).sum::<usize>();
            needless.extend(found);
            if bytes >= CLEANED_BYTES {
                break;
            }
        }
        for (path, dot) in needless {
            delta.supersede(Some(&path), dot);
        }
    }

    /// Extends `delta` to replace all hidden writes, listed as conflicts or not.
    pub fn supersede_hidden(&self, delta: &mut Delta) {
        let Some(document) = self.document() else { return };
        for path in document.tree.hidden.keys() {
            let entries = document.tree.cells.get(path).into_iter().flat_map(Live::all);
            entries.for_each(|entry| delta.supersede(Some(path), entry.dot));
        }
    }

    /// True if `delta` may remove the last write that a tombstone hides. Collection can then drop the tombstone.
    pub fn may_release_tombstones(&self, delta: &Delta) -> bool {
        self.document().is_some_and(|document| {
            document.hides_writes()
                || delta.paths().into_iter().any(|path| document.tree.hides_in(path))
        })
    }
}

impl Field<'_> {
    /// Returns the cell's needless writes, and its deletions that a later one has put out of count.
    pub(super) fn needless(&self) -> Vec<(Path, Dot)> {
        let writes = self.entries().filter(|entry| {
            matches!(entry.outcome(), Outcome::Open | Outcome::Covered) && self.is_needless(entry)
        });
        let is_open = self.kind().is_some_and(super::FieldKind::needs_deletion);
        let deletions = self.tree.hiding_deletions(&self.path);
        let deletions = deletions.filter(|it| is_open && !self.within.contains(&it.dot));
        let writes = writes.map(|entry| (Path::clone(&self.path), entry.dot));
        writes.chain(deletions.map(|it| (self.path.deletions(), it.dot))).collect()
    }
}

impl Tree {
    /// Returns the containers that the change `dot` created above `path`, as far as they hold nothing else.
    fn created_for(&self, path: &Path, dot: Dot) -> Vec<(Path, Dot)> {
        let mut created = Vec::new();
        let mut child = path.clone();
        while let Some(path) = child.parent() {
            let field = self.field(&path);
            let is_alone =
                |it: Field<'_>| *it.path == child && it.visible().all(|it| it.dot == dot);
            if !field.entries().any(|entry| entry.dot == dot) || !field.children().all(is_alone) {
                break;
            }
            created.push((path.clone(), dot));
            child = path;
        }
        created
    }

    /// Drops the removals within `horizon`, and the tombstones that hide nothing. Those in `theirs` stay.
    pub(super) fn collect(
        &mut self,
        horizon: &VersionVector,
        portion: Portion<'_>,
        theirs: Option<&CellMap<FieldWrite>>,
    ) {
        let before = self.clone();
        let is_shared =
            |path: &Path, cell: &_| theirs.is_some_and(|theirs| theirs.holds_any(path, cell));
        let stays = |path: &Path, cell: &Live<_>| !cell.is_within(horizon) || is_shared(path, cell);
        let is_retained = |path: &Path, cell: &Live<_>| {
            is_shared(path, cell)
                || path.deleted().is_some_and(|field| before.hides_any(&field, cell, &stays))
        };
        self.cells.collect(horizon, portion, &is_retained);
        if let Portion::Touched(paths) = portion {
            let mut above = BTreeSet::from([Path::document().deletions()]);
            above.extend(
                paths.iter().flat_map(|path| path.descent()).map(|field| field.deletions()),
            );
            self.cells.collect(horizon, Portion::Touched(&Vec::from_iter(&above)), &is_retained);
        }
    }

    /// True if the cell at `path` holds a hidden write, even if the cell is removed.
    fn hides_in(&self, path: &Path) -> bool {
        if path.is_deletions() || !self.cells.is_removed(path) {
            return self.hidden.get(path).is_some();
        }
        let field = self.field(path);
        field.entries().any(|entry| field.hides(entry))
    }

    /// True if a hidden write at or beneath `path` has not seen its `deletions`. A removed cell counts only if it
    /// `stays`.
    fn hides_any(
        &self,
        path: &Path,
        deletions: &Live<FieldWrite>,
        stays: &dyn Fn(&Path, &Live<FieldWrite>) -> bool,
    ) -> bool {
        let expired = deletions.has_only_expiries().then(|| self.top());
        let deletions = deletions.dots(|_| true);
        let has_missed = |entry: &CellEntry<FieldWrite>| match &expired {
            Some(document) => document.is_expired(entry),
            None => !entry.has_seen_all(&deletions),
        };
        let hidden =
            self.hidden_within(path).filter_map(|other| Some((other, self.cells.get(other)?)));
        let removed = self.removed_within(path).filter(|(other, cell)| stays(other, cell));
        hidden.chain(removed).any(|(other, cell)| {
            let mut covered =
                cell.all().filter(|entry| other != path || entry.value.kind.needs_deletion());
            covered.any(has_missed) && self.hides_in(other)
        })
    }
}

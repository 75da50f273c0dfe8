//! Writers and collection remove what no longer decides anything in a document.
//!
//! A tombstone stays while it hides a write. Once it is collected, new writes do not list it. Every region
//! has collected it before it applies them, because it has the horizon and the removals that the author had.

use tombolo_causality::{Dot, VersionVector};

use super::field::Field;
use super::{FieldWrite, Tree};
use crate::{CellMap, Crdt, Delta, DeltaBody, ItemState, Live, Outcome, Path};

/// The size of the cells that one delta cleans besides those that it touches. The next delta continues.
const CLEANED_BYTES: usize = 16 << 10;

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
        let mut bytes = 0;
        for path in tree.hidden.keys() {
            // The author's write would keep a hidden removal in its cell from being collected.
            if bytes < CLEANED_BYTES || body.touched.contains_key(path) {
                let found = tree.field(path).needless();
                bytes += found.iter().map(|(path, _)| path.bytes()).sum::<usize>();
                needless.extend(found);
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

    /// True if the item may have a tombstone that stays only while it hides a write.
    pub fn has_hiding_tombstones(&self) -> bool {
        self.document().is_some_and(Crdt::hides_writes)
    }
}

impl Field<'_> {
    /// Returns the cell's needless writes, and its deletions that a later one has put out of count.
    fn needless(&self) -> Vec<(Path, Dot)> {
        let writes = self.entries().filter(|entry| {
            matches!(entry.outcome(), Outcome::Open | Outcome::Covered) && self.is_needless(entry)
        });
        let is_open = self.kind().is_some_and(super::FieldKind::needs_deletion);
        let deletions = self.tree.deletions(&self.path);
        let deletions = deletions.filter(|it| is_open && !self.within.contains(&it.dot));
        let writes = writes.map(|entry| (self.path.clone(), entry.dot));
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
            let is_alone = |it: Field<'_>| it.path == child && it.visible().all(|it| it.dot == dot);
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
        theirs: Option<&CellMap<FieldWrite>>,
    ) {
        let is_shared = |path: &Path, cell: &_| theirs.is_some_and(|it| it.holds_any(path, cell));
        self.cells.collect(horizon, |path, cell| path.is_deletions() || is_shared(path, cell));
        for path in self.hidden.clone().keys() {
            if self.cells.get(path).is_none() {
                self.hidden.remove(path);
            }
        }
        let before = self.clone();
        self.cells.collect(horizon, |path, cell| {
            is_shared(path, cell) || path.deleted().is_some_and(|it| before.hides_any(&it, cell))
        });
    }

    /// True if a write at or beneath `path` has not seen all its `deletions`.
    fn hides_any(&self, path: &Path, deletions: &Live<FieldWrite>) -> bool {
        let deletions = deletions.dots(|_| true);
        self.hidden_within(path).any(|other| {
            let mut entries = self.cells.get(other).into_iter().flat_map(Live::all);
            entries.any(|entry| {
                (other != path || entry.value.kind.needs_deletion())
                    && !entry.has_seen_all(&deletions)
            })
        })
    }
}

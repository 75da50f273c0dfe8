//! A document is a JSON object whose fields merge one by one.
//!
//! Each field is a cell, and each write carries its kind. So only an operation needs the table's declarations.
//! An object, a counter and a set are *containers*: the members, shares or elements lie in cells beneath the
//! field's cell, which holds a marker. Only the container's creation writes that marker, so an update touches one
//! cell, and an empty object still reads back.
//!
//! A deletion replaces all writes beneath it that its author holds, and leaves one tombstone. Every later
//! write lists the tombstones above it. A write that does not is concurrent, so it is *hidden*. That depends only
//! on the state, so deltas and joins of states agree. A deletion hides a counter's concurrent shares too, so a
//! counter field needs none of a plain counter's reset bases and restarts.

mod cleanup;
mod conflicts;
mod declared;
mod delta_builder;
mod edit;
mod expiry;
mod field;
mod open_conflicts;
mod operate;
mod path;
mod read;
mod replay;
mod write;

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};

pub use self::open_conflicts::OpenConflicts;
pub use self::path::Step;
pub use self::read::VisibleField;
pub use self::write::{FieldKind, FieldWrite};
use crate::ordered_map::OrderedMap;
use crate::{
    Addition, Basis, CellConflict, CellDeltas, CellMap, Content, Crdt, Delta, DeltaHeader,
    Footprint, ItemLimits, ItemState, JsonText, Live, Operation, OperationError, Patch, PatchError,
    Path, Portion, Presence, Renaming, Tally, VisibleValue, WriteId,
};

/// The patch that changes no field.
const NEUTRAL: &str = "{}";

/// A document's live writes.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DocumentState {
    /// The box keeps the items of every other type small.
    tree: Box<Tree>,
    /// The latest changes that wrote the document.
    live: Live<()>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
struct Tree {
    cells: CellMap<FieldWrite>,
    /// The cells that hold a hidden write and are not removed. It is a function of `cells`.
    /// Conflicts and collection visit only these. It omits removed cells, so that a deletion need not visit those.
    hidden: OrderedMap<Path>,
    /// The cells in `hidden` that the next writer cleans up.
    needless: OrderedMap<Path>,
    open_conflicts: OpenConflicts,
}

/// One change's effect on a document.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DocumentDelta {
    /// The effect on each touched cell.
    pub touched: CellDeltas<FieldWrite>,
    /// True if the change writes the document. Otherwise it deletes it, or settles a conflict.
    pub exists: bool,
}

impl DocumentState {
    /// Rebuilds a document from its stored parts.
    pub fn from_parts(cells: CellMap<FieldWrite>, live: Live<()>) -> Self {
        let mut tree = Box::new(Tree { cells, ..Tree::default() });
        tree.reindex(&Path::document());
        Self { tree, live }
    }
}

impl ItemState {
    /// Returns the document, whose conflicts span cells. Other data types give `None`.
    pub fn document(&self) -> Option<&DocumentState> {
        self.value.of()
    }
}

impl Crdt for DocumentState {
    type Delta = DocumentDelta;
    type Root = ();
    type Leaf = FieldWrite;

    const NAME: &'static str = "document";
    const PROTOCOL_MIN: u8 = 4;
    const VALUES: &'static str = "an object";
    const OPERATIONS: &'static [&'static str] =
        &["merge", "set", "increment", "add", "remove", "unset"];
    const HAS_FIELDS: bool = true;
    const ROOT_KEEPS_ALIVE: bool = false;

    fn cells(&self) -> (&Live<()>, Option<&CellMap<FieldWrite>>) {
        (&self.live, Some(&self.tree.cells))
    }

    fn cells_mut(&mut self) -> (&mut Live<()>, Option<&mut CellMap<FieldWrite>>) {
        (&mut self.live, Some(&mut self.tree.cells))
    }

    fn delta_writes(delta: &DocumentDelta) -> (Option<&()>, Option<&CellDeltas<FieldWrite>>) {
        (None, Some(&delta.touched))
    }

    fn leaves_mut(delta: &mut DocumentDelta) -> Option<&mut CellDeltas<FieldWrite>> {
        Some(&mut delta.touched)
    }

    fn empty_delta() -> Option<DocumentDelta> {
        Some(DocumentDelta::default())
    }

    fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError> {
        let text = JsonText::parse(crate::json::object(patch).as_bytes());
        let text = text.map_err(|error| PatchError::Json(error.fault))?;
        edit::Edits::parse(text.as_str())?.members().check()?;
        Ok(Operation::Patch(text))
    }

    fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let delta = delta_builder::DeltaBuilder::new(&self.tree, author, &basis, limits)
            .operate(&operation)?;
        Ok(Delta::new(basis.ctx, delta.into()))
    }

    fn operation(delta: &DocumentDelta, _: Option<i64>, settles: bool) -> Option<Operation> {
        if delta.exists {
            Some(delta.to_operation())
        } else {
            (!settles).then_some(Operation::Delete)
        }
    }

    fn addition(delta: &DocumentDelta, _: Option<Tally>) -> Addition {
        Addition::of_counters(delta.touched.iter().filter_map(|(path, touch)| {
            let FieldKind::Share { by, .. } = touch.content.as_ref()?.kind else { return None };
            Some((path.pointer(), by))
        }))
    }

    fn neutral_operation(&self) -> Option<Operation> {
        self.tree.top().value().map(|_| Operation::Patch(JsonText::from_checked(NEUTRAL)))
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &DocumentDelta) {
        let keeps_indexes = self.tree.only_updates_values(&delta.touched);
        self.tree.cells.apply(header, &delta.touched);
        self.live.write(header, delta.exists.then_some(()));
        if keeps_indexes {
            return;
        }
        let mut done: Option<Path> = None;
        for path in delta.touched.keys() {
            if !done.as_ref().is_some_and(|done| done.contains(path)) {
                self.tree.reindex(done.insert(path.deleted().unwrap_or_else(|| path.clone())));
            }
        }
    }

    fn value(&self, _: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        let top = self.tree.top();
        let latest = self.live.latest().map_or(top.winner?.written(), crate::CellEntry::written);
        Some((top.value()?, latest))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        for (path, cell) in self.tree.cells.present() {
            for entry in cell.iter().filter(|entry| !entry.value.is_removal()) {
                part(path.text().as_str().as_bytes());
                entry.written().digest(part);
                entry.value.kind.digest(part);
            }
        }
    }

    fn own_conflicts(&self, leaves_max: usize) -> Option<Vec<CellConflict<'_>>> {
        Some(self.conflicts(leaves_max))
    }

    fn footprint(&self) -> Footprint {
        let Tree { hidden, needless, open_conflicts, .. } = &*self.tree;
        let indexes =
            hidden.memory_bytes() + needless.memory_bytes() + open_conflicts.memory_bytes();
        Footprint::of_cells(self).with_box(&*self.tree).with_shared(indexes)
    }

    fn open_conflict_count(&self, _: Presence) -> usize {
        self.tree.open_conflicts.count()
    }

    fn hides_writes(&self) -> bool {
        self.tree.hidden.len() > 0
    }

    fn reindex(&mut self, changed: Option<(&Path, &CellMap<FieldWrite>)>) {
        let field = changed.map(|(path, _)| path.deleted().unwrap_or_else(|| path.clone()));
        self.tree.reindex(&field.unwrap_or_else(Path::document));
    }

    fn collect(&mut self, horizon: &VersionVector, portion: Portion<'_>, theirs: Option<&Self>) {
        self.tree.collect(horizon, portion, theirs.map(|theirs| &theirs.tree.cells));
    }

    fn references_only(delta: &DocumentDelta, has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        let writes = delta.touched.values().filter_map(|touch| touch.content.as_ref());
        writes.flat_map(|write| &*write.seen).all(has_seen)
    }

    fn rename(
        delta: &mut DocumentDelta,
        author: ReplicaId,
        to: &dyn Renaming,
    ) -> Result<(), Tally> {
        delta.split_shares(author, to);
        for write in delta.touched.values_mut().filter_map(|touch| touch.content.as_mut()) {
            write.seen = write::sorted(write.seen.iter().map(|dot| to.dot(*dot)));
        }
        Ok(())
    }
}

impl DocumentDelta {
    /// Keeps the shares of a forked `author` from counting twice.
    ///
    /// Its first increment after the fork replaces the share that both histories have, and includes its total.
    /// The renamed increment leaves that share to the other history, and an offset subtracts the total again.
    fn split_shares(&mut self, author: ReplicaId, to: &dyn Renaming) {
        let mut offsets = Vec::new();
        for (path, touch) in self.touched.iter_mut().filter(|_| to.successor(author).is_some()) {
            let Some(FieldWrite { kind: FieldKind::Share { total, by }, seen }) = &touch.content
            else {
                continue;
            };
            let before = touch.replaced.iter().rposition(|dot| dot.replica == author);
            let before = before.filter(|at| to.dot(touch.replaced[*at]) == touch.replaced[*at]);
            if let (Some(at), Some(counter)) = (before.filter(|_| total != by), path.parent()) {
                let kind = FieldKind::Share { total: by.saturating_sub(*total), by: 0 };
                offsets.push((counter.offsets(), FieldWrite { kind, seen: Arc::clone(seen) }));
                touch.replaced.remove(at);
            }
        }
        for (path, offset) in offsets {
            self.touched.entry(path).or_default().content = Some(offset);
        }
    }
}

//! A builder gathers the writes of one operation on a document, and decides what each replaces.

use std::collections::btree_map::Entry;
use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId};

use super::cleanup::CLEANED_BYTES;
use super::field::Field;
use super::write::sorted;
use super::{DocumentDelta, FieldKind, FieldWrite, Step, Tree};
use crate::{
    Basis, CellDelta, CellDeltas, CellEntry, ConflictReason, Content, DeltaHeader, ItemLimits,
    OperationError, Path, Presence, Settlement,
};

/// The delta of an operation while it is computed.
pub(super) struct DeltaBuilder<'a> {
    pub(super) tree: &'a Tree,
    pub(super) author: ReplicaId,
    pub(super) basis: &'a Basis,
    limits: &'a ItemLimits,
    touched: CellDeltas<FieldWrite>,
    /// The size of all paths visited. A long name repeats in every path beneath it.
    visited_bytes: usize,
    /// The size of `touched`.
    delta_bytes: usize,
    /// The size of the values written. The resulting document is no smaller.
    written_bytes: usize,
}

/// A cell that the builder may write.
#[derive(Clone)]
pub(super) struct Target<'a> {
    pub(super) field: Field<'a>,
    /// The tombstones above the cell. Once a container is open, they include its own.
    seen: Arc<[Dot]>,
    /// True if the builder creates this container, or one above it.
    is_new: bool,
}

impl<'a> DeltaBuilder<'a> {
    pub(super) fn new(
        tree: &'a Tree,
        author: ReplicaId,
        basis: &'a Basis,
        limits: &'a ItemLimits,
    ) -> Self {
        Self {
            tree,
            author,
            basis,
            limits,
            touched: CellDeltas::new(),
            visited_bytes: 0,
            delta_bytes: 0,
            written_bytes: 0,
        }
    }

    pub(super) fn top(&self) -> Target<'a> {
        Target { field: self.tree.top(), seen: Arc::default(), is_new: false }
    }

    /// Returns the cell at `path` within an open container.
    pub(super) fn child(
        &mut self,
        of: &Target<'a>,
        path: &Path,
    ) -> Result<Target<'a>, OperationError> {
        self.visit(of, of.field.child(path))
    }

    /// Returns `field`, which lies within the open container `of`, and counts it against the limits.
    pub(super) fn visit(
        &mut self,
        of: &Target<'a>,
        field: Field<'a>,
    ) -> Result<Target<'a>, OperationError> {
        self.check_size()?;
        self.visited_bytes += field.path.bytes();
        if self.visited_bytes > self.limits.change_bytes_max {
            return Err(OperationError::TooLarge { bytes_max: self.limits.change_bytes_max });
        }
        Ok(Target { field, seen: Arc::clone(&of.seen), is_new: of.is_new })
    }

    /// Returns the container at `target`, for writes beneath it. It creates none.
    pub(super) fn enter(&self, target: &Target<'a>) -> Target<'a> {
        let path = &target.field.path;
        let mut own = self.tree.deletions(path).map(|deletion| deletion.dot).peekable();
        // The builder's own tombstone replaces the others.
        if own.peek().is_none() || self.touched.contains_key(&path.deletions()) {
            return target.clone();
        }
        Target { seen: sorted(own.chain(target.seen.iter().copied())), ..target.clone() }
    }

    /// Returns the container at `target`, and creates it if the field is not of that `kind`.
    pub(super) fn open(&mut self, target: &Target<'a>, kind: FieldKind) -> Target<'a> {
        if target.field.is(&kind) {
            return self.enter(target);
        }
        let field = &target.field;
        let own = self.tree.hiding_deletions(&field.path).map(|deletion| deletion.dot);
        let deletions: Vec<_> = own.chain(field.above.iter().copied()).collect();
        let beneath = self.tree.subtree(&field.path).filter(|(path, _)| **path != *field.path);
        let mut lost = beneath.flat_map(|(_, cell)| cell.all()).filter(|it| !it.value.is_removal());
        // An earlier container has lost to another value. Its content must not return.
        if !target.is_new
            && lost.any(|entry| entry.has_seen_all(&deletions) && !field.is_expired(entry))
        {
            self.leave_tombstone(&field.path);
        }
        self.write(target, kind);
        Target { is_new: true, ..self.enter(target) }
    }

    /// Writes a cell. It replaces the winners, or all writes within the client's version.
    pub(super) fn write(&mut self, target: &Target<'a>, kind: FieldKind) {
        let field = &target.field;
        let version = self.basis.version.as_ref();
        let is_replaced = |entry: &CellEntry<FieldWrite>| {
            let is_ranked = kind.needs_deletion() && entry.value.kind.outranks(&kind);
            let is_shown = entry.is_in_effect() && field.shows(entry);
            let is_named =
                entry.is_in_effect() && version.is_some_and(|it| it.contains(&entry.dot));
            if is_shown { !is_ranked } else { is_named }
        };
        let replaced = field.cell.map(|cell| cell.dots_of(&is_replaced)).unwrap_or_default();
        self.write_over(target, kind, replaced);
    }

    /// Writes a cell, and replaces exactly the writes `replaced`.
    pub(super) fn write_over(&mut self, target: &Target<'a>, kind: FieldKind, replaced: Vec<Dot>) {
        let seen =
            if kind.needs_deletion() { self.enter(target).seen } else { Arc::clone(&target.seen) };
        let write = FieldWrite { kind, seen };
        if !write.is_removal() {
            self.written_bytes += target.field.path.bytes() + write.json_bytes();
        }
        self.touch(&target.field.path, replaced, Some(write));
    }

    fn touch(&mut self, path: &Path, replaced: Vec<Dot>, content: Option<FieldWrite>) {
        let touch = match self.touched.entry(path.clone()) {
            Entry::Vacant(entry) => {
                self.delta_bytes += path.bytes();
                entry.insert(CellDelta::default())
            }
            Entry::Occupied(entry) => entry.into_mut(),
        };
        self.delta_bytes -= touch.bytes();
        let earlier = core::mem::replace(&mut touch.replaced, replaced);
        touch.replaced.reserve_exact(earlier.len());
        touch.replaced.extend(earlier);
        touch.replaced.sort_unstable();
        touch.replaced.dedup();
        touch.content = content;
        self.delta_bytes += touch.bytes();
    }

    /// Stops the building once the delta is too large, or its values alone are.
    fn check_size(&self) -> Result<(), OperationError> {
        let bytes_max = self.limits.item_bytes_max;
        if self.written_bytes > bytes_max.max(self.tree.cells.present_bytes(Presence::Added)) {
            return Err(OperationError::ItemTooLarge { bytes_max });
        }
        self.limits.check_delta(self.delta_bytes)
    }

    /// Replaces the losing writes within the client's version, in all fields.
    pub(super) fn close_conflicts(&mut self) {
        let Some(version) = &self.basis.version else { return };
        for path in self.tree.contested(usize::MAX) {
            let field = self.tree.field(path);
            let lost = field.entries().filter(|it| it.is_in_effect() && !field.shows(it));
            let lost: Vec<_> = lost.map(|it| it.dot).filter(|dot| version.contains(dot)).collect();
            if !lost.is_empty() {
                self.touch(path, lost, None);
            }
        }
    }

    /// Replaces all writes at and beneath `path`, lost ones too, and leaves a tombstone.
    ///
    /// A region that has collected an expired document has no lost writes, and must reach the same state.
    pub(super) fn delete(&mut self, path: &Path) -> Result<(), OperationError> {
        let tree = self.tree;
        let mut removed_bytes = 0;
        // There may be any number of removed cells, so most are left to collection.
        let removed = tree.removed_within(path).take_while(|(path, _)| {
            removed_bytes += path.bytes();
            removed_bytes <= CLEANED_BYTES.min(self.limits.value_bytes_max)
        });
        for (path, cell) in tree.subtree(path).chain(removed) {
            self.touch(path, cell.all().map(|entry| entry.dot).collect(), None);
            self.check_size()?;
        }
        self.leave_tombstone(path);
        Ok(())
    }

    fn leave_tombstone(&mut self, path: &Path) {
        let replaced = self.tree.deletions(path).map(|deletion| deletion.dot).collect();
        let tombstone = FieldWrite { kind: FieldKind::Removal, seen: Arc::default() };
        self.touch(&path.deletions(), replaced, Some(tombstone));
    }

    /// Deletes the document, and returns it as if it had never existed.
    pub(super) fn renew(&mut self) -> Result<Target<'a>, OperationError> {
        self.delete(&Path::document())?;
        let mut top = Target { is_new: true, ..self.top() };
        top.field.winner = None;
        Ok(top)
    }

    /// Makes a lost write again, and creates the containers above it.
    ///
    /// A value that such a container displaces stays as a conflict, so that an undo brings it back.
    pub(super) fn restore(&mut self, settlement: &Settlement) -> Result<(), OperationError> {
        let path = settlement.element.as_ref().ok_or(OperationError::NoSuchConflict)?;
        let lost = self.tree.cells.get(path).and_then(|cell| cell.find(&settlement.dot));
        let kind = lost.ok_or(OperationError::NoSuchConflict)?.value.kind.clone();
        let mut target = self.top();
        for next in path.descent() {
            let container = target.field.path.step_to(&next).and_then(Step::container);
            let open = self.reopen(&target, container.ok_or(OperationError::NoSuchConflict)?)?;
            if target.field.entries().any(|entry| !entry.value.is_removal())
                && let Some(touch) = self.touched.get_mut(&*target.field.path)
            {
                touch.replaced.clear();
            }
            target = self.child(&open, &next)?;
        }
        if let FieldKind::Share { total, .. } = kind {
            self.write_over(&target, FieldKind::Share { total, by: total }, Vec::new());
        } else if kind.is_container() && !target.field.is(&kind) {
            self.reopen(&target, kind)?;
        } else {
            let kind = match (kind, target.field.kind()) {
                (FieldKind::Value(text), Some(FieldKind::Max(_))) => FieldKind::Max(text),
                (FieldKind::Value(text), Some(FieldKind::Min(_))) => FieldKind::Min(text),
                (kind, _) => kind,
            };
            self.write(&target, kind);
        }
        Ok(())
    }

    /// Opens a container for a restore, unless that would delete a field of another type. No undo could bring it back.
    fn reopen(
        &mut self,
        target: &Target<'a>,
        kind: FieldKind,
    ) -> Result<Target<'a>, OperationError> {
        if target.field.kind().is_some_and(|held| held.needs_deletion() && *held != kind) {
            return Err(OperationError::WouldLoseAgain {
                reason: ConflictReason::Concurrent.name(),
            });
        }
        Ok(self.open(target, kind))
    }

    /// Checks the sizes of the delta and of the resulting document. A write that adds nothing always fits.
    pub(super) fn finish(self, exists: bool) -> Result<DocumentDelta, OperationError> {
        self.check_size()?;
        let item_bytes_max = self.limits.item_bytes_max;
        let before = self.tree.cells.present_bytes(Presence::Added);
        if self.written_bytes > 0 && before + self.delta_bytes > item_bytes_max {
            let mut after = self.tree.cells.clone();
            after.apply(&DeltaHeader::latest(self.author), &self.touched);
            if after.present_bytes(Presence::Added) > before.max(item_bytes_max) {
                return Err(OperationError::ItemTooLarge { bytes_max: item_bytes_max });
            }
        }
        Ok(DocumentDelta { touched: self.touched, exists })
    }
}

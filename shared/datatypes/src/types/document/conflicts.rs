//! A conflict of a document is a write that is hidden, or loses in its cell.
//!
//! Two kinds of write lose nothing: a hidden removal, and the marker of a container that exists anyway. A
//! marker is not listed either while the writes beneath it are.

use std::collections::BTreeSet;

use super::field::Field;
use super::{DocumentState, FieldKind, FieldWrite, Step, Tree};
use crate::{
    CellConflict, CellEntry, CellWrite, ConflictReason, Content, Effect, Live, Outcome, Path,
    Presence,
};

impl DocumentState {
    /// Returns the conflicts of the first `leaves_max` contested cells, by path and then earliest first.
    pub(super) fn conflicts(&self, leaves_max: usize) -> Vec<CellConflict<'_>> {
        let mut conflicts = Vec::new();
        for path in self.tree.contested(leaves_max) {
            let field = self.tree.field(path);
            for (entry, outcome) in field.cell.into_iter().flat_map(Live::outcomes) {
                if outcome != Outcome::Covered && (outcome != Outcome::Open || field.loses(entry)) {
                    let (kept, reason) = field.cause(entry);
                    conflicts.push(CellConflict {
                        lost: entry.at(Some(path)),
                        kept,
                        reason,
                        outcome,
                    });
                }
            }
        }
        conflicts
    }
}

impl<'a> Field<'a> {
    /// True if `entry` is hidden, and no conflict.
    pub(super) fn is_needless(&self, entry: &CellEntry<FieldWrite>) -> bool {
        let kind = &entry.value.kind;
        self.hides(entry) && (entry.value.is_removal() || kind.is_container() && self.is(kind))
    }

    pub(super) fn loses(&self, entry: &CellEntry<FieldWrite>) -> bool {
        let is_listed_beneath = || {
            let beneath = self.tree.hidden_within(&self.path).filter(|path| **path != *self.path);
            let mut cells = beneath.filter_map(|path| self.tree.cells.get(path));
            cells.any(|cell| cell.all().any(|entry| !entry.value.is_removal()))
        };
        !(self.shows(entry)
            || self.is_needless(entry)
            || entry.value.kind.is_container() && is_listed_beneath())
    }

    /// Returns the write to which `entry` loses, and the reason.
    fn cause(&self, entry: &'a CellEntry<FieldWrite>) -> (CellWrite<'a>, ConflictReason) {
        let way: Vec<_> = [Path::document()].into_iter().chain(self.path.descent()).collect();
        let above = &way[..way.len() - usize::from(!entry.value.kind.needs_deletion())];
        let deletions = above.iter().flat_map(|path| self.tree.hiding_deletions(path));
        let expiries = self.expiries.filter(|_| self.is_expired(entry));
        let deletions = deletions.chain(expiries.into_iter().flat_map(Live::all));
        let deletions = deletions.filter(|it| self.hides(entry) && !entry.has_seen(&it.dot));
        let deletion = deletions.max_by_key(|deletion| deletion.written());
        let reason = match &entry.value.kind {
            _ if deletion.is_some() => ConflictReason::EarlierGeneration,
            FieldKind::Max(_) if !self.hides(entry) => ConflictReason::LowerThanWinner,
            FieldKind::Min(_) if !self.hides(entry) => ConflictReason::HigherThanWinner,
            FieldKind::Removal
            | FieldKind::Expiry
            | FieldKind::Value(_)
            | FieldKind::Max(_)
            | FieldKind::Min(_)
            | FieldKind::Object
            | FieldKind::Counter
            | FieldKind::Set
            | FieldKind::Share { .. }
            | FieldKind::Element(_) => ConflictReason::Concurrent,
        };
        let winner = match self.path.parent() {
            Some(counter) if self.path.last_step() == Some(Step::Shares) => {
                self.tree.field(&counter).winning_write()
            }
            _ => self.winning_write(),
        };
        let kept = winner.unwrap_or_else(|| {
            let written =
                deletion.or_else(|| self.tree.last_winner(above)).unwrap_or(entry).written();
            CellWrite { path: None, written, effect: Effect::Removal, side: Presence::Removed }
        });
        (kept, reason)
    }

    /// Returns the winner with the field's whole value, unless collection may drop the cell.
    fn winning_write(&self) -> Option<CellWrite<'a>> {
        let effect = self.value().map_or(Effect::Removal, Effect::Value);
        let stays = self.entries().any(|it| !it.value.is_removal() || !it.is_in_effect());
        Some(CellWrite { effect, ..self.winner.filter(|_| stays)?.at(None) })
    }
}

impl Tree {
    /// Returns at most `leaves_max` of the cells that may hold a conflict.
    pub(super) fn contested(&self, leaves_max: usize) -> BTreeSet<&Path> {
        let paths = self.cells.marked_paths().keys().chain(self.hidden.keys());
        paths.filter(|path| !path.is_deletions()).take(leaves_max).collect()
    }

    /// Returns the winner of the deepest field on the `way` that has one and cannot be collected.
    fn last_winner(&self, way: &[Path]) -> Option<&CellEntry<FieldWrite>> {
        let mut fields = way.iter().rev().map(|path| self.field(path));
        fields.find(|field| field.winning_write().is_some())?.winner
    }
}

//! Models the settlement of conflicts.

use super::cell::{ChangeIndex, ReferenceCell, ResolutionRule, SeenChanges, SettledAs};
use super::item::{Author, ExpectedStatus, ReferenceItem, Type};

/// A conflict and the action to take on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PlannedSettlement {
    pub(super) path: String,
    pub(super) lost: ChangeIndex,
    pub(super) action: PlannedAction,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PlannedAction {
    Restore,
    Dismiss,
    Undo,
}

impl PlannedAction {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Restore => "restore",
            Self::Dismiss => "dismiss",
            Self::Undo => "undo",
        }
    }

    /// Returns the conflict's state after this action.
    pub(super) fn state(self) -> &'static str {
        match self {
            Self::Restore => SettledAs::Restored,
            Self::Dismiss => SettledAs::Dismissed,
            Self::Undo => SettledAs::Open,
        }
        .name()
    }
}

impl SettledAs {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Restored => "restored",
            Self::Dismissed => "dismissed",
            Self::Covered => unreachable!("it is no conflict"),
        }
    }
}

impl ReferenceItem {
    pub(super) fn settle(
        &mut self,
        author: Author<'_>,
        settlement: &PlannedSettlement,
    ) -> ExpectedStatus {
        let PlannedSettlement { path, lost, action } = settlement;
        let records = self.cells[&**path].records(author.seen);
        let found = records.into_iter().find(|(write, _)| write.change == *lost);
        let Some((found, state)) = found else {
            return ExpectedStatus::Refused(404, "no_such_conflict");
        };
        let value = found.value.clone();
        match (action, state) {
            (PlannedAction::Undo, SettledAs::Open) => ExpectedStatus::Refused(409, "not_settled"),
            (PlannedAction::Undo, _) => self.undo(author, path, *lost),
            (PlannedAction::Dismiss, SettledAs::Open) => {
                self.settle_only(author, path, (*lost, SettledAs::Dismissed))
            }
            (PlannedAction::Restore, SettledAs::Open) => self.restore(author, path, *lost, value),
            _ => ExpectedStatus::Refused(409, "already_settled"),
        }
    }

    fn cell(&mut self, path: &str) -> &mut ReferenceCell {
        self.cells.get_mut(path).unwrap()
    }

    fn settle_only(
        &mut self,
        author: Author<'_>,
        path: &str,
        what: (ChangeIndex, SettledAs),
    ) -> ExpectedStatus {
        let mut settling = author.replace_only(SeenChanges::new());
        settling.settles.push(what);
        self.cell(path).writes.push(settling);
        ExpectedStatus::Done(200)
    }

    fn restore(
        &mut self,
        author: Author<'_>,
        path: &str,
        lost: ChangeIndex,
        value: Option<String>,
    ) -> ExpectedStatus {
        let removes_nothing = value.is_none()
            && self.data_type == Type::Register
            && self.visible(author.seen).is_empty();
        if removes_nothing {
            return self.settle_only(author, path, (lost, SettledAs::Restored));
        }
        let before = self.clone();
        let cell = self.cell(path);
        if cell.rule == ResolutionRule::First {
            return ExpectedStatus::Refused(409, "already_written");
        }
        let mut write = author.write(cell, value);
        // A restore covers the winning live writes, and an undo uncovers them.
        let live: SeenChanges = cell.live(author.seen).iter().map(|write| write.change).collect();
        let replaced = cell.replaced_by_next(author.seen);
        write.replaces = &replaced - &live;
        write.settles.extend((&replaced & &live).into_iter().map(|c| (c, SettledAs::Covered)));
        write.settles.push((lost, SettledAs::Restored));
        cell.writes.push(write);
        if self.data_type == Type::Set {
            self.exists.writes.push(author.write(&self.exists, None));
        }
        let mut after = author.seen.clone();
        after.insert(author.change);
        if self.cells[path].lost(&after).iter().any(|write| write.change == author.change) {
            *self = before;
            return ExpectedStatus::Refused(422, "would_lose_again");
        }
        ExpectedStatus::Done(200)
    }

    fn undo(&mut self, author: Author<'_>, path: &str, lost: ChangeIndex) -> ExpectedStatus {
        let before = self.clone();
        let cell = self.cell(path);
        let live = cell.live(author.seen).into_iter().map(|write| write.change);
        let restoring: SeenChanges =
            live.filter(|by| cell.restored(*by, author.seen) == Some(lost)).collect();
        let mut undoing = author.replace_only(restoring.clone());
        undoing.settles.push((lost, SettledAs::Open));
        let covered = restoring.iter().flat_map(|by| cell.covered(*by, author.seen));
        undoing.settles.extend(covered.map(|change| (change, SettledAs::Open)));
        cell.writes.push(undoing);
        let mut after = author.seen.clone();
        after.insert(author.change);
        let winner = self.cells[path].winner(&after).map(|write| write.change);
        if winner.is_some_and(|by| restoring.contains(&by)) {
            *self = before;
            return ExpectedStatus::Refused(422, "not_undoable");
        }
        ExpectedStatus::Done(200)
    }
}

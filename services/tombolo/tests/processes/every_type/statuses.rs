//! Derives the status of each request from the oracle's item, because the oracle takes only accepted writes.

use tombolo_datatypes::{DataType, Operation, Outcome, SettleAction, Settlement};
use tombolo_resolvers::ResolverKind;
use tombolo_simulation::{ModelItem, OracleCell, WriteContext};

use super::tables::TableCase;

/// The expected status, with a code for a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ExpectedStatus {
    Done(u16),
    Refused(u16, &'static str),
}

/// Applies an operation to `item`, unless a region must refuse it.
pub(super) fn apply(
    table: &TableCase,
    item: &mut ModelItem,
    author: &WriteContext,
    operation: &Operation,
) -> ExpectedStatus {
    let mut after = item.clone();
    after.apply(author, operation);
    let is_visible = !item.visible(&author.seen).is_empty();
    let is_immutable = table.resolver == ResolverKind::FirstWriteWins;
    let status = match operation {
        Operation::Put(_) if !is_visible => ExpectedStatus::Done(201),
        Operation::Put(_) if is_immutable => ExpectedStatus::Refused(409, "already_written"),
        Operation::Delete if is_immutable => ExpectedStatus::Refused(422, "immutable"),
        Operation::Delete if !is_visible => ExpectedStatus::Refused(404, "no_such_item"),
        Operation::Delete => ExpectedStatus::Done(204),
        Operation::Increment(_) if table.data_type == DataType::BoundedCounter && !is_visible => {
            ExpectedStatus::Refused(404, "no_such_item")
        }
        Operation::Settle(settlement) => {
            let cells = [cell_of(item, settlement), cell_of(&after, settlement)];
            settlement_status(table, cells, author, settlement)
        }
        _ => ExpectedStatus::Done(200),
    };
    if let ExpectedStatus::Done(_) = status {
        *item = after;
    }
    status
}

fn cell_of<'a>(item: &'a ModelItem, settlement: &Settlement) -> &'a OracleCell {
    item.cells().find(|(element, _)| *element == settlement.element.as_ref()).unwrap().1
}

/// Judges a settlement by its cell as it is, and as it would be afterwards.
fn settlement_status(
    table: &TableCase,
    [before, after]: [&OracleCell; 2],
    author: &WriteContext,
    settlement: &Settlement,
) -> ExpectedStatus {
    let seen = &author.seen;
    let mut seen_after = seen.clone();
    seen_after.learn(author.dot);
    let found = before.records(seen).into_iter().find(|(lost, _)| lost.dot == settlement.dot);
    let Some((_, state)) = found else {
        return ExpectedStatus::Refused(404, "no_such_conflict");
    };
    let loses_again = after.records(&seen_after).iter().any(|(lost, _)| lost.dot == author.dot);
    // Under `max` and `min`, a restored value goes on winning after its write is taken back.
    let restore_still_wins = after.winner(&seen_after).is_some_and(|winner| {
        before.live(seen).iter().any(|write| write.dot == winner.dot)
            && before.restored(winner.dot, seen) == Some(settlement.dot)
    });
    match (settlement.action, state == Outcome::Open) {
        (SettleAction::Undo, true) => ExpectedStatus::Refused(409, "not_settled"),
        (SettleAction::Undo, false) if restore_still_wins => {
            ExpectedStatus::Refused(422, "not_undoable")
        }
        (SettleAction::Restore | SettleAction::Dismiss, false) => {
            ExpectedStatus::Refused(409, "already_settled")
        }
        (SettleAction::Restore, true) if table.resolver == ResolverKind::FirstWriteWins => {
            ExpectedStatus::Refused(409, "already_written")
        }
        (SettleAction::Restore, true) if loses_again => {
            ExpectedStatus::Refused(422, "would_lose_again")
        }
        _ => ExpectedStatus::Done(200),
    }
}

//! This module describes the calls on conflicts.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, describe, json};
use super::parameters::{
    ACKS, CONFLICT_HINTS, CONFLICTS, CURRENT_VALUE, ETAG, ORDERED, Param, READ, SCOPE, WRITE,
    WRITE_CONDITIONS,
};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, GUARANTEES, ITEM_KEY, READ_ROWS, UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::http::route::Route;

static SETTLE_PARAMS: &[&[&Param]] = &[&CONFLICT_HINTS, &WRITE, &ORDERED, &WRITE_CONDITIONS];
const SETTLED: ResponseSpec = json(200, "The updated conflict.", "Conflict")
    .headers(const { &[&ACKS, &ETAG, &SCOPE, &CURRENT_VALUE] });

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Conflicts, "list_conflicts", "conflicts")
            .summary("List open and settled conflicts, one for each losing write")
            .parameters(&[&CONFLICTS, &READ])
            .reply(json(200, "One page. `next` is null on the last page.", "Conflicts"))
            .problems(&[GUARANTEES, BEHIND, ITEM_KEY, READ_ROWS])
            .codes(&[Code::BadCursor, Code::BadTableName, Code::NoSuchTable]),
        describe(Route::ConflictRestore, "restore_conflict", "conflicts")
            .summary("Restore the losing value")
            .parameters(SETTLE_PARAMS)
            .reply(SETTLED)
            .problems(&[GUARANTEES, CONCERN, UNMET, CONDITIONS, BEHIND, UNANSWERED, WRITE_ITEM])
            .codes(&[
                Code::NoSuchConflict,
                Code::NoSuchTable,
                Code::WouldLoseAgain,
                Code::TooManyRestores,
                Code::ValueTooLarge,
            ])
            .codes(&[Code::AlreadySettled, Code::AlreadyWritten, Code::Immutable]),
        describe(Route::ConflictDismiss, "dismiss_conflict", "conflicts")
            .summary("Dismiss the losing value")
            .parameters(SETTLE_PARAMS)
            .reply(SETTLED)
            .problems(&[GUARANTEES, CONCERN, UNMET, CONDITIONS, BEHIND, UNANSWERED, WRITE_ITEM])
            .codes(&[Code::NoSuchConflict, Code::NoSuchTable, Code::AlreadySettled]),
        describe(Route::ConflictUndo, "undo_conflict", "conflicts")
            .summary("Reopen a settled conflict, and withdraw its value if it was restored")
            .parameters(SETTLE_PARAMS)
            .reply(SETTLED)
            .problems(&[GUARANTEES, CONCERN, UNMET, CONDITIONS, BEHIND, UNANSWERED, WRITE_ITEM])
            .codes(&[Code::NoSuchConflict, Code::NoSuchTable, Code::NotSettled, Code::NotUndoable]),
    ]
}

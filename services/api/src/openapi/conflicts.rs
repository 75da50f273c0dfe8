//! This module describes the calls on conflicts.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, json, read};
use super::parameters::{
    ACKS, CONFLICT, CONFLICT_HINTS, CONFLICTS, CURRENT_VALUE, ETAG, ORDERED, Param, READ, SCOPE,
    WRITE, WRITE_CONDITIONS,
};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, GUARANTEES, ITEM_KEY, READ_ROWS, UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::http::route::{Route, Verb};

static SETTLE_PARAMS: &[&[&Param]] =
    &[&[&CONFLICT], &CONFLICT_HINTS, &WRITE, &ORDERED, &WRITE_CONDITIONS];
static SETTLED: &[ResponseSpec] = &[ResponseSpec {
    headers: &[&ACKS, &ETAG, &SCOPE, &CURRENT_VALUE],
    ..json(200, "The updated conflict.", "Conflict")
}];

const fn settle(
    route: Route,
    id: &'static str,
    summary: &'static str,
    problems: &'static [&'static [Code]],
) -> OperationSpec {
    OperationSpec {
        verb: Verb::Post,
        parameters: SETTLE_PARAMS,
        ..read(route, id, "conflicts", summary, SETTLED, problems)
    }
}

pub(super) static OPERATIONS: [OperationSpec; 4] = [
    OperationSpec {
        parameters: &[&CONFLICTS, &READ],
        ..read(
            Route::Conflicts,
            "list_conflicts",
            "conflicts",
            "List open and settled conflicts, one for each losing write",
            &[json(200, "One page. `next` is null on the last page.", "Conflicts")],
            &[
                GUARANTEES,
                BEHIND,
                ITEM_KEY,
                READ_ROWS,
                &[Code::BadCursor, Code::BadTableName, Code::NoSuchTable],
            ],
        )
    },
    settle(
        Route::ConflictRestore,
        "restore_conflict",
        "Restore the losing value",
        &[
            GUARANTEES,
            CONCERN,
            UNMET,
            CONDITIONS,
            BEHIND,
            UNANSWERED,
            WRITE_ITEM,
            &[Code::NoSuchConflict, Code::NoSuchTable, Code::WouldLoseAgain, Code::ValueTooLarge],
            &[Code::AlreadySettled, Code::AlreadyWritten, Code::Immutable],
        ],
    ),
    settle(
        Route::ConflictDismiss,
        "dismiss_conflict",
        "Dismiss the losing value",
        &[
            GUARANTEES,
            CONCERN,
            UNMET,
            CONDITIONS,
            BEHIND,
            UNANSWERED,
            WRITE_ITEM,
            &[Code::NoSuchConflict, Code::NoSuchTable, Code::AlreadySettled],
        ],
    ),
    settle(
        Route::ConflictUndo,
        "undo_conflict",
        "Reopen a settled conflict, and withdraw its value if it was restored",
        &[
            GUARANTEES,
            CONCERN,
            UNMET,
            CONDITIONS,
            BEHIND,
            UNANSWERED,
            WRITE_ITEM,
            &[Code::NoSuchConflict, Code::NoSuchTable, Code::NotSettled, Code::NotUndoable],
        ],
    ),
];

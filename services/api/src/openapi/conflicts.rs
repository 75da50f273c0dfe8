//! This module describes the calls on conflicts.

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
    problems: &'static [&'static [&'static str]],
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
                &["bad_cursor", "bad_table_name", "no_such_table"],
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
            &["no_such_conflict", "no_such_table", "would_lose_again", "value_too_large"],
            &["already_settled", "already_written", "immutable"],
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
            &["no_such_conflict", "no_such_table", "already_settled"],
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
            &["no_such_conflict", "no_such_table", "not_settled", "not_undoable"],
        ],
    ),
];

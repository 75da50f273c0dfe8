//! This module describes the calls on conflicts.

use super::operations::{OperationSpec, ResponseSpec, json, read};
use super::parameters::{
    ACKS, CONFLICT, CONFLICT_HINTS, CONFLICTS, ETAG, ORDERED, Param, READ, SCOPE, WRITE,
    WRITE_CONDITIONS,
};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, GUARANTEES, KEY_OF_ITEM, READ_ROWS, UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::route::{RouteClass, Verb};

static OF_CONFLICT: &[&[&Param]] =
    &[&[&CONFLICT], &CONFLICT_HINTS, &WRITE, &ORDERED, &WRITE_CONDITIONS];
static SETTLED: &[ResponseSpec] = &[ResponseSpec {
    headers: &[&ACKS, &ETAG, &SCOPE],
    ..json(200, "The record as it now is.", "Conflict")
}];

const fn settle(
    class: RouteClass,
    id: &'static str,
    summary: &'static str,
    problems: &'static [&'static [&'static str]],
) -> OperationSpec {
    OperationSpec {
        verb: Verb::Post,
        parameters: OF_CONFLICT,
        ..read(class, id, "conflicts", summary, SETTLED, problems)
    }
}

pub(super) static OPERATIONS: [OperationSpec; 4] = [
    OperationSpec {
        parameters: &[&CONFLICTS, &READ],
        ..read(
            RouteClass::Conflicts,
            "list_conflicts",
            "conflicts",
            "The conflicts, a page at a time: one record for each write that has lost, open or settled",
            &[json(200, "A page. It is the last where `next` is null.", "Conflicts")],
            &[
                GUARANTEES,
                BEHIND,
                KEY_OF_ITEM,
                READ_ROWS,
                &["bad_cursor", "bad_table_name", "no_such_table"],
            ],
        )
    },
    settle(
        RouteClass::ConflictRestore,
        "restore_conflict",
        "Write the lost value anew",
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
        RouteClass::ConflictDismiss,
        "dismiss_conflict",
        "Let the lost value go",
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
        RouteClass::ConflictUndo,
        "undo_conflict",
        "Take back what settled a conflict: it is open again, and what was restored stands no more",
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

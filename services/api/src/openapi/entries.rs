//! This module describes the calls on several items.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, json, json_body, read};
use super::parameters::{
    ACKS, CURRENT_VALUE, IDEMPOTENCY_KEY, IDEMPOTENCY_TTL, ORDERED, READ, SCOPE, TTL, WRITE,
};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, ENTRIES, GUARANTEES, JSON_BODY, PATCH_ITEM, PUT_ITEM, READ_ROWS,
    UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::http::route::{Route, Verb};

const TRANSACT: OperationSpec = OperationSpec {
    route: Route::Transactions,
    verb: Verb::Post,
    id: "transact",
    tag: "items",
    summary: "Write several items as one change: all of them or none",
    parameters: &[&[&TTL, &IDEMPOTENCY_KEY, &IDEMPOTENCY_TTL], &WRITE, &ORDERED],
    body: Some(json_body(
        "The writes, each to another item. Their tables must share a strategy, and a `group` if they have \
         a home. A refusal names its entry in `index`.",
        "Writes",
    )),
    replies: &[ResponseSpec {
        headers: &[&ACKS, &SCOPE, &CURRENT_VALUE],
        ..json(
            200,
            "The writes are durable, and every region shows them together.",
            "TransactionResults",
        )
    }],
    problems: &[
        GUARANTEES,
        CONCERN,
        UNMET,
        CONDITIONS,
        JSON_BODY,
        ENTRIES,
        BEHIND,
        UNANSWERED,
        WRITE_ITEM,
        PUT_ITEM,
        PATCH_ITEM,
        &[Code::DuplicateKey, Code::Immutable],
    ],
};

pub(super) static OPERATIONS: [OperationSpec; 3] = [
    TRANSACT,
    OperationSpec {
        route: Route::Batch,
        id: "write_batch",
        summary: "Write several items, each of which succeeds or fails alone",
        body: Some(json_body("The writes. Those to one item apply in their order.", "Writes")),
        replies: &[json(200, "Each entry has its own `status`.", "BatchResults")],
        problems: &[
            GUARANTEES, CONCERN, UNMET, CONDITIONS, JSON_BODY, ENTRIES, BEHIND, UNANSWERED,
            WRITE_ITEM,
        ],
        ..TRANSACT
    },
    OperationSpec {
        verb: Verb::Post,
        parameters: &[&READ],
        body: Some(json_body("The items to read.", "Reads")),
        ..read(
            Route::Reads,
            "read_items",
            "items",
            "Read several items from one view",
            &[json(200, "The items, in the order of the request.", "ReadResults")],
            &[
                GUARANTEES,
                JSON_BODY,
                ENTRIES,
                BEHIND,
                READ_ROWS,
                &[Code::BadHeader, Code::StrategyMismatch, Code::UpgradeNeeded],
            ],
        )
    },
];

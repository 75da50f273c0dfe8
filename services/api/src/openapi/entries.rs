//! This module describes the calls on several items.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, describe, json, json_body};
use super::parameters::{
    ACKS, CURRENT_VALUE, IDEMPOTENCY_KEY, IDEMPOTENCY_TTL, ORDERED, READ, SCOPE, TTL, WRITE,
};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, ENTRIES, GUARANTEES, JSON_BODY, PATCH_ITEM, PUT_ITEM, READ_ROWS,
    UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::http::route::Route;

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Transactions, "transact", "items")
            .summary("Write several items as one change: all of them or none")
            .parameters(&[&[&TTL, &IDEMPOTENCY_KEY, &IDEMPOTENCY_TTL], &WRITE, &ORDERED])
            .body(json_body(
                "The writes, each to another item. Their tables must share a strategy, and a `group` if they have \
                 a home. A refusal names its entry in `index`.",
                "Writes",
            ))
            .reply(
                json(
                    200,
                    "The writes are durable, and every region shows them together.",
                    "TransactionResults",
                )
                .headers(const { &[&ACKS, &SCOPE, &CURRENT_VALUE] }),
            )
            .problems(&[GUARANTEES, CONCERN, UNMET, CONDITIONS, JSON_BODY, ENTRIES, BEHIND])
            .problems(&[UNANSWERED, WRITE_ITEM, PUT_ITEM, PATCH_ITEM])
            .codes(&[Code::DuplicateKey, Code::Immutable]),
        describe(Route::Batch, "write_batch", "items")
            .summary("Write several items, each of which succeeds or fails alone")
            .parameters(&[&[&TTL, &IDEMPOTENCY_KEY, &IDEMPOTENCY_TTL], &WRITE, &ORDERED])
            .body(json_body("The writes. Those to one item apply in their order.", "Writes"))
            .reply(json(200, "Each entry has its own `status`.", "BatchResults"))
            .problems(&[GUARANTEES, CONCERN, UNMET, CONDITIONS, JSON_BODY, ENTRIES, BEHIND])
            .problems(&[UNANSWERED, WRITE_ITEM]),
        describe(Route::BatchDryRun, "try_batch", "items")
            .summary("Find the writes that this region would refuse, and write nothing")
            .parameters(&[&[&TTL], &WRITE, &ORDERED])
            .body(json_body("The writes. Each meets the stored item, and none may be a `check`.", "Writes"))
            .reply(json(200, "Each entry has its own `status`, and no `version`.", "BatchResults"))
            .problems(&[GUARANTEES, CONCERN, CONDITIONS, JSON_BODY, ENTRIES, BEHIND, WRITE_ITEM]),
        describe(Route::Backlog, "get_backlog", "items")
            .summary("List the connected regions that lack the session's writes, so that a bulk load can wait")
            .reply(json(200, "The list is empty if all have caught up.", "Backlog")),
        describe(Route::Reads, "read_items", "items")
            .summary("Read several items from one view")
            .parameters(&[&READ])
            .body(json_body("The items to read.", "Reads"))
            .reply(json(200, "The items, in the order of the request.", "ReadResults"))
            .problems(&[GUARANTEES, JSON_BODY, ENTRIES, BEHIND, READ_ROWS])
            .codes(&[Code::BadHeader, Code::StrategyMismatch, Code::UpgradeNeeded]),
    ]
}

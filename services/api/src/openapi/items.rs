//! This module describes the calls on items.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{
    BodySpec, JSON, MERGE_PATCH, OperationSpec, ResponseSpec, json, json_body, read,
};
use super::parameters::{
    ACKS, CURRENT_VALUE, ETAG, INDEX, INDEX_RANGE, KEY, KEY_IN_QUERY, ORDERED, PAGING, PREFER,
    PREFERENCE_APPLIED, Param, RANGE, READ, READ_CONDITIONS, SCOPE, TABLE, TTL, WRITE,
    WRITE_CONDITIONS,
};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, GUARANTEES, ITEM_KEY, JSON_BODY, PATCH_ITEM, PUT_ITEM, READ_ITEM,
    READ_ROWS, TABLE_PATH, UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::http::route::{Route, Verb};

const READ_HEADERS: &[&Param] = &[&ETAG, &SCOPE];
const WRITE_HEADERS: &[&Param] = &[&ETAG, &ACKS, &SCOPE, &PREFERENCE_APPLIED, &CURRENT_VALUE];

const fn written(status: u16, meaning: &'static str, schema: &'static str) -> ResponseSpec {
    ResponseSpec { headers: WRITE_HEADERS, ..json(status, meaning, schema) }
}

const fn tagged(meaning: &'static str, schema: &'static str) -> ResponseSpec {
    ResponseSpec { headers: READ_HEADERS, ..json(200, meaning, schema) }
}

/// The calls on an item and its history, at either of their addresses.
macro_rules! items {
    (
        $item:expr, $history:expr, $key:expr,
        $get:literal, $put:literal, $patch:literal, $delete:literal, $why:literal
    ) => {
        [
            OperationSpec {
                parameters: &[&[&TABLE, &$key], &READ, &READ_CONDITIONS],
                ..read(
                    $item,
                    $get,
                    "items",
                    "Read an item",
                    &[
                        tagged("The item with its value or its siblings.", "Item"),
                        ResponseSpec {
                            status: 304,
                            meaning: "The version matches `If-None-Match`.",
                            body: None,
                            headers: READ_HEADERS,
                        },
                    ],
                    &[
                        GUARANTEES,
                        ITEM_KEY,
                        TABLE_PATH,
                        BEHIND,
                        READ_ITEM,
                        &[Code::BadHeader, Code::VersionMismatch],
                    ],
                )
            },
            OperationSpec {
                route: $item,
                verb: Verb::Put,
                id: $put,
                tag: "items",
                summary: "Set an item's value",
                parameters: &[&[&TABLE, &$key, &PREFER, &TTL], &WRITE, &ORDERED, &WRITE_CONDITIONS],
                body: Some(json_body(
                    "Any JSON value that the table's type accepts. `{\"floor\":0,\"value\":100}` creates a bounded counter.",
                    "Value",
                )),
                replies: &[
                    written(
                        200,
                        "The value was replaced and is durable in this region.",
                        "Written",
                    ),
                    written(201, "The item was created and is durable in this region.", "Written"),
                ],
                problems: &[
                    GUARANTEES,
                    CONCERN,
                    UNMET,
                    CONDITIONS,
                    JSON_BODY,
                    ITEM_KEY,
                    TABLE_PATH,
                    BEHIND,
                    UNANSWERED,
                    WRITE_ITEM,
                    PUT_ITEM,
                ],
            },
            OperationSpec {
                route: $item,
                verb: Verb::Patch,
                id: $patch,
                tag: "items",
                summary: "Update a counter, set, flag or document atomically. All but a bounded counter are created if absent",
                parameters: &[&[&TABLE, &$key, &PREFER, &TTL], &WRITE, &ORDERED, &WRITE_CONDITIONS],
                body: Some(BodySpec {
                    meaning: "The operations. A document also takes a JSON merge patch.",
                    media: &[JSON, MERGE_PATCH],
                    schema: "Operations",
                }),
                replies: &[written(200, "The operations are durable in this region. `Prefer: return=minimal` omits the value.", "Operated or Written")],
                problems: &[
                    GUARANTEES,
                    CONCERN,
                    UNMET,
                    CONDITIONS,
                    JSON_BODY,
                    ITEM_KEY,
                    TABLE_PATH,
                    BEHIND,
                    UNANSWERED,
                    WRITE_ITEM,
                    PATCH_ITEM,
                ],
            },
            OperationSpec {
                route: $item,
                verb: Verb::Delete,
                id: $delete,
                tag: "items",
                summary: "Delete an item",
                parameters: &[&[&TABLE, &$key, &PREFER], &WRITE, &ORDERED, &WRITE_CONDITIONS],
                body: None,
                replies: &[ResponseSpec {
                    status: 204,
                    meaning: "The deletion is durable in this region.",
                    body: None,
                    headers: &[&ACKS, &SCOPE, &PREFERENCE_APPLIED],
                }],
                problems: &[
                    GUARANTEES,
                    CONCERN,
                    UNMET,
                    CONDITIONS,
                    ITEM_KEY,
                    TABLE_PATH,
                    BEHIND,
                    UNANSWERED,
                    WRITE_ITEM,
                    &[Code::NoSuchItem, Code::Immutable],
                ],
            },
            OperationSpec {
                parameters: &[&[&TABLE, &$key], &READ],
                ..read(
                    $history,
                    $why,
                    "items",
                    "Get the writes and conflicts behind an item's value",
                    &[tagged(
                        "The writes and conflicts. A deleted item has them until its tombstone is purged.",
                        "History",
                    )],
                    &[GUARANTEES, ITEM_KEY, TABLE_PATH, BEHIND, READ_ITEM],
                )
            },
        ]
    };
}

pub(super) static BY_PATH: [OperationSpec; 5] = items!(
    Route::Item,
    Route::History,
    KEY,
    "get_item",
    "put_item",
    "patch_item",
    "delete_item",
    "get_history"
);

pub(super) static BY_QUERY: [OperationSpec; 5] = items!(
    Route::ItemByQuery,
    Route::HistoryByQuery,
    KEY_IN_QUERY,
    "get_item_by_query",
    "put_item_by_query",
    "patch_item_by_query",
    "delete_item_by_query",
    "get_history_by_query"
);

const PAGE: &[ResponseSpec] = &[json(
    200,
    "One page, which may be short. `next` is null on the last page. `keys_only` omits the values.",
    "Items or Keys",
)];

pub(super) static SCANS: [OperationSpec; 3] = [
    OperationSpec {
        parameters: &[&[&TABLE], &RANGE, &PAGING, &READ],
        ..read(
            Route::Items,
            "scan_items",
            "items",
            "List a table's items in key order, a page at a time",
            PAGE,
            &[GUARANTEES, TABLE_PATH, BEHIND, READ_ROWS, &[Code::BadCursor, Code::UpgradeNeeded]],
        )
    },
    OperationSpec {
        parameters: &[&[&TABLE, &INDEX], &INDEX_RANGE, &PAGING, &READ],
        ..read(
            Route::Index,
            "query_index",
            "items",
            "List a table's items in the order of an index, a page at a time",
            PAGE,
            &[
                GUARANTEES,
                TABLE_PATH,
                BEHIND,
                READ_ROWS,
                &[Code::BadCursor, Code::NoSuchIndex, Code::IndexBuilding, Code::UpgradeNeeded],
            ],
        )
    },
    OperationSpec {
        parameters: &[&[&TABLE]],
        ..read(
            Route::Indexes,
            "list_indexes",
            "tables",
            "List a table's indexes, and how far this region has built them",
            &[json(200, "The indexes, by name.", "Indexes")],
            &[TABLE_PATH],
        )
    },
];

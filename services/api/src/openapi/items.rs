//! This module describes the calls on items.

use super::operations::{BodySpec, JSON, OperationSpec, ResponseSpec, json, read};
use super::parameters::{
    ACKS, ETAG, KEY, KEY_IN_QUERY, ORDERED, Param, RANGE, READ, READ_CONDITIONS, SCOPE, TABLE,
    WRITE, WRITE_CONDITIONS,
};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, GUARANTEES, JSON_BODY, KEY_OF_ITEM, OF_TABLE, READ_ITEM,
    READ_ROWS, UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::route::{RouteClass, Verb};

const READ_HEADERS: &[&Param] = &[&ETAG, &SCOPE];
const WRITE_HEADERS: &[&Param] = &[&ETAG, &ACKS, &SCOPE];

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
                    "An item as it stands in this region",
                    &[
                        tagged("The item: its value, or several side by side.", "Item"),
                        ResponseSpec {
                            status: 304,
                            meaning: "It has the version that `If-None-Match` names.",
                            body: None,
                            headers: READ_HEADERS,
                        },
                    ],
                    &[GUARANTEES, KEY_OF_ITEM, OF_TABLE, BEHIND, READ_ITEM, &["bad_header", "version_mismatch"]],
                )
            },
            OperationSpec {
                class: $item,
                verb: Verb::Put,
                id: $put,
                tag: "items",
                summary: "Set an item's value",
                parameters: &[&[&TABLE, &$key], &WRITE, &ORDERED, &WRITE_CONDITIONS],
                body: Some(BodySpec {
                    meaning: "The value: any JSON that the table's type holds.",
                    media: &[JSON],
                    schema: "Value",
                }),
                replies: &[
                    written(200, "Replaced, durable here.", "Written"),
                    written(201, "Created, durable here.", "Written"),
                ],
                problems: &[
                    GUARANTEES,
                    CONCERN,
                    UNMET,
                    CONDITIONS,
                    JSON_BODY,
                    KEY_OF_ITEM,
                    OF_TABLE,
                    BEHIND,
                    UNANSWERED,
                    WRITE_ITEM,
                    &["wrong_type_operation", "wrong_value"],
                    &["already_written", "too_many_siblings"],
                ],
            },
            OperationSpec {
                class: $item,
                verb: Verb::Patch,
                id: $patch,
                tag: "items",
                summary: "Apply operations to an item, together; creates what is not there",
                parameters: &[&[&TABLE, &$key], &WRITE, &ORDERED, &WRITE_CONDITIONS],
                body: Some(BodySpec {
                    meaning: "The operations.",
                    media: &[JSON],
                    schema: "Operations",
                }),
                replies: &[written(200, "Applied, durable here.", "Operated")],
                problems: &[
                    GUARANTEES,
                    CONCERN,
                    UNMET,
                    CONDITIONS,
                    JSON_BODY,
                    KEY_OF_ITEM,
                    OF_TABLE,
                    BEHIND,
                    UNANSWERED,
                    WRITE_ITEM,
                    &["bad_patch", "wrong_type_operation", "counter_overflow", "no_such_item"],
                ],
            },
            OperationSpec {
                class: $item,
                verb: Verb::Delete,
                id: $delete,
                tag: "items",
                summary: "Delete an item",
                parameters: &[&[&TABLE, &$key], &WRITE, &ORDERED, &WRITE_CONDITIONS],
                body: None,
                replies: &[ResponseSpec {
                    status: 204,
                    meaning: "Deleted, durable here.",
                    body: None,
                    headers: &[&ACKS, &SCOPE],
                }],
                problems: &[
                    GUARANTEES,
                    CONCERN,
                    UNMET,
                    CONDITIONS,
                    KEY_OF_ITEM,
                    OF_TABLE,
                    BEHIND,
                    UNANSWERED,
                    WRITE_ITEM,
                    &["no_such_item", "immutable"],
                ],
            },
            OperationSpec {
                parameters: &[&[&TABLE, &$key], &READ],
                ..read(
                    $history,
                    $why,
                    "items",
                    "Why an item shows what it shows",
                    &[tagged("The writes behind it, and its conflicts; of a deleted item while it is remembered.", "History")],
                    &[GUARANTEES, KEY_OF_ITEM, OF_TABLE, BEHIND, READ_ITEM],
                )
            },
        ]
    };
}

pub(super) static BY_PATH: [OperationSpec; 5] = items!(
    RouteClass::Item,
    RouteClass::History,
    KEY,
    "get_item",
    "put_item",
    "patch_item",
    "delete_item",
    "get_history"
);

pub(super) static BY_QUERY: [OperationSpec; 5] = items!(
    RouteClass::ItemByQuery,
    RouteClass::HistoryByQuery,
    KEY_IN_QUERY,
    "get_item_by_query",
    "put_item_by_query",
    "patch_item_by_query",
    "delete_item_by_query",
    "get_history_by_query"
);

pub(super) static SCAN: [OperationSpec; 1] = [OperationSpec {
    parameters: &[&[&TABLE], &RANGE, &READ],
    ..read(
        RouteClass::Items,
        "scan_items",
        "items",
        "The items of a table in key order, a page at a time",
        &[json(200, "A page. It may be short, and is the last where `next` is null.", "Items")],
        &[GUARANTEES, OF_TABLE, BEHIND, READ_ROWS, &["bad_cursor"]],
    )
}];

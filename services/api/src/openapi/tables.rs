//! This module describes the calls on tables.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, json, json_body, read};
use super::parameters::{
    ACKS, Param, READ, READ_CONDITIONS, SCOPE, TABLE, TABLE_ETAG, WRITE, WRITE_CONDITIONS,
};
use super::problems::{
    ALTER, BEHIND, CONCERN, CONDITIONS, DEFINE, GUARANTEES, JSON_BODY, TABLE_CHANGE, TABLE_PATH,
    UNMET,
};
use crate::http::route::{Route, Verb};

const READ_HEADERS: &[&Param] = &[&TABLE_ETAG, &SCOPE];
const HOME: &[ResponseSpec] = &[json(200, "The table's home region.", "Home")];
const WRITE_HEADERS: &[&Param] = &[&TABLE_ETAG, &ACKS, &SCOPE];

pub(super) static OPERATIONS: [OperationSpec; 8] = [
    OperationSpec {
        parameters: &[&[&TABLE]],
        ..read(
            Route::Home,
            "get_home",
            "tables",
            "Get a table's home region, its epoch, and the writes that failovers left unreplicated",
            HOME,
            &[TABLE_PATH, &[Code::StrategyMismatch, Code::StorageUnreadable, Code::Stopping]],
        )
    },
    OperationSpec {
        route: Route::Home,
        verb: Verb::Post,
        id: "move_home",
        tag: "tables",
        summary: "Move a table to another home region, and wait until it serves",
        parameters: &[&[&TABLE]],
        body: Some(json_body("Only `region` is needed.", "HomeRequest")),
        replies: HOME,
        problems: &[
            TABLE_PATH,
            JSON_BODY,
            TABLE_CHANGE,
            &[Code::BadHome, Code::RegionsMismatch, Code::StrategyMismatch],
            &[Code::HomeUnavailable, Code::QuorumUnavailable],
        ],
    },
    OperationSpec {
        route: Route::Failover,
        verb: Verb::Post,
        id: "move_homes",
        tag: "tables",
        summary: "Move all tables from one home region to another, and wait until they serve",
        parameters: &[],
        body: Some(json_body("Only `from` and `to` are needed.", "FailoverRequest")),
        replies: &[json(200, "The tables whose home was `from`.", "Failover")],
        problems: &[
            JSON_BODY,
            TABLE_CHANGE,
            &[Code::BadHome, Code::RegionsMismatch],
            &[Code::HomeUnavailable, Code::QuorumUnavailable],
        ],
    },
    OperationSpec {
        parameters: &[&READ],
        ..read(
            Route::Tables,
            "list_tables",
            "tables",
            "List all tables by name",
            &[json(200, "The tables.", "Tables")],
            &[GUARANTEES, BEHIND],
        )
    },
    OperationSpec {
        parameters: &[&[&TABLE], &READ, &READ_CONDITIONS],
        ..read(
            Route::Table,
            "get_table",
            "tables",
            "Get a table's definition",
            &[
                ResponseSpec {
                    headers: READ_HEADERS,
                    ..json(200, "The definition with its defaults filled in.", "Table")
                },
                ResponseSpec {
                    status: 304,
                    meaning: "The version matches `If-None-Match`.",
                    body: None,
                    headers: READ_HEADERS,
                },
            ],
            &[GUARANTEES, TABLE_PATH, BEHIND, &[Code::BadHeader, Code::VersionMismatch]],
        )
    },
    OperationSpec {
        route: Route::Table,
        verb: Verb::Put,
        id: "define_table",
        tag: "tables",
        summary: "Define a table in all regions",
        parameters: &[&[&TABLE], &WRITE, &WRITE_CONDITIONS],
        body: Some(json_body("Only `type` is needed.", "TableDefinition")),
        replies: &[
            ResponseSpec {
                headers: WRITE_HEADERS,
                ..json(200, "The table already exists with this definition.", "Table")
            },
            ResponseSpec {
                headers: WRITE_HEADERS,
                ..json(201, "The table is created in every region.", "Table")
            },
        ],
        problems: &[GUARANTEES, CONCERN, CONDITIONS, JSON_BODY, DEFINE, TABLE_CHANGE],
    },
    OperationSpec {
        route: Route::Table,
        verb: Verb::Patch,
        id: "change_table",
        tag: "tables",
        summary: "Change a table's strategy, default consistency, lifetime, indexes or function in all regions",
        parameters: &[&[&TABLE], &WRITE, &WRITE_CONDITIONS],
        body: Some(json_body("One or more fields to change.", "TableAlteration")),
        replies: &[ResponseSpec {
            headers: WRITE_HEADERS,
            ..json(200, "Every region has applied the change.", "Table")
        }],
        problems: &[GUARANTEES, CONCERN, CONDITIONS, JSON_BODY, TABLE_PATH, ALTER, TABLE_CHANGE],
    },
    OperationSpec {
        route: Route::Table,
        verb: Verb::Delete,
        id: "drop_table",
        tag: "tables",
        summary: "Drop a table with all its items",
        parameters: &[&[&TABLE], &WRITE, &WRITE_CONDITIONS],
        body: None,
        replies: &[ResponseSpec {
            status: 204,
            meaning: "This region has dropped the table.",
            body: None,
            headers: &[&ACKS, &SCOPE],
        }],
        problems: &[GUARANTEES, CONCERN, UNMET, CONDITIONS, TABLE_PATH, TABLE_CHANGE],
    },
];

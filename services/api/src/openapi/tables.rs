//! This module describes the calls on tables.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, describe, empty, json, json_body};
use super::parameters::{
    ACKS, Param, READ, READ_CONDITIONS, SCOPE, TABLE_ETAG, WRITE, WRITE_CONDITIONS,
};
use super::problems::{
    ALTER, BEHIND, CONCERN, CONDITIONS, DEFINE, GUARANTEES, JSON_BODY, TABLE_CHANGE, TABLE_PATH,
    UNMET,
};
use crate::http::route::{Route, Verb};

const READ_HEADERS: &[&Param] = &[&TABLE_ETAG, &SCOPE];
const HOME: ResponseSpec = json(200, "The table's home region.", "Home");
const WRITE_HEADERS: &[&Param] = &[&TABLE_ETAG, &ACKS, &SCOPE];

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Home, "get_home", "tables")
            .method(Verb::Get)
            .summary("Get a table's home region, its epoch, and the writes that failovers left unreplicated")
            .reply(HOME)
            .problems(&[TABLE_PATH])
            .codes(&[Code::StrategyMismatch, Code::StorageUnreadable, Code::Stopping]),
        describe(Route::Home, "move_home", "tables")
            .method(Verb::Post)
            .summary("Move a table to another home region, and wait until it serves")
            .body(json_body("Only `region` is needed.", "HomeRequest"))
            .reply(HOME)
            .problems(&[TABLE_PATH, JSON_BODY, TABLE_CHANGE])
            .codes(&[Code::BadHome, Code::RegionsMismatch, Code::StrategyMismatch])
            .codes(&[Code::HomeUnavailable, Code::QuorumUnavailable]),
        describe(Route::Failover, "move_homes", "tables")
            .summary("Move all tables from one home region to another, and wait until they serve")
            .body(json_body("Only `from` and `to` are needed.", "FailoverRequest"))
            .reply(json(200, "The tables whose home was `from`.", "Failover"))
            .problems(&[JSON_BODY, TABLE_CHANGE])
            .codes(&[Code::BadHome, Code::RegionsMismatch])
            .codes(&[Code::HomeUnavailable, Code::QuorumUnavailable]),
        describe(Route::Tables, "list_tables", "tables")
            .summary("List all tables by name")
            .parameters(&[&READ])
            .reply(json(200, "The tables.", "Tables"))
            .problems(&[GUARANTEES, BEHIND]),
        describe(Route::Table, "get_table", "tables")
            .method(Verb::Get)
            .summary("Get a table's definition")
            .parameters(&[&READ, &READ_CONDITIONS])
            .reply(
                json(200, "The definition with its defaults filled in.", "Table")
                    .headers(READ_HEADERS),
            )
            .reply(empty(304, "The version matches `If-None-Match`.").headers(READ_HEADERS))
            .problems(&[GUARANTEES, TABLE_PATH, BEHIND])
            .codes(&[Code::BadHeader, Code::VersionMismatch]),
        describe(Route::Table, "define_table", "tables")
            .method(Verb::Put)
            .summary("Define a table in all regions")
            .parameters(&[&WRITE, &WRITE_CONDITIONS])
            .body(json_body("Only `type` is needed.", "TableDefinition"))
            .reply(
                json(200, "The table already exists with this definition.", "Table")
                    .headers(WRITE_HEADERS),
            )
            .reply(
                json(201, "The table is created in every region.", "Table").headers(WRITE_HEADERS),
            )
            .problems(&[GUARANTEES, CONCERN, CONDITIONS, JSON_BODY, DEFINE, TABLE_CHANGE]),
        describe(Route::Table, "change_table", "tables")
            .method(Verb::Patch)
            .summary("Change a table's strategy, default consistency, lifetime, fields, indexes or function in all regions")
            .parameters(&[&WRITE, &WRITE_CONDITIONS])
            .body(json_body("One or more fields to change.", "TableAlteration"))
            .reply(
                json(200, "Every region has the change, and it covers the earlier writes.", "Table").headers(WRITE_HEADERS),
            )
            .problems(&[GUARANTEES, CONCERN, CONDITIONS, JSON_BODY, TABLE_PATH, ALTER])
            .problems(&[TABLE_CHANGE]),
        describe(Route::Table, "drop_table", "tables")
            .method(Verb::Delete)
            .summary("Drop a table with all its items")
            .parameters(&[&WRITE, &WRITE_CONDITIONS])
            .reply(
                empty(204, "This region has dropped the table.")
                    .headers(const { &[&ACKS, &SCOPE] }),
            )
            .problems(&[GUARANTEES, CONCERN, UNMET, CONDITIONS, TABLE_PATH, TABLE_CHANGE]),
    ]
}

//! This module describes the calls on tables.

use super::operations::{BodySpec, JSON, OperationSpec, ResponseSpec, json, read};
use super::parameters::{
    ACKS, ETAG_OF_TABLE, Param, READ, READ_CONDITIONS, SCOPE, TABLE, WRITE, WRITE_CONDITIONS,
};
use super::problems::{
    ALTER, BEHIND, CONCERN, CONDITIONS, DEFINE, DROP, GUARANTEES, JSON_BODY, OF_TABLE, UNMET,
};
use crate::route::{RouteClass, Verb};

const READ_HEADERS: &[&Param] = &[&ETAG_OF_TABLE, &SCOPE];
const HOME: &[ResponseSpec] = &[json(200, "The home.", "Home")];
const WRITE_HEADERS: &[&Param] = &[&ETAG_OF_TABLE, &ACKS, &SCOPE];

pub(super) static OPERATIONS: [OperationSpec; 7] = [
    OperationSpec {
        parameters: &[&[&TABLE]],
        ..read(
            RouteClass::Home,
            "get_home",
            "tables",
            "A table's home, its epoch, and the writes that failovers have stranded",
            HOME,
            &[OF_TABLE, &["strategy_mismatch", "storage_unreadable", "stopping"]],
        )
    },
    OperationSpec {
        class: RouteClass::Home,
        verb: Verb::Post,
        id: "move_home",
        tag: "tables",
        summary: "Move a table's home, and wait until it serves",
        parameters: &[&[&TABLE]],
        body: Some(BodySpec {
            meaning: "Only `region` is needed.",
            media: &[JSON],
            schema: "HomeRequest",
        }),
        replies: HOME,
        problems: &[
            OF_TABLE,
            JSON_BODY,
            DROP,
            &["bad_home", "regions_mismatch", "strategy_mismatch"],
            &["home_unavailable", "quorum_unavailable"],
        ],
    },
    OperationSpec {
        parameters: &[&READ],
        ..read(
            RouteClass::Tables,
            "list_tables",
            "tables",
            "All tables, by name",
            &[json(200, "The tables.", "Tables")],
            &[GUARANTEES, BEHIND],
        )
    },
    OperationSpec {
        parameters: &[&[&TABLE], &READ, &READ_CONDITIONS],
        ..read(
            RouteClass::Table,
            "get_table",
            "tables",
            "A table's definition",
            &[
                ResponseSpec {
                    headers: READ_HEADERS,
                    ..json(200, "The definition, its defaults filled in.", "Table")
                },
                ResponseSpec {
                    status: 304,
                    meaning: "It has the version that `If-None-Match` names.",
                    body: None,
                    headers: READ_HEADERS,
                },
            ],
            &[GUARANTEES, OF_TABLE, BEHIND, &["bad_header", "version_mismatch"]],
        )
    },
    OperationSpec {
        class: RouteClass::Table,
        verb: Verb::Put,
        id: "define_table",
        tag: "tables",
        summary: "Define a table in all regions",
        parameters: &[&[&TABLE], &WRITE, &WRITE_CONDITIONS],
        body: Some(BodySpec {
            meaning: "Only `type` is needed.",
            media: &[JSON],
            schema: "TableDefinition",
        }),
        replies: &[
            ResponseSpec { headers: WRITE_HEADERS, ..json(200, "An equal table exists.", "Table") },
            ResponseSpec { headers: WRITE_HEADERS, ..json(201, "Every region holds it.", "Table") },
        ],
        problems: &[GUARANTEES, CONCERN, CONDITIONS, JSON_BODY, DEFINE],
    },
    OperationSpec {
        class: RouteClass::Table,
        verb: Verb::Patch,
        id: "change_table",
        tag: "tables",
        summary: "Change a table's strategy or default consistency in all regions",
        parameters: &[&[&TABLE], &WRITE, &WRITE_CONDITIONS],
        body: Some(BodySpec {
            meaning: "At least one of its members.",
            media: &[JSON],
            schema: "TableAlteration",
        }),
        replies: &[ResponseSpec {
            headers: WRITE_HEADERS,
            ..json(200, "Every region has it so.", "Table")
        }],
        problems: &[GUARANTEES, CONCERN, CONDITIONS, JSON_BODY, OF_TABLE, ALTER],
    },
    OperationSpec {
        class: RouteClass::Table,
        verb: Verb::Delete,
        id: "drop_table",
        tag: "tables",
        summary: "Drop a table with all its items",
        parameters: &[&[&TABLE], &WRITE, &WRITE_CONDITIONS],
        body: None,
        replies: &[ResponseSpec {
            status: 204,
            meaning: "It is gone here.",
            body: None,
            headers: &[&ACKS, &SCOPE],
        }],
        problems: &[GUARANTEES, CONCERN, UNMET, CONDITIONS, OF_TABLE, DROP],
    },
];

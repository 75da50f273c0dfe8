//! This module describes the calls on tables.

use super::operations::{Body, JSON, Operation, Reply, json, read};
use super::parameters::{ACKS, ETAG_OF_TABLE, ONLY, Param, READ, SCOPE, TABLE, UNLESS, WRITE};
use super::problems::{
    ALTER, BEHIND, CONCERN, DEFINE, DROP, JSON_BODY, OF_TABLE, ONLY_SO, PROMISES, UNMET,
};
use crate::route::{RouteClass, Verb};

const SHOWN: &[&Param] = &[&ETAG_OF_TABLE, &SCOPE];
const HOME: &[Reply] = &[json(200, "The home.", "Home")];
const DONE: &[&Param] = &[&ETAG_OF_TABLE, &ACKS, &SCOPE];

pub(super) static OPERATIONS: [Operation; 7] = [
    Operation {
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
    Operation {
        class: RouteClass::Home,
        verb: Verb::Post,
        id: "move_home",
        tag: "tables",
        summary: "Move a table's home, and wait until it serves",
        parameters: &[&[&TABLE]],
        body: Some(Body {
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
    Operation {
        parameters: &[&READ],
        ..read(
            RouteClass::Tables,
            "list_tables",
            "tables",
            "All tables, by name",
            &[json(200, "The tables.", "Tables")],
            &[PROMISES, BEHIND],
        )
    },
    Operation {
        parameters: &[&[&TABLE], &READ, &UNLESS],
        ..read(
            RouteClass::Table,
            "get_table",
            "tables",
            "A table's definition",
            &[
                Reply {
                    headers: SHOWN,
                    ..json(200, "The definition, its defaults filled in.", "Table")
                },
                Reply {
                    status: 304,
                    meaning: "It has the version that `If-None-Match` names.",
                    body: None,
                    headers: SHOWN,
                },
            ],
            &[PROMISES, OF_TABLE, BEHIND, &["bad_header", "version_mismatch"]],
        )
    },
    Operation {
        class: RouteClass::Table,
        verb: Verb::Put,
        id: "define_table",
        tag: "tables",
        summary: "Define a table in all regions",
        parameters: &[&[&TABLE], &WRITE, &ONLY],
        body: Some(Body {
            meaning: "Only `type` is needed.",
            media: &[JSON],
            schema: "TableDefinition",
        }),
        replies: &[
            Reply { headers: DONE, ..json(200, "An equal table exists.", "Table") },
            Reply { headers: DONE, ..json(201, "Every region holds it.", "Table") },
        ],
        problems: &[PROMISES, CONCERN, ONLY_SO, JSON_BODY, DEFINE],
    },
    Operation {
        class: RouteClass::Table,
        verb: Verb::Patch,
        id: "change_table",
        tag: "tables",
        summary: "Change a table's strategy or default consistency in all regions",
        parameters: &[&[&TABLE], &WRITE, &ONLY],
        body: Some(Body {
            meaning: "At least one of its members.",
            media: &[JSON],
            schema: "TableAlteration",
        }),
        replies: &[Reply { headers: DONE, ..json(200, "Every region has it so.", "Table") }],
        problems: &[PROMISES, CONCERN, ONLY_SO, JSON_BODY, OF_TABLE, ALTER],
    },
    Operation {
        class: RouteClass::Table,
        verb: Verb::Delete,
        id: "drop_table",
        tag: "tables",
        summary: "Drop a table with all its items",
        parameters: &[&[&TABLE], &WRITE, &ONLY],
        body: None,
        replies: &[Reply {
            status: 204,
            meaning: "It is gone here.",
            body: None,
            headers: &[&ACKS, &SCOPE],
        }],
        problems: &[PROMISES, CONCERN, UNMET, ONLY_SO, OF_TABLE, DROP],
    },
];

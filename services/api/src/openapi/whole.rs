//! This module describes the whole export of a table, and its import.

use serde::Serialize;
use serde_json::Value as Json;
use tombolo_replication::request::ErrorCode as Code;
use utoipa::ToSchema;

use super::operations::{OperationSpec, describe, json, json_body};
use super::parameters::{ORDERED, RANGE, READ, WRITE};
use super::problems::{
    BEHIND, CONCERN, CONDITIONS, DEFINE, ENTRIES, GUARANTEES, JSON_BODY, READ_ROWS, TABLE_PATH,
    UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::http::route::Route;

/// The page to export.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ExportRequest {
    /// The `next` of the page before.
    cursor: Option<String>,
}

/// Consecutive lines of a whole export.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ImportRequest {
    #[schema(max_items = 1000)]
    lines: Vec<Json>,
    /// Check the lines as those of new items, and write nothing. It is the definition that holds if the table does not exist.
    #[schema(required = false)]
    dry_run: Json,
}

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Export, "export_table", "items")
            .summary("Export a table with all that its clients can read, a page at a time")
            .parameters(&[&RANGE, &READ])
            .body(json_body("The first page needs no cursor.", "ExportRequest"))
            .reply(json(200, "A page, which may be empty.", "ExportPage"))
            .problems(&[GUARANTEES, TABLE_PATH, JSON_BODY, BEHIND, READ_ROWS, UNANSWERED])
            .codes(&[Code::BadEntry, Code::BadCursor, Code::UpgradeNeeded]),
        describe(Route::Import, "import_table", "items")
            .summary("Write lines of a whole export; a repeated request adds nothing twice")
            .parameters(&[&WRITE, &ORDERED])
            .body(json_body("The lines of one key apply in their order.", "ImportRequest"))
            .reply(json(200, "Each line has its own `status`.", "ImportResults"))
            .problems(&[GUARANTEES, TABLE_PATH, CONCERN, UNMET, CONDITIONS, JSON_BODY, ENTRIES])
            .problems(&[BEHIND, UNANSWERED, WRITE_ITEM, DEFINE]),
    ]
}

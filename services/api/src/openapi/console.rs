//! This module describes the console's pages and the reports that it uses.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{BodySpec, OperationSpec, ResponseSpec, json, read};
use super::parameters::{EVENTS, LOCATION, PAGE};
use crate::admin::console::FORM;
use crate::http::route::{Route, Verb};

const fn html(status: u16, meaning: &'static str) -> ResponseSpec {
    ResponseSpec { status, meaning, body: Some(("text/html", "Text")), headers: &[] }
}

static PAGES: &[ResponseSpec] = &[
    html(200, "The page."),
    ResponseSpec {
        status: 303,
        meaning: "The browser is redirected to another page.",
        body: None,
        headers: &[&LOCATION],
    },
    html(404, "The page does not exist."),
];

pub(super) static OPERATIONS: [OperationSpec; 9] = [
    read(
        Route::Cluster,
        "get_cluster",
        "region",
        "Get the state, links, members and settings of every region that this one reaches",
        &[json(200, "The regions' reports.", "Cluster")],
        &[],
    ),
    read(
        Route::Settings,
        "list_settings",
        "region",
        "List the region's settings and their sources, without secrets",
        &[json(200, "The settings.", "Settings")],
        &[],
    ),
    read(
        Route::Counts,
        "get_counts",
        "tables",
        "Get each table's cached size, and its counts of items and open conflicts",
        &[json(200, "The latest counts.", "Counts")],
        &[],
    ),
    read(
        Route::Series,
        "get_series",
        "region",
        "Get the last hour's latency by route and lag by link",
        &[json(200, "The series.", "Series")],
        &[],
    ),
    read(
        Route::Capacity,
        "get_capacity",
        "region",
        "Get the use of everything that can fill up, and the recent refusals for lack of room",
        &[json(200, "The capacity.", "Capacity")],
        &[],
    ),
    read(
        Route::Verifications,
        "list_verifications",
        "region",
        "List the latest verifications since the region started, newest first",
        &[json(200, "The verifications.", "Verifications")],
        &[],
    ),
    OperationSpec {
        parameters: &[&EVENTS],
        ..read(
            Route::Events,
            "list_events",
            "region",
            "List the changes of links, homes, members and alarms in all regions, newest first",
            &[json(200, "A page of events.", "Events")],
            &[&[Code::BadCursor, Code::NoSuchMember]],
        )
    },
    OperationSpec {
        parameters: &[&[&PAGE]],
        ..read(
            Route::ConsolePage,
            "get_console_page",
            "pages",
            "Get a console page, file or event stream (for browsers; not a stable interface)",
            PAGES,
            &[&[Code::Overloaded]],
        )
    },
    OperationSpec {
        verb: Verb::Post,
        parameters: &[&[&PAGE]],
        body: Some(BodySpec { meaning: "The form's fields.", media: &[FORM], schema: "Value" }),
        ..read(
            Route::ConsolePage,
            "post_console_form",
            "pages",
            "Submit a console form (for browsers; not a stable interface)",
            PAGES,
            &[super::problems::JSON_BODY],
        )
    },
];

//! This module describes the console's pages and the reports that it uses.

use super::operations::{BodySpec, OperationSpec, ResponseSpec, json, read};
use super::parameters::{LOCATION, PAGE};
use crate::console::FORM;
use crate::route::{RouteClass, Verb};

const fn html(status: u16, meaning: &'static str) -> ResponseSpec {
    ResponseSpec { status, meaning, body: Some(("text/html", "Text")), headers: &[] }
}

static PAGES: &[ResponseSpec] = &[
    html(200, "The page."),
    ResponseSpec {
        status: 303,
        meaning: "Another page follows.",
        body: None,
        headers: &[&LOCATION],
    },
    html(404, "The page does not exist."),
];

pub(super) static OPERATIONS: [OperationSpec; 6] = [
    read(
        RouteClass::Settings,
        "list_settings",
        "region",
        "The region's settings and their sources, without secrets",
        &[json(200, "The settings.", "Settings")],
        &[],
    ),
    read(
        RouteClass::Counts,
        "get_counts",
        "tables",
        "The number of items and open conflicts of each table, from a cache",
        &[json(200, "The latest counts.", "Counts")],
        &[],
    ),
    read(
        RouteClass::Series,
        "get_series",
        "region",
        "Latency by route and lag by link during the last hour",
        &[json(200, "The series.", "Series")],
        &[],
    ),
    read(
        RouteClass::Verifications,
        "list_verifications",
        "region",
        "The latest comparisons that this process began, newest first",
        &[json(200, "The comparisons.", "Verifications")],
        &[],
    ),
    OperationSpec {
        parameters: &[&[&PAGE]],
        ..read(
            RouteClass::ConsolePage,
            "get_console_page",
            "pages",
            "A page, file or event stream of the console; for browsers, and not a stable interface",
            PAGES,
            &[&["overloaded"]],
        )
    },
    OperationSpec {
        verb: Verb::Post,
        parameters: &[&[&PAGE]],
        body: Some(BodySpec { meaning: "The form's fields.", media: &[FORM], schema: "Value" }),
        ..read(
            RouteClass::ConsolePage,
            "post_console_form",
            "pages",
            "Submit a form of the console; for browsers, and not a stable interface",
            PAGES,
            &[super::problems::JSON_BODY],
        )
    },
];

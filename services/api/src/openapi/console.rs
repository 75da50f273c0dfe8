//! This module describes the console's pages and the reports that it uses.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{BodySpec, OperationSpec, ResponseSpec, describe, empty, json};
use super::parameters::{EVENTS, LOCATION};
use crate::admin::console::FORM;
use crate::http::route::{Route, Verb};

const fn html(status: u16, meaning: &'static str) -> ResponseSpec {
    ResponseSpec { status, meaning, body: Some(("text/html", "Text")), headers: &[] }
}

const HTML_PAGE: ResponseSpec = html(200, "The page.");
const REDIRECT: ResponseSpec =
    empty(303, "The browser is redirected to another page.").headers(const { &[&LOCATION] });
const NO_PAGE: ResponseSpec = html(404, "The page does not exist.");

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Cluster, "get_cluster", "region")
            .summary("Get the state, links, members and settings of every region that this one reaches")
            .reply(json(200, "The regions' reports.", "Cluster")),
        describe(Route::Settings, "list_settings", "region")
            .summary("List the region's settings and their sources, without secrets")
            .reply(json(200, "The settings.", "Settings")),
        describe(Route::Counts, "get_counts", "tables")
            .summary("Get each table's cached size, and its counts of items and open conflicts")
            .reply(json(200, "The latest counts.", "Counts")),
        describe(Route::Series, "get_series", "region")
            .summary("Get the last hour's latency by route and lag by link")
            .reply(json(200, "The series.", "Series")),
        describe(Route::Capacity, "get_capacity", "region")
            .summary("Get the use of everything that can fill up, and the recent refusals for lack of room")
            .reply(json(200, "The capacity.", "Capacity")),
        describe(Route::Verifications, "list_verifications", "region")
            .summary("List the latest verifications since the region started, newest first")
            .reply(json(200, "The verifications.", "Verifications")),
        describe(Route::Events, "list_events", "region")
            .summary("List the changes of links, homes, members and alarms in all regions, newest first")
            .parameters(&[&EVENTS])
            .reply(json(200, "A page of events.", "Events"))
            .codes(&[Code::BadCursor, Code::NoSuchMember]),
        describe(Route::ConsolePage, "get_console_page", "pages")
            .method(Verb::Get)
            .summary("Get a console page, file or event stream (for browsers; not a stable interface)")
            .reply(HTML_PAGE)
            .reply(REDIRECT)
            .reply(NO_PAGE)
            .codes(&[Code::Overloaded]),
        describe(Route::ConsolePage, "post_console_form", "pages")
            .method(Verb::Post)
            .summary("Submit a console form (for browsers; not a stable interface)")
            .body(BodySpec { meaning: "The form's fields.", media: &[FORM], schema: "Value" })
            .reply(HTML_PAGE)
            .reply(REDIRECT)
            .reply(NO_PAGE)
            .problems(&[super::problems::JSON_BODY]),
    ]
}

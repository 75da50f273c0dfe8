//! This module describes the calls on the region: health, links, members, digests and pages.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, describe, empty, json, json_body};
use super::parameters::{LOST, TABLE_IN_QUERY};
use super::problems::{
    ADD_MEMBER, BACK_UP, JSON_BODY, LINK_ACTION, MEMBERS, REMOVE_MEMBER, TABLE_QUERY,
};
use crate::http::route::{Route, Verb};

const fn page(meaning: &'static str, media: &'static str) -> ResponseSpec {
    ResponseSpec { status: 200, meaning, body: Some((media, "Text")), headers: &[] }
}

const UPDATED_LINK: ResponseSpec = json(200, "The updated link.", "Link");

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Region, "get_region", "region")
            .summary("Get the region's identity and replication progress")
            .reply(json(200, "The region.", "Region")),
        describe(Route::Live, "get_livez", "region")
            .summary("Check that the process is alive")
            .reply(json(200, "The check passed.", "Health")),
        describe(Route::Ready, "get_readyz", "region")
            .summary("Check that the region accepts writes; other regions matter only if it began empty")
            .reply(json(200, "The check passed.", "Health"))
            .codes(&[Code::NotReady]),
        describe(Route::Digests, "get_digests", "region")
            .summary("Get a hash of the region's data; regions that applied the same changes have the same hash")
            .parameters(&[&[&TABLE_IN_QUERY]])
            .reply(json(200, "The digest.", "Digest"))
            .problems(&[TABLE_QUERY]),
        describe(Route::Verify, "verify", "region")
            .summary("Compare data with every other region, and repair differences")
            .reply(json(200, "The results, by region.", "Verification"))
            .codes(&[Code::VerifyRunning, Code::Stopping]),
        describe(Route::Backups, "write_backup", "region")
            .summary("Back up the visible data while writes continue")
            .body(json_body("The destination on the region's machine.", "BackupRequest"))
            .reply(json(201, "The backup is durable.", "Backup"))
            .problems(&[JSON_BODY, BACK_UP]),
        describe(Route::Links, "list_links", "links")
            .summary("List the links to other regions")
            .reply(json(200, "The links.", "Links")),
        describe(Route::LinkPause, "pause_link", "links")
            .summary("Pause all traffic to and from a region, even across restarts")
            .reply(UPDATED_LINK)
            .problems(&[LINK_ACTION]),
        describe(Route::LinkResume, "resume_link", "links")
            .summary("Resume a paused link")
            .reply(UPDATED_LINK)
            .problems(&[LINK_ACTION]),
        describe(Route::LinkResync, "resync_link", "links")
            .summary("Start comparing data with one region and repairing differences")
            .reply(UPDATED_LINK)
            .codes(&[Code::BadPath, Code::NoSuchPeer])
            .codes(&[Code::VerifyRunning, Code::CatchingUp, Code::Stopping]),
        describe(Route::Members, "list_members", "members")
            .method(Verb::Get)
            .summary("List current and removed members, and the state of their Raft group")
            .reply(json(200, "The members.", "Members")),
        describe(Route::Members, "add_member", "members")
            .method(Verb::Post)
            .summary("Add a region, and wait until all members confirm it")
            .body(json_body("The region to add.", "NewMember"))
            .reply(json(
                200,
                "The region was already a member. If it is still joining, its address is updated.",
                "Member",
            ))
            .reply(json(201, "All members have confirmed the addition.", "Member"))
            .problems(&[JSON_BODY, ADD_MEMBER, MEMBERS]),
        describe(Route::Member, "remove_member", "members")
            .summary("Remove a region, and wait until the remaining members confirm it")
            .parameters(&[&[&LOST]])
            .reply(empty(204, "All remaining members have confirmed the removal."))
            .problems(&[REMOVE_MEMBER, MEMBERS]),
        describe(Route::Promotion, "promote", "members")
            .summary("Form a new majority from the reachable regions")
            .reply(json(200, "A majority is reachable.", "Promotion"))
            .problems(&[MEMBERS]),
        describe(Route::Metrics, "get_metrics", "region")
            .summary("Get metrics for Prometheus")
            .reply(page("The metrics.", "text/plain")),
        describe(Route::Root, "get_root", "pages")
            .summary("Get links to this API reference and the console")
            .reply(page("The page.", "text/html")),
        describe(Route::OpenApi, "get_openapi", "pages")
            .summary("Get this API reference as OpenAPI")
            .reply(json(200, "The document.", "Value")),
        describe(Route::Docs, "get_docs", "pages")
            .summary("Browse this API reference")
            .reply(page("The page.", "text/html")),
        describe(Route::DocsScript, "get_docs_script", "pages")
            .summary("Get the API reference's script")
            .reply(page("The script.", "text/javascript")),
        describe(Route::Console, "get_console", "pages")
            .summary("Get the console's overview of the cluster")
            .reply(page("The page.", "text/html")),
        describe(Route::ConsoleScript, "get_console_script", "pages")
            .summary("Get the console's script")
            .reply(page("The script.", "text/javascript")),
    ]
}

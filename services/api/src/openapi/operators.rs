//! This module describes the calls on the region: health, links, members, digests and pages.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, json, json_body, read};
use super::parameters::{LOST, MEMBER, PEER, Param, TABLE_IN_QUERY};
use super::problems::{
    ADD_MEMBER, BACK_UP, JSON_BODY, LINK_ACTION, MEMBERS, REMOVE_MEMBER, TABLE_QUERY,
};
use crate::http::route::{Route, Verb};

const fn page(meaning: &'static str, media: &'static str) -> ResponseSpec {
    ResponseSpec { status: 200, meaning, body: Some((media, "Text")), headers: &[] }
}

static LINK_PARAMS: &[&[&Param]] = &[&[&PEER]];
static UPDATED_LINK: &[ResponseSpec] = &[json(200, "The updated link.", "Link")];

const fn link_action(route: Route, id: &'static str, summary: &'static str) -> OperationSpec {
    OperationSpec {
        verb: Verb::Post,
        parameters: LINK_PARAMS,
        ..read(route, id, "links", summary, UPDATED_LINK, LINK_ACTION)
    }
}

pub(super) static OPERATIONS: [OperationSpec; 21] = [
    read(
        Route::Region,
        "get_region",
        "region",
        "Get the region's identity and replication progress",
        &[json(200, "The region.", "Region")],
        &[],
    ),
    read(
        Route::Live,
        "get_livez",
        "region",
        "Check that the process is alive",
        &[json(200, "The check passed.", "Health")],
        &[],
    ),
    read(
        Route::Ready,
        "get_readyz",
        "region",
        "Check that the region accepts writes, regardless of other regions",
        &[json(200, "The check passed.", "Health")],
        &[&[Code::NotReady]],
    ),
    OperationSpec {
        parameters: &[&[&TABLE_IN_QUERY]],
        ..read(
            Route::Digests,
            "get_digests",
            "region",
            "Get a hash of the region's data; regions that applied the same changes have the same hash",
            &[json(200, "The digest.", "Digest")],
            &[TABLE_QUERY],
        )
    },
    OperationSpec {
        verb: Verb::Post,
        ..read(
            Route::Verify,
            "verify",
            "region",
            "Compare data with every other region, and repair differences",
            &[json(200, "The results, by region.", "Verification")],
            &[&[Code::VerifyRunning, Code::Stopping]],
        )
    },
    OperationSpec {
        verb: Verb::Post,
        body: Some(json_body("The destination on the region's machine.", "BackupRequest")),
        ..read(
            Route::Backups,
            "write_backup",
            "region",
            "Back up the visible data while writes continue",
            &[json(201, "The backup is durable.", "Backup")],
            &[JSON_BODY, BACK_UP],
        )
    },
    read(
        Route::Links,
        "list_links",
        "links",
        "List the links to other regions",
        &[json(200, "The links.", "Links")],
        &[],
    ),
    link_action(
        Route::LinkPause,
        "pause_link",
        "Pause all traffic to and from a region, even across restarts",
    ),
    link_action(Route::LinkResume, "resume_link", "Resume a paused link"),
    OperationSpec {
        problems: &[
            &[Code::BadPath, Code::NoSuchPeer],
            &[Code::VerifyRunning, Code::CatchingUp, Code::Stopping],
        ],
        ..link_action(
            Route::LinkResync,
            "resync_link",
            "Start comparing data with one region and repairing differences",
        )
    },
    read(
        Route::Members,
        "list_members",
        "members",
        "List current and removed members, and the state of their Raft group",
        &[json(200, "The members.", "Members")],
        &[],
    ),
    OperationSpec {
        route: Route::Members,
        verb: Verb::Post,
        id: "add_member",
        tag: "members",
        summary: "Add a region, and wait until all members confirm it",
        parameters: &[],
        body: Some(json_body("The region to add.", "NewMember")),
        replies: &[
            json(
                200,
                "The region was already a member. If it is still joining, its address is updated.",
                "Member",
            ),
            json(201, "All members have confirmed the addition.", "Member"),
        ],
        problems: &[JSON_BODY, ADD_MEMBER, MEMBERS],
    },
    OperationSpec {
        route: Route::Member,
        verb: Verb::Delete,
        id: "remove_member",
        tag: "members",
        summary: "Remove a region, and wait until the remaining members confirm it",
        parameters: &[&[&MEMBER, &LOST]],
        body: None,
        replies: &[ResponseSpec {
            status: 204,
            meaning: "All remaining members have confirmed the removal.",
            body: None,
            headers: &[],
        }],
        problems: &[REMOVE_MEMBER, MEMBERS],
    },
    OperationSpec {
        route: Route::Promotion,
        verb: Verb::Post,
        id: "promote",
        tag: "members",
        summary: "Form a new majority from the reachable regions",
        parameters: &[],
        body: None,
        replies: &[json(200, "A majority is reachable.", "Promotion")],
        problems: &[MEMBERS],
    },
    read(
        Route::Metrics,
        "get_metrics",
        "region",
        "Get metrics for Prometheus",
        &[page("The metrics.", "text/plain")],
        &[],
    ),
    read(
        Route::Root,
        "get_root",
        "pages",
        "Get links to this API reference and the console",
        &[page("The page.", "text/html")],
        &[],
    ),
    read(
        Route::OpenApi,
        "get_openapi",
        "pages",
        "Get this API reference as OpenAPI",
        &[json(200, "The document.", "Value")],
        &[],
    ),
    read(
        Route::Docs,
        "get_docs",
        "pages",
        "Browse this API reference",
        &[page("The page.", "text/html")],
        &[],
    ),
    read(
        Route::DocsScript,
        "get_docs_script",
        "pages",
        "Get the API reference's script",
        &[page("The script.", "text/javascript")],
        &[],
    ),
    read(
        Route::Console,
        "get_console",
        "pages",
        "Get the console's overview of the cluster",
        &[page("The page.", "text/html")],
        &[],
    ),
    read(
        Route::ConsoleScript,
        "get_console_script",
        "pages",
        "Get the console's script",
        &[page("The script.", "text/javascript")],
        &[],
    ),
];

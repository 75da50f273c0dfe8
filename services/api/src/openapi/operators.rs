//! This module describes the calls on the region: health, links, members, digests and pages.

use super::operations::{OperationSpec, ResponseSpec, json, json_body, read};
use super::parameters::{LOST, MEMBER, PEER, Param, TABLE_IN_QUERY};
use super::problems::{
    ADD_MEMBER, BACK_UP, JSON_BODY, LINK_ACTION, MEMBERS, REMOVE_MEMBER, TABLE_QUERY,
};
use crate::http::route::{RouteClass, Verb};

const fn page(meaning: &'static str, media: &'static str) -> ResponseSpec {
    ResponseSpec { status: 200, meaning, body: Some((media, "Text")), headers: &[] }
}

static LINK_PARAMS: &[&[&Param]] = &[&[&PEER]];
static UPDATED_LINK: &[ResponseSpec] = &[json(200, "The updated link.", "Link")];

const fn link_action(class: RouteClass, id: &'static str, summary: &'static str) -> OperationSpec {
    OperationSpec {
        verb: Verb::Post,
        parameters: LINK_PARAMS,
        ..read(class, id, "links", summary, UPDATED_LINK, LINK_ACTION)
    }
}

pub(super) static OPERATIONS: [OperationSpec; 21] = [
    read(
        RouteClass::Region,
        "get_region",
        "region",
        "Get the region's identity and replication progress",
        &[json(200, "The region.", "Region")],
        &[],
    ),
    read(
        RouteClass::Live,
        "get_livez",
        "region",
        "Check that the process is alive",
        &[json(200, "The check passed.", "Health")],
        &[],
    ),
    read(
        RouteClass::Ready,
        "get_readyz",
        "region",
        "Check that the region accepts writes, regardless of other regions",
        &[json(200, "The check passed.", "Health")],
        &[&["not_ready"]],
    ),
    OperationSpec {
        parameters: &[&[&TABLE_IN_QUERY]],
        ..read(
            RouteClass::Digests,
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
            RouteClass::Verify,
            "verify",
            "region",
            "Compare data with every other region, and repair differences",
            &[json(200, "The results, by region.", "Verification")],
            &[&["verify_running", "stopping"]],
        )
    },
    OperationSpec {
        verb: Verb::Post,
        body: Some(json_body("The destination on the region's machine.", "BackupRequest")),
        ..read(
            RouteClass::Backups,
            "write_backup",
            "region",
            "Back up the visible data while writes continue",
            &[json(201, "The backup is durable.", "Backup")],
            &[JSON_BODY, BACK_UP],
        )
    },
    read(
        RouteClass::Links,
        "list_links",
        "links",
        "List the links to other regions",
        &[json(200, "The links.", "Links")],
        &[],
    ),
    link_action(
        RouteClass::LinkPause,
        "pause_link",
        "Pause all traffic to and from a region, even across restarts",
    ),
    link_action(RouteClass::LinkResume, "resume_link", "Resume a paused link"),
    OperationSpec {
        problems: &[&["bad_path", "no_such_peer"], &["verify_running", "catching_up", "stopping"]],
        ..link_action(
            RouteClass::LinkResync,
            "resync_link",
            "Start comparing data with one region and repairing differences",
        )
    },
    read(
        RouteClass::Members,
        "list_members",
        "members",
        "List current and removed members, and the state of their Raft group",
        &[json(200, "The members.", "Members")],
        &[],
    ),
    OperationSpec {
        class: RouteClass::Members,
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
        class: RouteClass::Member,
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
        class: RouteClass::Promotion,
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
        RouteClass::Metrics,
        "get_metrics",
        "region",
        "Get metrics for Prometheus",
        &[page("The metrics.", "text/plain")],
        &[],
    ),
    read(
        RouteClass::Root,
        "get_root",
        "pages",
        "Get links to this API reference and the console",
        &[page("The page.", "text/html")],
        &[],
    ),
    read(
        RouteClass::OpenApi,
        "get_openapi",
        "pages",
        "Get this API reference as OpenAPI",
        &[json(200, "The document.", "Value")],
        &[],
    ),
    read(
        RouteClass::Docs,
        "get_docs",
        "pages",
        "Browse this API reference",
        &[page("The page.", "text/html")],
        &[],
    ),
    read(
        RouteClass::DocsScript,
        "get_docs_script",
        "pages",
        "Get the API reference's script",
        &[page("The script.", "text/javascript")],
        &[],
    ),
    read(
        RouteClass::Console,
        "get_console",
        "pages",
        "Get the console's overview of the cluster",
        &[page("The page.", "text/html")],
        &[],
    ),
    read(
        RouteClass::ConsoleScript,
        "get_console_script",
        "pages",
        "Get the console's script",
        &[page("The script.", "text/javascript")],
        &[],
    ),
];

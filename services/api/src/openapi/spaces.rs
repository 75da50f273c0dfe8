//! This module describes the calls on spaces.

use serde::Serialize;
use tombolo_replication::request::ErrorCode as Code;
use utoipa::ToSchema;

use super::operations::{OperationSpec, describe, empty, json, json_body};
use super::parameters::{Param, header};
use super::problems::{JSON_BODY, TABLE_CHANGE};
use crate::http::route::{Route, Verb};

/// The wanted state of a space. A field that is left out stays as it is.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SpaceGoal {
    /// The members of the cluster that hold the space. A new space needs them.
    #[schema(required = false)]
    regions: Vec<String>,
    /// Another member, which votes in the space's agreement. Null removes the witness.
    witness: Option<String>,
    /// The answer of the other regions: `relay` or `refuse`. A new space relays by default.
    #[schema(required = false)]
    outside: String,
}

const CHANGE: &[Code] = &[
    Code::BadPath,
    Code::BadHeader,
    Code::BadSpace,
    Code::NoSuchSpace,
    Code::VersionMismatch,
    Code::NotSupportedYet,
    Code::UpgradeNeeded,
];

static CONDITIONS: [&Param; 2] = [
    &header("If-Match", "The space must have one of these `ETag` values. With `*`, it must exist."),
    &header("If-None-Match", "With `*`, the space must not exist."),
];
static ETAG: Param = header(
    "ETag",
    "This tag changes with the space's id, regions, witness and `outside`. `default` has none.",
);
const HEADERS: &[&Param] = &[&ETAG];

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Spaces, "list_spaces", "spaces")
            .summary("List the spaces, and the regions that hold them")
            .reply(json(200, "The spaces.", "Spaces")),
        describe(Route::Space, "get_space", "spaces")
            .method(Verb::Get)
            .summary("Get a space with the states of its copies")
            .reply(json(200, "The space.", "Space").headers(HEADERS))
            .codes(&[Code::BadPath, Code::NoSuchSpace]),
        describe(Route::Space, "put_space", "spaces")
            .method(Verb::Put)
            .summary("Create or change a space, and wait some seconds for its regions")
            .parameters(&[&CONDITIONS])
            .body(json_body("The wanted state.", "SpaceGoal"))
            .reply(
                json(200, "The change is agreed. It has ended once `state` is `active`.", "Space")
                    .headers(HEADERS),
            )
            .reply(json(201, "The space is created.", "Space").headers(HEADERS))
            .problems(&[CHANGE, JSON_BODY, TABLE_CHANGE])
            .codes(&[Code::UnknownMember, Code::RegionsMismatch])
            .codes(&[Code::SpaceConflict, Code::TooManySpaces]),
        describe(Route::Space, "drop_space", "spaces")
            .method(Verb::Delete)
            .summary("Drop a space, and erase its data in all regions")
            .parameters(&[&CONDITIONS])
            .reply(json(202, "The space is dropped, but some copies are not erased yet.", "Space"))
            .reply(empty(204, "The space is dropped, and its regions have erased it."))
            .problems(&[CHANGE, TABLE_CHANGE]),
    ]
}

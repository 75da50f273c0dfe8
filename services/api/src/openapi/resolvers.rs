//! This module describes the calls on custom resolvers.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{BodySpec, OperationSpec, ResponseSpec, json, read};
use super::parameters::{LIMIT, Param, RESOLVER, TABLE, in_query, text};
use super::problems::{SOURCE_BODY, TABLE_CHANGE, TABLE_PATH, TABLE_QUERY};
use crate::http::route::{Route, Verb};
use crate::request::javascript::JAVASCRIPT;

pub(super) const SOURCE: BodySpec = BodySpec {
    meaning: "JavaScript that defines `function resolve(writes)`.",
    media: &[JAVASCRIPT],
    schema: "Text",
};

static AFTER: Param = in_query("after", "The `next` value of the previous page.", text);

const CHANGE: &[Code] = &[Code::BadPath, Code::NotSupportedYet, Code::UpgradeNeeded];

pub(super) static OPERATIONS: [OperationSpec; 5] = [
    read(
        Route::Resolvers,
        "list_resolvers",
        "conflicts",
        "List the custom resolvers by name",
        &[json(200, "The resolvers, without their sources.", "Resolvers")],
        &[],
    ),
    OperationSpec {
        parameters: &[&[&RESOLVER]],
        ..read(
            Route::Resolver,
            "get_resolver",
            "conflicts",
            "Get a custom resolver with its source",
            &[json(200, "The latest version.", "Resolver")],
            &[&[Code::BadPath, Code::NoSuchResolver]],
        )
    },
    OperationSpec {
        route: Route::Resolver,
        verb: Verb::Put,
        id: "install_resolver",
        tag: "conflicts",
        summary: "Install a custom resolver, or its next version, in all regions",
        parameters: &[&[&RESOLVER]],
        body: Some(SOURCE),
        replies: &[
            json(
                200,
                "Every region has this source. An equal source keeps its version.",
                "Resolver",
            ),
            json(201, "The resolver is created in every region.", "Resolver"),
        ],
        problems: &[CHANGE, SOURCE_BODY, TABLE_CHANGE, &[Code::TooManyResolvers]],
    },
    OperationSpec {
        route: Route::Resolver,
        verb: Verb::Delete,
        id: "delete_resolver",
        tag: "conflicts",
        summary: "Delete a custom resolver that no table uses",
        parameters: &[&[&RESOLVER]],
        body: None,
        replies: &[ResponseSpec {
            status: 204,
            meaning: "Every region has deleted it.",
            body: None,
            headers: &[],
        }],
        problems: &[CHANGE, TABLE_CHANGE, &[Code::NoSuchResolver, Code::ResolverInUse]],
    },
    OperationSpec {
        route: Route::Rehearsal,
        verb: Verb::Post,
        id: "rehearse_resolver",
        tag: "conflicts",
        summary: "Show what a function would make of a table's concurrent writes",
        parameters: &[&[&TABLE, &AFTER, &LIMIT]],
        body: Some(SOURCE),
        replies: &[json(200, "A page of this region's items. Nothing has changed.", "Rehearsal")],
        problems: &[TABLE_PATH, TABLE_QUERY, SOURCE_BODY, &[Code::BadKey, Code::StrategyMismatch]],
    },
];

//! This module describes the calls on custom resolvers.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{BodySpec, OperationSpec, describe, empty, json};
use super::parameters::{LIMIT, Param, in_query, text};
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

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Resolvers, "list_resolvers", "conflicts")
            .summary("List the custom resolvers by name")
            .reply(json(200, "The resolvers, without their sources.", "Resolvers")),
        describe(Route::Resolver, "get_resolver", "conflicts")
            .method(Verb::Get)
            .summary("Get a custom resolver with its source")
            .reply(json(200, "The latest version.", "Resolver"))
            .codes(&[Code::BadPath, Code::NoSuchResolver]),
        describe(Route::Resolver, "install_resolver", "conflicts")
            .method(Verb::Put)
            .summary("Install a custom resolver, or its next version, in all regions")
            .body(SOURCE)
            .reply(json(
                200,
                "Every region has this source. An equal source keeps its version.",
                "Resolver",
            ))
            .reply(json(201, "The resolver is created in every region.", "Resolver"))
            .problems(&[CHANGE, SOURCE_BODY, TABLE_CHANGE])
            .codes(&[Code::TooManyResolvers]),
        describe(Route::Resolver, "delete_resolver", "conflicts")
            .method(Verb::Delete)
            .summary("Delete a custom resolver that no table uses")
            .reply(empty(204, "Every region has deleted it."))
            .problems(&[CHANGE, TABLE_CHANGE])
            .codes(&[Code::NoSuchResolver, Code::ResolverInUse]),
        describe(Route::Rehearsal, "rehearse_resolver", "conflicts")
            .summary("Show what a function would make of a table's concurrent writes")
            .parameters(&[&[&AFTER, &LIMIT]])
            .body(SOURCE)
            .reply(json(200, "A page of this region's items. Nothing has changed.", "Rehearsal"))
            .problems(&[TABLE_PATH, TABLE_QUERY, SOURCE_BODY])
            .codes(&[Code::BadKey, Code::StrategyMismatch]),
    ]
}

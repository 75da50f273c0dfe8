//! An operation describes one method of one route. The sibling modules list them by resource.

use tombolo_replication::request::ErrorCode as Code;

use super::parameters::{ON_EVERY_CALL, Param, ParamLocation};
use super::{access, changes, conflicts, console, entries, items, operators, tables};
use crate::http::route::{Route, Verb};

#[derive(Debug)]
pub(super) struct OperationSpec {
    pub(super) route: Route,
    pub(super) verb: Verb,
    pub(super) id: &'static str,
    pub(super) tag: &'static str,
    pub(super) summary: &'static str,
    pub(super) parameters: &'static [&'static [&'static Param]],
    pub(super) body: Option<BodySpec>,
    pub(super) replies: &'static [ResponseSpec],
    /// The possible error codes.
    pub(super) problems: &'static [&'static [Code]],
}

impl OperationSpec {
    /// Returns the names of its query parameters, its own first.
    pub(super) fn query_parameters(&self) -> Vec<&'static str> {
        let all = self.parameters.iter().copied().flatten().chain(&ON_EVERY_CALL);
        let in_query = all.filter(|parameter| parameter.location == ParamLocation::Query);
        in_query.map(|parameter| parameter.name).collect()
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct BodySpec {
    pub(super) meaning: &'static str,
    pub(super) media: &'static [&'static str],
    pub(super) schema: &'static str,
}

/// A successful response.
#[derive(Debug)]
pub(super) struct ResponseSpec {
    pub(super) status: u16,
    pub(super) meaning: &'static str,
    /// Media type and schema.
    pub(super) body: Option<(&'static str, &'static str)>,
    pub(super) headers: &'static [&'static Param],
}

pub(super) const JSON: &str = "application/json";
pub(super) const MERGE_PATCH: &str = "application/merge-patch+json";

pub(super) const fn json_body(meaning: &'static str, schema: &'static str) -> BodySpec {
    BodySpec { meaning, media: &[JSON], schema }
}

pub(super) const fn json(status: u16, meaning: &'static str, schema: &'static str) -> ResponseSpec {
    ResponseSpec { status, meaning, body: Some((JSON, schema)), headers: &[] }
}

/// Describes a read without parameters.
pub(super) const fn read(
    route: Route,
    id: &'static str,
    tag: &'static str,
    summary: &'static str,
    replies: &'static [ResponseSpec],
    problems: &'static [&'static [Code]],
) -> OperationSpec {
    let verb = Verb::Get;
    OperationSpec { route, verb, id, tag, summary, parameters: &[], body: None, replies, problems }
}

pub(super) fn for_route(route: Route) -> impl Iterator<Item = &'static OperationSpec> {
    let items = items::BY_PATH.iter().chain(&items::BY_QUERY).chain(&items::SCANS);
    let items = items.chain(&entries::OPERATIONS).chain(&changes::OPERATIONS);
    let applications = tables::OPERATIONS.iter().chain(items).chain(&conflicts::OPERATIONS);
    let all = applications
        .chain(&operators::OPERATIONS)
        .chain(&super::resolvers::OPERATIONS)
        .chain(&access::OPERATIONS)
        .chain(&console::OPERATIONS);
    all.filter(move |operation| operation.route == route)
}

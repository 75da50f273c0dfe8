//! An operation describes one method of one route. The sibling modules list them by resource.
//!
//! It adds only what the route's row lacks: words, bodies, and the call's own parameters and errors. The path with
//! its parameters, the method, the listener, the rule and the errors that follow from them come from the row.

use tombolo_replication::request::ErrorCode as Code;

use super::parameters::{self, ON_EVERY_CALL, Param, ParamLocation};
use super::{
    access, changes, conflicts, console, entries, items, operators, redis_key, resolvers, spaces,
    tables, whole,
};
use crate::http::route::{Property, Route, Variable, Verb};

#[derive(Debug)]
pub(super) struct OperationSpec {
    pub(super) route: Route,
    pub(super) verb: Verb,
    pub(super) id: String,
    pub(super) tag: &'static str,
    pub(super) summary: &'static str,
    pub(super) parameters: Vec<&'static Param>,
    pub(super) body: Option<BodySpec>,
    pub(super) replies: Vec<ResponseSpec>,
    /// The possible error codes.
    pub(super) problems: Vec<Code>,
}

/// Begins the description of a call. `tag` names its group in the reference.
pub(super) fn describe(route: Route, id: &str, tag: &'static str) -> OperationSpec {
    let mut parameters: Vec<_> = route.variables().map(path_parameter).collect();
    if route.has(Property::KeyInQuery) {
        parameters.push(&parameters::KEY_IN_QUERY);
    }
    OperationSpec {
        route,
        verb: route.verbs().next().unwrap(),
        id: id.to_owned(),
        tag,
        summary: "",
        parameters,
        body: None,
        replies: Vec::new(),
        problems: Vec::new(),
    }
}

fn path_parameter(variable: Variable) -> &'static Param {
    match variable {
        Variable::Table => &parameters::TABLE,
        Variable::Key => &parameters::KEY,
        Variable::Index => &parameters::INDEX,
        Variable::Resolver => &parameters::RESOLVER,
        Variable::Conflict => &parameters::CONFLICT,
        Variable::Token => &parameters::TOKEN,
        Variable::Peer => &parameters::PEER,
        Variable::Member => &parameters::MEMBER,
        Variable::Space => &parameters::SPACE,
        Variable::Page => &parameters::PAGE,
    }
}

impl OperationSpec {
    /// Selects the method, if the route has several.
    pub(super) fn method(self, verb: Verb) -> Self {
        Self { verb, ..self }
    }

    pub(super) fn summary(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    pub(super) fn parameters(mut self, groups: &[&[&'static Param]]) -> Self {
        self.parameters.extend(groups.concat());
        self
    }

    pub(super) fn body(self, body: BodySpec) -> Self {
        Self { body: Some(body), ..self }
    }

    pub(super) fn reply(mut self, reply: ResponseSpec) -> Self {
        self.replies.push(reply);
        self
    }

    /// Adds single error codes.
    pub(super) fn codes(self, codes: &[Code]) -> Self {
        self.problems(&[codes])
    }

    /// Adds [groups of error codes](super::problems).
    pub(super) fn problems(mut self, groups: &[&[Code]]) -> Self {
        self.problems.extend(groups.concat());
        self
    }

    /// Returns the names of its query parameters, its own first.
    pub(super) fn query_parameters(&self) -> Vec<&'static str> {
        let all = self.parameters.iter().chain(&ON_EVERY_CALL);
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

impl ResponseSpec {
    pub(super) const fn headers(self, headers: &'static [&'static Param]) -> Self {
        Self { headers, ..self }
    }
}

pub(super) const JSON: &str = "application/json";
pub(super) const MERGE_PATCH: &str = "application/merge-patch+json";

pub(super) const fn json_body(meaning: &'static str, schema: &'static str) -> BodySpec {
    BodySpec { meaning, media: &[JSON], schema }
}

pub(super) const fn json(status: u16, meaning: &'static str, schema: &'static str) -> ResponseSpec {
    ResponseSpec { status, meaning, body: Some((JSON, schema)), headers: &[] }
}

pub(super) const fn empty(status: u16, meaning: &'static str) -> ResponseSpec {
    ResponseSpec { status, meaning, body: None, headers: &[] }
}

pub(super) fn all() -> impl Iterator<Item = OperationSpec> {
    let resources = [
        tables::operations(),
        items::operations(),
        entries::operations(),
        whole::operations(),
        changes::operations(),
        conflicts::operations(),
        operators::operations(),
        redis_key::operations(),
        resolvers::operations(),
        spaces::operations(),
        access::operations(),
        console::operations(),
    ];
    resources.into_iter().flatten()
}

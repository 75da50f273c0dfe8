//! The server embeds the committed documents, and parses each on first use.
//!
//! The files are indented for review, and are served without that white space. Tests check that they parse and
//! describe every call, so a failure here is a broken invariant.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Deserialize;
use tombolo_datatypes::JsonText;

use crate::http::route::{ListenerKind, Route, Verb};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

static API: &str = include_str!("documents/api.json");
static ADMIN: &str = include_str!("documents/admin.json");

/// The API listener and the admin listener in the examples.
pub(super) const EXAMPLE_BASES: [&str; 2] = ["http://127.0.0.1:7401", "http://127.0.0.1:7402"];

/// Answers `GET /openapi.json`. In a space, its server and its examples have the prefix.
pub(crate) fn get(cx: &ApiContext, request: &ApiRequest<'_>) -> HttpResponse {
    static COMPACT_API: LazyLock<JsonText> = LazyLock::new(|| compact(API));
    static COMPACT_ADMIN: LazyLock<JsonText> = LazyLock::new(|| compact(ADMIN));
    let document = match request.listener {
        ListenerKind::Api => &COMPACT_API,
        ListenerKind::Admin => &COMPACT_ADMIN,
    };
    let mut text = document.as_str().to_owned();
    let prefix = &cx.responses.prefix;
    if !prefix.is_empty() {
        for base in EXAMPLE_BASES {
            text = text.replace(&format!("{base}/"), &format!("{base}{prefix}/"));
        }
        text.insert_str(1, &format!(r#""servers":[{{"url":"{prefix}"}}],"#));
    }
    cx.responses.json(StatusCode::OK, text.into_bytes())
}

/// Returns the query parameters of a call, for the error about an unknown one. The route must accept `verb`.
pub(crate) fn parameters_read(route: Route, verb: Verb) -> Vec<&'static str> {
    // The admin listener serves every call.
    static CALLS: LazyLock<Calls<'static>> = LazyLock::new(|| Calls::parse(ADMIN));
    CALLS.query_parameters(route, verb)
}

#[expect(clippy::expect_used, reason = "a test parses the same text")]
fn compact(document: &str) -> JsonText {
    JsonText::parse(document.as_bytes()).expect("the OpenAPI document is JSON")
}

/// The part of a document that lists each call's parameters.
#[derive(Deserialize)]
struct Calls<'a> {
    /// The operations by path template, then by method in lower case.
    #[serde(borrow)]
    paths: BTreeMap<&'a str, BTreeMap<&'a str, Operation<'a>>>,
}

#[derive(Deserialize)]
struct Operation<'a> {
    #[serde(borrow)]
    parameters: Vec<Parameter<'a>>,
}

/// A header may be a `$ref`, which has neither field. A query parameter never is.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameter<'a> {
    name: &'a str,
    #[serde(rename = "in")]
    location: &'a str,
}

impl<'a> Calls<'a> {
    #[expect(clippy::expect_used, reason = "a test parses the same text")]
    fn parse(document: &'a str) -> Self {
        serde_json::from_str(document).expect("the OpenAPI document lists each call's parameters")
    }

    #[expect(clippy::expect_used, reason = "a test looks up every call")]
    fn query_parameters(&self, route: Route, verb: Verb) -> Vec<&'a str> {
        let method = verb.name().to_ascii_lowercase();
        let operation = self.paths.get(route.template()).and_then(|path| path.get(method.as_str()));
        let operation = operation.expect("the OpenAPI document describes every call");
        let in_query =
            operation.parameters.iter().filter(|parameter| parameter.location == "query");
        in_query.map(|parameter| parameter.name).collect()
    }
}

#[cfg(test)]
#[cfg(feature = "openapi")]
mod tests;

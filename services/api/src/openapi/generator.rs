//! The generator builds each listener's `OpenAPI` 3.1 document. Only tests compile it.
//!
//! Calls come from [`operations`], bodies from the serialized types, and statuses from the table of codes. Tests
//! check that the document has exactly the routes, methods and codes that are served.

use utoipa::openapi::path::{Operation, OperationBuilder};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::schema::{AnyOfBuilder, Schema};
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::tag::TagBuilder;
use utoipa::openapi::{
    ComponentsBuilder, ContentBuilder, InfoBuilder, LicenseBuilder, OpenApi, OpenApiBuilder,
    PathItem, PathsBuilder, Ref, RefOr, Required, Response, ResponseBuilder,
};

use super::operations::{self, BodySpec, MERGE_PATCH, OperationSpec, ResponseSpec};
use super::parameters::{self, Param};
use super::{changes, examples, problems, references, schemas};
use crate::data::changes::EVENT_STREAM;
use crate::http::route::{ListenerKind, Route, Rule, Verb};
use crate::request::body::FORM;

const ABOUT: &str = "\
Tombolo is a geo-replicated store with multi-leader, leader-follower and quorum tables. Every route that \
accepts `GET` also accepts `HEAD`. Every error is `application/problem+json` with a stable `code`. Its \
`retryable` says whether a retry is safe and may succeed, and its `outcome` says whether the request \
took effect. An unknown path gets 404 `no_such_route`. An unsupported method gets 405 \
`method_not_allowed` with `Allow`. A path of more than 8192 bytes gets 414 `path_too_long`. A request \
that is not valid HTTP gets a status and no body. A connection whose first headers are late gets 408 \
`head_timeout`. Every response carries a session token. A client that \
sends its latest token to any region sees nothing older than its earlier reads and writes. An unknown \
query parameter gets 400 `unknown_parameter`. A parameter of another call is ignored, unless it selects \
an item or a range and the call changes a table. A definition that needs a feature of a later version \
gets 422 `not_supported_yet`. If the region has `security.tokens`, send `Authorization: Bearer TOKEN`. A \
port that needs TLS answers plain text with 400 `tls_required`. The prefix `/spaces/NAME` before any path \
selects a space. An unknown space gets 404 `no_such_space`, and begins no session. If a space refuses \
outsiders, they answer 421 `outside_space` with its `members` and their `urls`.";

/// The name of the security scheme.
const BEARER: &str = "bearer";

/// The groups of operations, in the order in which a user needs them.
const TAGS: [(&str, &str); 9] = [
    ("tables", "Define tables and their rules for concurrent writes"),
    ("items", "Read and write items"),
    ("conflicts", "Review and settle writes that lost to concurrent ones"),
    ("region", "Inspect and maintain this region"),
    ("links", "Manage the links to other regions"),
    ("members", "Manage the cluster's members"),
    ("spaces", "Keep sets of tables in chosen regions"),
    ("access", "Issue, explain and revoke tokens, and read the audit log"),
    ("pages", "Browse the API reference and the console"),
];

pub(super) fn document(listener: ListenerKind) -> OpenApi {
    let mut paths = PathsBuilder::new();
    for route in Route::ALL.into_iter().filter(|route| listener.serves(*route)) {
        let mut item = PathItem::default();
        for operation in operations::all().filter(|operation| operation.route == route) {
            let described = Some(describe(&operation, listener));
            match operation.verb {
                Verb::Get => item.get = described,
                Verb::Put => item.put = described,
                Verb::Patch => item.patch = described,
                Verb::Delete => item.delete = described,
                Verb::Post => item.post = described,
            }
        }
        paths = paths.path(route.template(), item);
    }
    let title = match listener {
        ListenerKind::Api => "Tombolo API",
        ListenerKind::Admin => "Tombolo admin API",
    };
    let licence = LicenseBuilder::new().name("MIT OR Apache-2.0").build();
    let info = InfoBuilder::new()
        .title(title)
        .version(env!("CARGO_PKG_VERSION"))
        .description(Some(ABOUT))
        .license(Some(licence));
    let tags =
        TAGS.map(|(name, meaning)| TagBuilder::new().name(name).description(Some(meaning)).build());
    let components = ComponentsBuilder::new()
        .schemas_from_iter(schemas::all())
        .security_scheme(BEARER, SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    let mut document = OpenApiBuilder::new()
        .info(info.build())
        .paths(paths.build())
        .components(Some(components.build()))
        .tags(Some(tags))
        .build();
    references::replace_repetitions(&mut document);
    document
}

fn describe(operation: &OperationSpec, listener: ListenerKind) -> Operation {
    let source = examples::curl(operation, listener);
    let samples = serde_json::json!([{"lang": "Shell", "label": "curl", "source": source}]);
    let mut described = OperationBuilder::new()
        .operation_id(Some(&operation.id))
        .summary(Some(operation.summary))
        .extensions(Some([("x-codeSamples", samples)].into_iter().collect()))
        .tag(operation.tag);
    let rule = operation.route.rule(operation.verb).unwrap();
    if rule != Rule::Open {
        // A region without `security.tokens` needs none.
        let either = [SecurityRequirement::new(BEARER, [""; 0]), SecurityRequirement::default()];
        let needs = format!("With `security.tokens`, it needs {}.", rule.describe());
        described = described.securities(Some(either)).description(Some(needs));
    }
    let traced: &[&Param] =
        if operation.route.is_read(operation.verb) { &[] } else { &[&parameters::TRACEPARENT] };
    let common = parameters::ON_EVERY_CALL.iter().chain(traced);
    for parameter in operation.parameters.iter().chain(common) {
        described = described.parameter(parameter.describe());
    }
    if let Some(BodySpec { meaning, media, schema }) = operation.body {
        // A form without fields is an empty body.
        let required = if media == [FORM] { Required::False } else { Required::True };
        let mut body =
            RequestBodyBuilder::new().description(Some(meaning)).required(Some(required));
        for media in media {
            let schema = if *media == MERGE_PATCH { "MergePatch" } else { schema };
            body = body.content(*media, content(schema));
        }
        described = described.request_body(Some(body.build()));
    }
    for reply in &operation.replies {
        described = described.response(reply.status.to_string(), success_response(reply));
    }
    let implied = problems::implied(operation.route, operation.verb, listener);
    let codes = operation.problems.iter().copied().chain(implied);
    for (status, meaning) in problems::by_status(operation.route, codes) {
        described = described
            .response(status.to_string(), error_response(operation.verb, status, &meaning));
    }
    described.build()
}

/// Refers to one schema, or to each of `Usual or Other`.
fn content(schema: &str) -> utoipa::openapi::Content {
    let schema: RefOr<Schema> = if schema.contains(" or ") {
        let alternatives = schema.split(" or ").map(Ref::from_schema_name);
        Schema::AnyOf(alternatives.fold(AnyOfBuilder::new(), AnyOfBuilder::item).build()).into()
    } else {
        Ref::from_schema_name(schema).into()
    };
    ContentBuilder::new().schema(Some(schema)).build()
}

fn success_response(reply: &ResponseSpec) -> Response {
    let mut response =
        with_headers(ResponseBuilder::new().description(reply.meaning), reply.headers);
    if let Some((media, schema)) = reply.body {
        response = response.content(media, content(schema));
        if schema == changes::PAGE {
            response = response.content(EVENT_STREAM, content("Text"));
        }
    }
    response.build()
}

fn error_response(verb: Verb, status: u16, meaning: &str) -> Response {
    let headers: &[&Param] = match status {
        401 => &[&parameters::CHALLENGE],
        412 => &[&parameters::SCOPE],
        415 if verb == Verb::Patch => {
            &[&parameters::ACCEPT, &parameters::ACCEPT_ENCODING, &parameters::ACCEPT_PATCH]
        }
        415 => &[&parameters::ACCEPT, &parameters::ACCEPT_ENCODING],
        429 | 503 | 507 => &[&parameters::RETRY_AFTER],
        504 => &[&parameters::ACKS_IF_UNMET],
        _ => &[],
    };
    with_headers(ResponseBuilder::new().description(meaning), headers)
        .content("application/problem+json", content("Problem"))
        .build()
}

fn with_headers(mut response: ResponseBuilder, headers: &[&Param]) -> ResponseBuilder {
    for header in parameters::ON_EVERY_REPLY.iter().chain(headers) {
        response = response.header(header.name, header.describe_header());
    }
    response
}

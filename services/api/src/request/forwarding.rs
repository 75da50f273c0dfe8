//! This module converts HTTP requests and responses to messages between regions, and back.

use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, IF_MATCH, IF_NONE_MATCH};
use actix_web::http::{Method, StatusCode};
use actix_web::web::Bytes;
use actix_web::{HttpResponse, body::MessageBody};
use core::time::Duration;
use tombolo_region::{Client, ForwardReply, ForwardRequest, HttpForm};

use crate::http::entity_tags;
use crate::http::route::{Property, Route};
use crate::problem::Shortage;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::request::idempotency::read_earlier_attempt;
use crate::request::preferences::PREFER;
use crate::telemetry::traces::{
    RequestSpan, SPAN_NAME, TRACE_HEADER_BYTES_MAX, TRACEPARENT, TRACESTATE,
};

/// The forwarded headers, apart from those that may have several lines.
const FORWARDED_HEADERS: [&str; 6] = [
    "accept",
    "content-type",
    "content-encoding",
    "idempotency-key",
    "idempotency-ttl",
    "tombolo-session",
];

/// The parts of a request that a peer needs to answer it in HTTP.
#[derive(Debug)]
struct Sent<'a> {
    method: &'a Method,
    target: &'a str,
    route: Option<Route>,
    headers: &'a HeaderMap,
    body: &'a [u8],
    span: Option<&'a RequestSpan<'a>>,
}

impl ApiRequest<'_> {
    /// Returns the request's client. `body` is what it forwards to a region that needs the request as HTTP.
    pub(crate) fn client<'c>(&'c mut self, cx: &'c ApiContext, body: &'c [u8]) -> Client<'c> {
        let sent = Sent {
            method: self.method,
            target: self.target(),
            route: self.route(),
            headers: self.headers,
            body,
            span: self.trace,
        };
        if !self.method.is_safe() {
            self.context.earlier_attempt = read_earlier_attempt(self.headers);
        }
        Client::new(&cx.region, &mut self.context).with_http_form(sent)
    }
}

impl Sent<'_> {
    fn list(&self, name: &HeaderName) -> Option<(String, String)> {
        Some((name.to_string(), entity_tags::joined(self.headers, name)?))
    }

    fn trace_context(&self) -> Vec<(String, String)> {
        let mut passed =
            [TRACEPARENT, TRACESTATE].iter().filter_map(|name| self.list(name)).collect();
        if let Some(span) = self.span {
            span.inject(&mut passed);
        }
        passed
    }
}

impl HttpForm for Sent<'_> {
    fn to_forward(&self, timeout: Duration) -> ForwardRequest {
        let one = |name: &str| {
            let value = self.headers.get(name)?.to_str().ok()?;
            Some((name.to_owned(), value.to_owned()))
        };
        let lists = [IF_MATCH, IF_NONE_MATCH, PREFER].map(|name| self.list(&name));
        let headers = FORWARDED_HEADERS.map(one).into_iter().chain(lists).flatten();
        ForwardRequest {
            method: self.method.as_str().to_owned(),
            target: self.target.to_owned(),
            headers: headers.chain(self.trace_context()).collect(),
            body: self.body.to_vec(),
            timeout,
        }
    }

    fn is_typed_only(&self) -> bool {
        self.route.is_some_and(|route| route.has(Property::HasEntries))
    }

    fn trace_headers(&self) -> Vec<(String, String)> {
        let mut headers = self.trace_context();
        headers.retain(|(_, value)| value.len() <= TRACE_HEADER_BYTES_MAX);
        let name = |route: Route| format!("{} {}", self.method, route.template());
        headers.extend(self.route.map(|route| (SPAN_NAME.to_owned(), name(route))));
        headers
    }
}

/// Converts a peer's reply into this region's response.
pub(crate) fn from_forward_reply(cx: &ApiContext, reply: ForwardReply) -> HttpResponse {
    let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::BAD_GATEWAY);
    let shortage =
        if status >= StatusCode::TOO_MANY_REQUESTS { shortage(&reply.body) } else { None };
    let mut response = HttpResponse::with_body(status, Bytes::from(reply.body).boxed());
    for (name, value) in reply.headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            response.headers_mut().insert(name, value);
        }
    }
    cx.responses.mark_forwarded(&mut response);
    Shortage::mark(&mut response, shortage);
    response
}

/// Returns the shortage that a peer's problem names.
fn shortage(body: &[u8]) -> Option<Shortage> {
    let problem: serde_json::Value = serde_json::from_slice(body).ok()?;
    Shortage::of_code(problem["code"].as_str()?)
}

/// Converts a response into the reply to a forwarded request.
pub(crate) async fn to_forward_reply(reply: HttpResponse) -> ForwardReply {
    let (head, body) = reply.into_parts();
    let text = |(name, value): (&HeaderName, &HeaderValue)| {
        Some((name.as_str().to_owned(), value.to_str().ok()?.to_owned()))
    };
    let headers = head.headers().iter().filter_map(text).collect();
    match actix_web::body::to_bytes(body).await {
        Ok(body) => ForwardReply { status: head.status().as_u16(), headers, body: body.into() },
        Err(_) => ForwardReply { status: 503, headers: Vec::new(), body: Vec::new() },
    }
}

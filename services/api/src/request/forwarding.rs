//! This module converts HTTP requests and responses to messages between regions, and back.

use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, IF_MATCH, IF_NONE_MATCH};
use actix_web::web::Bytes;
use actix_web::{HttpResponse, body::MessageBody};
use core::time::Duration;
use tombolo_actors::{Coordinator, ForwardReply, ForwardRequest, Guarantees};

use crate::http::entity_tags;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::telemetry::traces::{RequestSpan, TRACEPARENT, TRACESTATE};

/// The forwarded headers, apart from those that may have several lines.
const FORWARDED_HEADERS: [&str; 5] =
    ["accept", "content-type", "content-encoding", "idempotency-key", "tombolo-session"];

/// Creates the request's coordinator, which serves it here or forwards it.
pub(crate) fn coordinator<'a>(
    cx: &'a ApiContext,
    request: &'a mut ApiRequest<'_>,
    guarantees: Guarantees,
    body: &'a [u8],
) -> Coordinator<'a, impl Fn(Duration) -> ForwardRequest + use<'a>> {
    let (method, target): (&'a str, &'a str) = (request.method.as_str(), request.target());
    let (headers, span): (&'a HeaderMap, _) = (request.headers, request.trace);
    let to_forward = move |timeout| ForwardRequest {
        method: method.to_owned(),
        target: target.to_owned(),
        headers: forwarded_headers(headers, span),
        body: body.to_vec(),
        timeout,
    };
    Coordinator::new(&cx.region, &mut request.client, guarantees, to_forward)
}

fn forwarded_headers(headers: &HeaderMap, span: Option<&RequestSpan<'_>>) -> Vec<(String, String)> {
    let one =
        |name: &&str| Some(((*name).to_owned(), headers.get(*name)?.to_str().ok()?.to_owned()));
    let list = |name: HeaderName| Some((name.to_string(), entity_tags::joined(headers, &name)?));
    let lists = [IF_MATCH, IF_NONE_MATCH, TRACEPARENT, TRACESTATE].into_iter().filter_map(list);
    let mut passed = FORWARDED_HEADERS.iter().filter_map(one).chain(lists).collect();
    if let Some(span) = span {
        span.inject(&mut passed);
    }
    passed
}

/// Converts a peer's reply into this region's response.
pub(crate) fn from_forward_reply(cx: &ApiContext, reply: ForwardReply) -> HttpResponse {
    let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::BAD_GATEWAY);
    let mut response = HttpResponse::with_body(status, Bytes::from(reply.body).boxed());
    for (name, value) in reply.headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            response.headers_mut().insert(name, value);
        }
    }
    cx.responses.mark_forwarded(&mut response);
    response
}

/// Converts a response into the reply to a forwarded request.
pub(crate) async fn to_forward_reply(reply: HttpResponse) -> ForwardReply {
    let (head, body) = reply.into_parts();
    let text = |(name, value): (&HeaderName, &HeaderValue)| {
        Some((name.as_str().to_owned(), value.to_str().ok()?.to_owned()))
    };
    let headers = head.headers().iter().filter_map(text).collect();
    match actix_web::body::to_bytes(body).await {
        Ok(body) => ForwardReply { status: head.status().as_u16(), headers, body: body.to_vec() },
        Err(_) => ForwardReply { status: 503, headers: Vec::new(), body: Vec::new() },
    }
}

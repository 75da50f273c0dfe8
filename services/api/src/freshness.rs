//! Not before what the session has seen, and nothing older than is asked for: where this region is behind,
//! a request waits, is answered by a region that is not, or is refused.
//!
//! Nothing is decided or read before it is known that this region shows enough. A request that was
//! passed on goes no further. What the session has seen and no region has any more it forgets, and
//! the answer says so, a refusal too: otherwise it would be refused for ever.

use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, IF_MATCH, IF_NONE_MATCH};
use actix_web::web::Bytes;
use actix_web::{HttpResponse, body::MessageBody};
use core::time::Duration;
use tombolo_actors::{ForwardError, ForwardReply, ForwardRequest, RouteError, Routed};
use tombolo_causality::VersionVector;
use tombolo_replication::Consistency;
use tombolo_replication::read_router::{Hop, required};

use crate::api::Api;
use crate::caller::Caller;
use crate::entity_tags;
use crate::problem::Problem;

/// The headers of a request that matter to its answer, beside its conditions.
const PASSED_ON: [&str; 6] = [
    "accept",
    "content-type",
    "content-encoding",
    "idempotency-key",
    "tombolo-session",
    "traceparent",
];

/// What a request is held against, and for how long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Freshness {
    /// What it asks for; with a token that is `session` where it does not say.
    pub(crate) consistency: Option<Consistency>,
    /// The largest staleness that the request allows, if it has a bound.
    pub(crate) staleness_max: Option<Duration>,
    /// How long it waits here.
    pub(crate) wait: Duration,
    /// How much longer than a read it may take where it is passed on.
    pub(crate) takes: Duration,
}

impl Freshness {
    /// A read without a bound for staleness.
    pub(crate) const fn of(consistency: Option<Consistency>, wait: Duration) -> Self {
        Self { consistency, staleness_max: None, wait, takes: Duration::ZERO }
    }
}

/// Returns nothing once this region shows enough, or the answer of a region that does.
pub(crate) async fn reach(
    api: &Api,
    caller: &mut Caller<'_>,
    headers: &HeaderMap,
    asked: Freshness,
    body: &[u8],
) -> Result<Option<HttpResponse>, Problem> {
    if !caller.has_token && asked.staleness_max.is_none() {
        // Who has seen nothing cannot fall behind it, whatever the table's default is.
        return Ok(None);
    }
    let consistency = asked.consistency.unwrap_or(Consistency::Session);
    let required = required(consistency, &caller.session);
    // Apart, so that who need not wait does not carry what waiting takes.
    Box::pin(route(api, caller, headers, asked, body, required)).await
}

/// The same for a request that names a version: what is in it is waited for, or it would be taken for another one.
/// Where it does not come it is another, unless it `must_be_here`.
pub(crate) async fn reach_version(
    api: &Api,
    caller: &mut Caller<'_>,
    headers: &HeaderMap,
    asked: Freshness,
    body: &[u8],
    (version, must_be_here): (&VersionVector, &dyn Fn() -> bool),
) -> Result<Option<HttpResponse>, Problem> {
    let consistency = asked.consistency.unwrap_or(Consistency::Session);
    let mut required = required(consistency, &caller.session);
    required.join(version);
    let reached = Box::pin(route(api, caller, headers, asked, body, required)).await;
    let is_missing = matches!(reached, Err(Problem::Route(RouteError::Stale)));
    // Whoever has passed the request on may find it elsewhere.
    if !is_missing || caller.hop == Hop::Forwarded || must_be_here() {
        return reached;
    }
    reach(api, caller, headers, Freshness { wait: Duration::ZERO, ..asked }, body).await
}

/// Waits, passes on or refuses what requires more than this region shows.
async fn route(
    api: &Api,
    caller: &mut Caller<'_>,
    headers: &HeaderMap,
    asked: Freshness,
    body: &[u8],
    required: VersionVector,
) -> Result<Option<HttpResponse>, Problem> {
    let region = api.region();
    let forward_timeout = region.settings().replication.forward_timeout;
    let wait = match caller.hop {
        Hop::First => asked.wait,
        // Whoever passed it on waits for the answer no longer than that.
        Hop::Forwarded => asked.wait.min(forward_timeout / 2),
    };
    let mut router = region.router(required, wait, caller.hop);
    if let Some(max) = asked.staleness_max {
        router = router.no_staler_than(u64::try_from(max.as_millis()).unwrap_or(u64::MAX));
    }
    loop {
        let found = region.route(&mut router).await;
        caller.lost += caller.session.end_at(router.ends());
        let peer = match found? {
            Routed::Here => return Ok(None),
            Routed::There(peer) => peer,
        };
        let request = ForwardRequest {
            method: caller.method.as_str().to_owned(),
            target: caller.target.to_owned(),
            headers: passed_on(headers),
            body: body.to_vec(),
            timeout: forward_timeout + asked.takes,
        };
        match region.forward(peer, request).await {
            // It has not done it, and another may.
            Ok(reply) if reply.status == StatusCode::SERVICE_UNAVAILABLE.as_u16() => {}
            // A region of the release before refuses the bound, and nothing else in a read can be refused so.
            Ok(reply)
                if asked.staleness_max.is_some()
                    && reply.status == StatusCode::UNPROCESSABLE_ENTITY.as_u16() => {}
            Ok(reply) => return Ok(Some(passed_back(api, reply))),
            Err(ForwardError::Unanswered) if !caller.method.is_safe() => {
                return Err(Problem::ForwardUnanswered { region: peer });
            }
            Err(ForwardError::NotSent | ForwardError::Unanswered) => {}
        }
        router.failed(peer);
    }
}

fn passed_on(headers: &HeaderMap) -> Vec<(String, String)> {
    let one =
        |name: &&str| Some(((*name).to_owned(), headers.get(*name)?.to_str().ok()?.to_owned()));
    let list = |name: HeaderName| Some((name.to_string(), entity_tags::joined(headers, &name)?));
    let lists = [IF_MATCH, IF_NONE_MATCH].into_iter().filter_map(list);
    PASSED_ON.iter().filter_map(one).chain(lists).collect()
}

/// The peer's answer, on this region's letterhead.
fn passed_back(api: &Api, reply: ForwardReply) -> HttpResponse {
    let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::BAD_GATEWAY);
    let mut response = HttpResponse::with_body(status, Bytes::from(reply.body).boxed());
    for (name, value) in reply.headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            response.headers_mut().insert(name, value);
        }
    }
    api.letterhead().asked(&mut response);
    response
}

/// The answer to a request that a peer has passed on, as it travels back.
pub(crate) async fn to_be_passed_back(reply: HttpResponse) -> ForwardReply {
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

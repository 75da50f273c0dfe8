//! A region answers here for a space that it does not serve: it relays to the nearest member, or names the members.
//!
//! A request goes on to the next member only if it reads, or if the last one has certainly not begun it.
//! Nothing here logs, traces or keeps a request, except the hash of an idempotency key. The member checks its credential.

mod attempt;
mod keyed;
mod member;
mod members;
mod probes;

use std::io;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::header;
use actix_web::web::Bytes;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::task::yield_now;
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_protocol::TunnelClient;
use tombolo_region::metrics::{IntCounter, metrics};
use tombolo_replication::request::ErrorCode;
use tombolo_replication::space::{Outside, Space};
use tombolo_settings::HostName;

use self::attempt::{AttemptError, RelayAttempt};
use self::keyed::KeyedRelay;
pub(super) use self::keyed::{KeyedWrite, is_keyed_write};
use self::members::Members;
use super::api::RequestHead;
use super::cors::Cors;
use super::origin::{self, Listed};
use super::redis::{self, RedisStream};
use super::relay::{content_length, is_websocket};
use super::tunnel::Tunnels;
use crate::http::reply::{ResponseHeaders, SERVED_BY, set_served_by};
use crate::http::route::{ListenerKind, Route, Verb};
use crate::problem::Problem;
use crate::request::body::{self, BodyLimits};
use crate::request::idempotency::with_earlier_attempt;

/// The largest body that is kept for the next member.
const KEPT_BODY_BYTES_MAX: usize = 8 << 10;

metrics! {
    /// The counters of an outsider.
    pub struct OutsiderMetrics {}

    section "Spaces" {
        /// Requests for spaces that this region does not serve, by result: relayed, refused or failed.
        IntCounter "tombolo_outsider_requests_total" =>
            relayed { result = "relayed" },
            refused { result = "refused" },
            failed { result = "failed" };
    }
}

#[derive(Debug)]
pub(super) struct Outsider {
    pub(super) metrics: OutsiderMetrics,
    tunnels: Arc<Tunnels>,
    members: Members,
    responses: ResponseHeaders,
    cors: Cors,
}

impl Outsider {
    pub(super) fn new(tunnels: &Arc<Tunnels>) -> Self {
        let settings = &tunnels.settings;
        Self {
            metrics: OutsiderMetrics::default(),
            tunnels: Arc::clone(tunnels),
            members: Members::new(Arc::clone(tunnels)),
            responses: ResponseHeaders::new(settings.region.name),
            cors: Cors::new(settings.http.cors_allow_origins.clone()),
        }
    }

    /// Returns a member's response, or the reason why there is none.
    pub(super) async fn answer(
        &self,
        space: &Space,
        keyed: Option<KeyedWrite<'_>>,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let answered = self.relay(space, keyed, head, payload).await;
        match &answered {
            Ok(_) => self.metrics.relayed.inc(),
            Err(problem) if problem.entry().status.is_client_error() => self.metrics.refused.inc(),
            Err(_) => self.metrics.failed.inc(),
        }
        answered
    }

    /// Names the members to a Redis client, and closes its connection.
    ///
    /// Redis is not relayed, because its commands have no idempotency keys, and its clients expect a near server.
    pub(super) async fn serve_redis(&self, space: &Space, stream: RedisStream) -> io::Result<()> {
        self.metrics.refused.inc();
        let members: Vec<_> = space.serving().map(|region| region.to_string()).collect();
        let error = format!(
            "ERR This region is outside the space {}; connect to {}",
            space.name,
            members.join(" or ")
        );
        redis::answer(&self.tunnels.process.tls, stream, Err(&error)).await
    }

    async fn relay(
        &self,
        space: &Space,
        keyed: Option<KeyedWrite<'_>>,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let client = self.admit(head)?;
        let listener = head.connection.listener;
        if space.outside == Outside::Refuse {
            return Err(self.refusal(space, listener).await);
        }
        check_first_chunk(head, payload).await?;
        let kept = self.keep_body(head, payload).await?;
        let has_whole_request =
            matches!(payload, Payload::None) || is_websocket(head.method, head.headers);
        let is_read = is_read(head);
        let mut members = self.members.nearest_first(space).await;
        let keyed = keyed.map(|write| KeyedRelay::begin(write, space, &self.tunnels, head));
        let decider = || keyed.as_ref().and_then(KeyedRelay::decider);
        if let Some(decider) = decider() {
            members.sort_by_key(|member| member.region != decider);
        }
        let mut causes = Vec::new();
        for (place, member) in members.iter().enumerate() {
            let mut copy = kept.clone().map(Payload::from);
            let mut headers = None;
            if let Some(keyed) = &keyed {
                let decider = keyed.prepare(member.region).await?;
                headers =
                    (decider != member.region).then(|| with_earlier_attempt(head.headers, decider));
            }
            let attempt = RelayAttempt {
                member,
                next: &members[place + 1..],
                head: RequestHead { headers: headers.as_ref().unwrap_or(head.headers), ..head },
                client: &client,
                can_repeat: is_read && has_whole_request,
            };
            let answered = attempt.run(copy.as_mut().unwrap_or(payload)).await;
            if let Some(keyed) = &keyed {
                keyed.record(&answered);
            }
            let (cause, goes_on) = match answered {
                Ok(reply) => return Ok(self.complete(reply, member.region)),
                Err(AttemptError::Refused) => return Err(self.refusal(space, listener).await),
                Err(AttemptError::NotSent(cause)) => (cause, true),
                Err(AttemptError::Unanswered(cause)) if !is_read => {
                    return Err(unanswered(member.region, &cause));
                }
                Err(AttemptError::Declined(cause) | AttemptError::Unanswered(cause)) => {
                    (cause, has_whole_request)
                }
            };
            causes.push(format!("{}: {cause}", member.region));
            if !goes_on {
                break;
            }
        }
        let cause = if causes.is_empty() {
            "no region serves it".to_owned()
        } else {
            format!("no member took the request ({})", causes.join("; "))
        };
        Err(match decider() {
            Some(decider) => unanswered(decider, &cause),
            None => Problem::SpaceUnavailable { space: space.name, cause },
        })
    }

    /// Refuses a page that may not call this listener. Returns the facts with which the member makes its own checks.
    fn admit(&self, head: RequestHead<'_>) -> Result<TunnelClient, Problem> {
        let RequestHead { connection, headers, .. } = head;
        let settings = &self.tunnels.settings;
        let mut hosts = Vec::new();
        let listed = match connection.listener {
            ListenerKind::Api => Listed::Origins(&self.cors),
            ListenerKind::Admin => {
                hosts = self.tunnels.admin_hosts();
                Listed::Hosts(&hosts)
            }
        };
        if !settings.security.tokens {
            origin::check(headers, listed)?;
        }
        Ok(TunnelClient {
            address: connection.from(),
            is_tls: connection.is_tls,
            bound: connection.own_host(),
            hosts: hosts.iter().map(HostName::as_str).collect::<Vec<_>>().join(","),
        })
    }

    /// Reads a small body. Any other stays in `payload`, and is streamed.
    async fn keep_body(
        &self,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<Option<Bytes>, Problem> {
        let headers = head.headers;
        let is_small = content_length(headers)
            .is_some_and(|bytes| (1..=KEPT_BODY_BYTES_MAX as u64).contains(&bytes));
        if !is_small
            || headers.contains_key(header::CONTENT_ENCODING)
            || is_websocket(head.method, headers)
        {
            return Ok(None);
        }
        let timeout = self.tunnels.settings.http.body_timeout;
        let limits = BodyLimits { bytes_max: KEPT_BODY_BYTES_MAX, timeout, is_upload: false };
        body::read(headers, payload, limits).await.map(Some)
    }

    fn complete(&self, mut reply: HttpResponse, member: RegionId) -> HttpResponse {
        // The member may have forwarded the request in turn.
        if !reply.headers().contains_key(&SERVED_BY) {
            set_served_by(&mut reply, member);
        }
        self.responses.complete(&mut reply);
        reply
    }

    async fn refusal(&self, space: &Space, listener: ListenerKind) -> Problem {
        let members = self.members.all_probed(space).await;
        let urls = members
            .iter()
            .filter_map(|member| Some((member.region.to_string(), member.url(listener)?)));
        Problem::OutsideSpace {
            space: space.name,
            members: members.iter().map(|member| member.region.to_string()).collect(),
            urls: urls.collect_few(),
        }
    }
}

fn unanswered(member: RegionId, cause: &str) -> Problem {
    let detail = format!(
        "region {member} did not answer the relayed request: {cause}; the outcome is unknown. \
         Retry here with the same Idempotency-Key"
    );
    Problem::coded(ErrorCode::ForwardUnanswered, detail)
}

/// Refuses a chunked body that begins malformed. actix-http would close its connection before a member could answer.
async fn check_first_chunk(head: RequestHead<'_>, payload: &mut Payload) -> Result<(), Problem> {
    if let Payload::H1 { payload } = payload
        && head.headers.contains_key(header::TRANSFER_ENCODING)
    {
        // It parses the bytes after the head only when the handler waits.
        yield_now().await;
        if let Some(chunk) = payload.next().now_or_never().flatten() {
            payload.unread_data(chunk.map_err(|_| Problem::BodyIncomplete)?);
        }
    }
    Ok(())
}

fn is_read(head: RequestHead<'_>) -> bool {
    let route = Route::parse(head.uri.path(), head.connection.listener);
    let call = route.zip(Verb::from_method(head.method));
    head.method.is_safe() || call.is_some_and(|(route, verb)| route.is_read(verb))
}

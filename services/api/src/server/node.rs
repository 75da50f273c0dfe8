//! A node without the lease answers some reads as a follower, and relays the rest to the holder.
//!
//! A follower's own answer counts only if it is a success. The holder decides every error, because the follower
//! may lack a new token, table or item.

pub(super) mod exchange;
pub(super) mod relay;

use core::time::Duration;
use std::io;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use tokio::net::TcpStream;
use tombolo_actors::SubmitError;
use tombolo_tls::Tls;

use self::exchange::content_length;
use self::relay::{RELAY, Relay};
use super::api::{Api, RequestHead};
use super::redis;
use crate::http::route::{MatchedPath, Property, Route, Verb};
use crate::problem::Problem;
use crate::request::body::{self, BodyLimits};

/// The time for running requests when a node stops. The lease is not released before.
pub(super) const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// The largest body of a read that a follower answers. It keeps a copy for the holder.
const LOCAL_BODY_BYTES_MAX: usize = 64 << 10;

impl Relay {
    /// Answers a request, or returns the reason why no node does.
    pub(super) async fn answer(
        &self,
        follower: Option<Arc<Api>>,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let nodes = &self.nodes;
        let absent =
            || nodes.outage().map_or(Problem::Takeover, |cause| SubmitError::from(cause).into());
        let path = MatchedPath::parse(head.uri.path(), head.connection.listener);
        let route = path.map(|path| path.route);
        // These describe the process, so they are never relayed.
        let is_own = route == Some(Route::Live)
            || route == Some(Route::Metrics) && nodes.settings().space.is_none();
        match follower {
            _ if head.headers.contains_key(&RELAY) => Err(absent()),
            Some(api) if is_own => Ok(api.answer(head, payload.take()).await),
            None if is_own => Err(absent()),
            api => {
                let answered = self.answer_without_lease(api, path, head, payload).await;
                answered.inspect_err(|_| nodes.metrics.failed.inc())
            }
        }
    }

    /// Relays the bytes of a Redis client.
    pub(super) async fn serve_redis(&self, tls: &Tls, stream: TcpStream) -> io::Result<()> {
        let mut is_stopping = self.relays.is_stopping.subscribe();
        tokio::select! {
            ended = self.relay_redis(tls, stream) => ended,
            _ = is_stopping.wait_for(|it| *it) => Ok(()),
        }
    }

    async fn relay_redis(&self, tls: &Tls, stream: TcpStream) -> io::Result<()> {
        let nodes = &self.nodes;
        let [connections, _] = &self.relays.connections;
        let open = connections.try_open();
        let holder = match open {
            Some(_) => nodes.connect_to_holder(|node| node.redis.as_deref()).await,
            None => Err(io::Error::other("too many connections")),
        };
        match holder {
            Ok(holder) => nodes.relay(stream, holder).await,
            Err(cause) => {
                nodes.metrics.failed.inc();
                let cause = nodes.outage().map_or(cause.to_string(), |outage| outage.to_string());
                let error = format!("TRYAGAIN This node cannot relay the connection: {cause}");
                redis::answer(tls, stream, Err(&error)).await
            }
        }
    }

    async fn answer_without_lease(
        &self,
        follower: Option<Arc<Api>>,
        path: Option<MatchedPath<'_>>,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let nodes = &self.nodes;
        let mut is_local = is_local(path, head, payload);
        if nodes.settings().space.is_some() {
            // A space's follower ends with its readers, which would break off a feed.
            is_local &= path.is_some_and(|path| path.route != Route::Changes);
            if is_local {
                nodes.count_read();
            }
        }
        if let Some(api) = follower.filter(|_| is_local) {
            let mut copy = Payload::None;
            if !matches!(payload, Payload::None) {
                let limits = BodyLimits { bytes_max: LOCAL_BODY_BYTES_MAX, ..api.cx().body_limits };
                let body = body::read(head.headers, payload, limits).await?;
                (*payload, copy) = (body.clone().into(), body.into());
            }
            if let Some(reply) = api.answer_as_follower(head, path, copy).await {
                nodes.metrics.local_reads.inc();
                *payload = Payload::None;
                return Ok(reply);
            }
        }
        if let Some(cause) = nodes.outage() {
            return Err(SubmitError::from(cause).into());
        }
        self.pass_on(head, payload).await.inspect(|_| nodes.metrics.relayed.inc())
    }
}

/// Returns true if a follower tries to answer the request.
fn is_local(path: Option<MatchedPath<'_>>, head: RequestHead<'_>, payload: &Payload) -> bool {
    let Some(path) = path.filter(|path| path.route.has(Property::FollowersRead)) else {
        return false;
    };
    match Verb::from_method(head.method).filter(|verb| path.route.rule(*verb).is_some()) {
        Some(Verb::Get) => matches!(payload, Payload::None),
        Some(verb) if path.route.is_read(verb) => {
            content_length(head.headers).is_some_and(|bytes| bytes <= LOCAL_BODY_BYTES_MAX as u64)
        }
        _ => false,
    }
}

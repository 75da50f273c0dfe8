//! A node without the lease answers some reads as a follower, and [relays](super::relay) the rest to the holder.
//!
//! A follower's own answer counts only if it is a success. The holder decides every error, because the follower
//! may lack a new token, table or item.
//!
//! A request goes to the same listener of the holder, which checks its credential. The node uses TLS if the client
//! did, and trusts only the certificate that the holder has announced. It never repeats a request. A header marks the
//! request, so no node passes it on again. Each client's connection has its own connections to the holder, so that the
//! holder can count a token's connections.

use core::time::Duration;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::header::{HeaderName, HeaderValue};
use tokio::time::timeout;
use tokio_util::either::Either;
use tombolo_region::{Nodes, SubmitError};
use tombolo_settings::Listener;
use tombolo_storage::NodeEntry;
use tombolo_tls::Tls;

use super::api::{Api, RequestHead};
use super::listener::{HEAD_TIMEOUT, set_options};
use super::redis::{self, RedisStream};
use super::relay::{self, Cancelled, Mark, NextHop, Unanswered, content_length};
use super::shutdown::Shutdown;
use crate::http::connections::{ClientConnection, Connections, Relayed};
use crate::http::route::{ListenerKind, MatchedPath, Property, Route, Verb};
use crate::http::upstream::{Socket, Upstream, Upstreams};
use crate::problem::Problem;
use crate::request::body::{self, BodyLimits};

/// The mark of a node. Its value has the holder's relay key; the sender's name, process id and bound address; and the
/// client's address.
pub(super) static RELAY: HeaderName = HeaderName::from_static("tombolo-relay");

/// The longest time for which an unused connection to the holder is kept.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest body of a read that a follower answers. It keeps a copy for the holder.
const LOCAL_BODY_BYTES_MAX: usize = 64 << 10;

/// Answers for one space while this node lacks its lease.
#[derive(Debug)]
pub(super) struct NodeRelay {
    pub(super) nodes: Arc<Nodes>,
    pub(super) own: NodeEntry,
    /// The connections to the holders of all spaces, by listener.
    pub(super) dialled: [Arc<Connections>; 2],
    pub(super) shutdown: Shutdown,
}

impl NodeRelay {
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
    pub(super) async fn serve_redis(&self, tls: &Tls, stream: RedisStream) -> io::Result<()> {
        tokio::select! {
            ended = self.relay_redis(tls, stream) => ended,
            () = self.shutdown.begun() => Ok(()),
        }
    }

    async fn relay_redis(&self, tls: &Tls, stream: RedisStream) -> io::Result<()> {
        let nodes = &self.nodes;
        let open = self.dialled[ListenerKind::Api as usize].try_open();
        let holder = match open {
            Some(_) if stream.listener == Listener::Sentinel => {
                nodes.connect_to_holder(|node| node.sentinel.as_deref()).await
            }
            Some(_) => nodes.connect_to_holder(|node| node.redis.as_deref()).await,
            None => Err(io::Error::other("too many connections")),
        };
        match holder {
            Ok(holder) => nodes.relay(stream.tcp, holder).await,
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

    /// Returns the holder's response.
    async fn pass_on(
        &self,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let holder = self.nodes.holder().ok_or(Problem::Takeover)?;
        let client = head.connection;
        let unreachable = |cause| Problem::HolderUnreachable { node: holder.name.clone(), cause };
        let mut cancelled = self.cancelled(holder.id);
        let lifetime = IDLE_TIMEOUT.min(relay::reuse_time(self.nodes.settings().http.keep_alive));
        let pool = Rc::clone(client.upstreams.get_or_init(|| Upstreams::new(lifetime)));
        let upstream = if let Some(upstream) = pool.take(holder.id) {
            upstream
        } else {
            let dialled = &self.dialled[client.listener as usize];
            let open = dialled.try_open().ok_or(SubmitError::Overloaded)?;
            let socket = tokio::select! {
                socket = self.connect(&holder, client) => socket.map_err(unreachable)?,
                cause = &mut cancelled => return Err(unreachable(cause.to_owned())),
            };
            Upstream { socket, key: holder.id, open }
        };
        let mark = self.mark(&holder, client).map_err(unreachable)?;
        let next_hop = NextHop { upstream, pool, uri: head.sent_uri, mark, cancelled };
        match relay::send(next_hop, head, payload).await {
            Ok(exchange) => Ok(exchange.into_response(payload)),
            Err(Unanswered(cause)) if is_read(head) => Err(unreachable(cause)),
            Err(Unanswered(cause)) => {
                Err(Problem::HolderUnanswered { node: holder.name.clone(), cause })
            }
        }
    }

    fn cancelled(&self, holder: u64) -> Cancelled {
        let nodes = Arc::clone(&self.nodes);
        let shutdown = self.shutdown.clone();
        Box::pin(async move {
            tokio::select! {
                () = nodes.deposed(holder) => "it lost the lease",
                () = shutdown.timed_out() => "this node is stopping",
            }
        })
    }

    async fn connect(
        &self,
        holder: &NodeEntry,
        client: &ClientConnection,
    ) -> Result<Socket, String> {
        let address =
            if client.listener == ListenerKind::Admin { &holder.admin } else { &holder.api };
        let connected = async {
            let stream = self.nodes.connect(address).await?;
            set_options(&stream, self.nodes.settings().http.stall_timeout);
            if !client.is_tls {
                return Ok(Either::Left(stream));
            }
            let fingerprint =
                holder.certificate.clone().ok_or_else(|| io::Error::other("it serves no TLS"))?;
            timeout(HEAD_TIMEOUT, tombolo_tls::connect_pinned(stream, fingerprint))
                .await?
                .map(Either::Right)
        };
        connected.await.map_err(|error: io::Error| format!("cannot connect to {address}: {error}"))
    }

    fn mark(&self, holder: &NodeEntry, client: &ClientConnection) -> Result<Mark, String> {
        let NodeEntry { name, pid, .. } = &self.own;
        let from = client.from().map_or("-".to_owned(), |address| address.to_string());
        let mark = format!("{} {name} {pid} {} {from}", holder.relay_key, client.own_host());
        let value = HeaderValue::try_from(mark).map_err(|error| error.to_string())?;
        Ok((RELAY.clone(), value))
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

fn is_read(head: RequestHead<'_>) -> bool {
    let route = Route::parse(head.uri.path(), head.connection.listener);
    head.method.is_safe() || matches!(route, Some(Route::Reads | Route::Export | Route::Changes))
}

/// Reads the header of a relayed request, unless it is meant for another process than the one with `relay_key`.
pub(super) fn read_mark(mark: &HeaderValue, relay_key: u64) -> Option<Relayed> {
    let mut words = mark.to_str().ok()?.split(' ');
    words.next().filter(|key| key.parse() == Ok(relay_key))?;
    Some(Relayed {
        node: words.next()?.to_owned(),
        pid: words.next()?.parse().ok()?,
        own_host: words.next()?.parse().ok()?,
        from: words.next()?.parse().ok(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_needs_the_key_and_may_have_further_words() {
        let read = |text| read_mark(&HeaderValue::from_static(text), 7);
        let Relayed { node, pid, own_host, from } = read("7 b 12 0.0.0.0 [::1]:9 later").unwrap();
        assert_eq!(format!("{node} {pid} {own_host} {from:?}"), "b 12 0.0.0.0 Some([::1]:9)");
        assert_eq!(read("7 b 12 0.0.0.0 -").unwrap().from, None);
        for refused in ["8 b 12 0.0.0.0 -", "7 b 12", ""] {
            assert!(read(refused).is_none(), "{refused}");
        }
    }
}

//! A member admits each request of a tunnel anew, and gives it straight to the API of the tunnel's space.
//!
//! The request gets a connection of its own, with the facts of its client. So all checks work as they do without a relay.

use core::future::pending;
use core::pin::pin;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::ConnectionType;
use futures_util::future::LocalBoxFuture;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::spawn_local;
use tokio::time::{Instant, timeout_at};
use tombolo_protocol::{TunnelClient, TunnelMark};
use tombolo_region::in_space;
use tombolo_replication::space::{CopyStatus, Outside, SpaceId};
use tombolo_settings::{Listener, TlsMode};
use tombolo_tls::{Accepted, HandshakeError, HandshakeSide};

use super::Tunnels;
use super::headers::{Readiness, Status, read_mark};
use crate::http::connections::{ClientConnection, OpenConnection, Tunnel, TunnelUse, Via};
use crate::http::route::ListenerKind;
use crate::http::unread;
use crate::http::upstream::Socket;
use crate::problem::Problem;
use crate::server::api::{Api, RequestHead};
use crate::server::dispatchers::{Dispatchers, is_of_cluster};
use crate::server::listener::{limit_tls_buffer, set_options};

/// A worker's server of HTTP/1.
pub(in crate::server) type Http1 =
    Rc<dyn Fn(Socket, Rc<ClientConnection>) -> LocalBoxFuture<'static, ()>>;

/// Serves tunnels on this worker for as long as it runs.
pub(in crate::server) async fn accept(tunnels: Arc<Tunnels>, listener: ListenerKind, http1: Http1) {
    loop {
        let (space, stream) = tunnels.process.port.next_tunnel(listener.into()).await;
        let Some(open) = tunnels.accepted[listener as usize].try_open() else {
            if let Some(total) = tunnels.turned_away.count() {
                tracing::warn!(total, "too many tunnels; closed a new one");
            }
            continue;
        };
        let tunnels = Arc::clone(&tunnels);
        let http1 = Rc::clone(&http1);
        spawn_local(async move {
            if let Err(reason) = serve(&tunnels, space, listener, stream, open, http1).await {
                tracing::debug!(%reason, "tunnel closed");
            }
        });
    }
}

async fn serve(
    tunnels: &Tunnels,
    space: SpaceId,
    listener: ListenerKind,
    stream: std::net::TcpStream,
    open: OpenConnection,
    http1: Http1,
) -> io::Result<()> {
    let Tunnels { process, settings, .. } = tunnels;
    let stream = TcpStream::from_std(stream)?;
    set_options(&stream, settings.http.stall_timeout);
    let remote = stream.peer_addr().ok();
    let deadline = Instant::now() + settings.replication.hello_timeout;
    let tls = &process.tls;
    let reloads = tls.reloads();
    let (distrusted, socket, peer) =
        match tls.accept_peer(stream, deadline).await.map_err(io::Error::other)? {
            Accepted::Plain(stream) => (tls.distrusted(None, reloads), Socket::Left(stream), None),
            Accepted::Tls(mut peer) => {
                limit_tls_buffer(&mut peer.stream);
                let distrusted =
                    tls.distrusted(Some((HandshakeSide::Dialler, &peer.stream)), reloads);
                (distrusted, Socket::Right(peer.stream), Some(peer.region))
            }
        };
    let _plain = peer.is_none().then(|| tls.count_plain());
    let (used, mut observed) = watch::channel(TunnelUse::None);
    let connection = ClientConnection::new(
        Via::Port(Tunnel { space, peer, used }),
        listener,
        settings.listen.replication.ip(),
        remote,
        peer.is_some(),
        open,
    );
    let forbidden = async {
        if timeout_at(deadline, observed.changed()).await.is_err() {
            return "it has not identified itself";
        }
        let used = observed.wait_for(|used| *used != TunnelUse::Probes).await.map(|used| *used);
        let Ok(TunnelUse::Requests { from }) = used else { return pending().await };
        tunnels.forbidden(space, from).await
    };
    tokio::select! {
        biased;
        reason = forbidden => Err(io::Error::other(reason)),
        reason = distrusted => Err(io::Error::other(reason)),
        () = http1(socket, Rc::new(connection)) => Ok(()),
    }
}

/// Answers one request of `tunnel`.
pub(in crate::server) async fn answer(
    dispatchers: &Dispatchers,
    tunnel: &Tunnel,
    head: RequestHead<'_>,
    payload: Payload,
) -> HttpResponse {
    let tunnels = &dispatchers.tunnels;
    let status = |readiness, urls| {
        let idle = tunnels.settings.http.keep_alive;
        Status { readiness, urls, idle, has_tokens: tunnels.settings.security.tokens }.reply()
    };
    let TunnelMark { from, client, .. } = match admit(tunnels, tunnel, head) {
        Ok(mark) => mark,
        Err(cause) => {
            let mut reply = status(unavailable(cause), [None, None]);
            reply.head_mut().set_connection_type(ConnectionType::Close);
            return unread::close_if_unread(reply, payload);
        }
    };
    tunnel.record(TunnelUse::Probes);
    let readiness = match (serving_api(dispatchers, tunnel.space), client) {
        (Ok(api), Some(client)) => {
            tunnel.record(TunnelUse::Requests { from });
            return answer_client(tunnels, &api, client, head, payload).await;
        }
        (Ok(api), None) if api.cx().region.restricted().is_serving() => Readiness::Serving,
        (Ok(_), None) => Readiness::Impaired,
        (Err(readiness), _) => readiness,
    };
    let urls = [ListenerKind::Api, ListenerKind::Admin].map(|listener| tunnels.url(listener));
    unread::close_if_unread(status(readiness, urls), payload)
}

/// Admits only the cluster's members. The outsider shows a refusal after this region's name.
fn admit(
    tunnels: &Tunnels,
    tunnel: &Tunnel,
    head: RequestHead<'_>,
) -> Result<TunnelMark, &'static str> {
    let Tunnels { process, settings, .. } = tunnels;
    if tunnel.peer.is_none() && process.tls.mode(Listener::Replication) == TlsMode::Required {
        process.tls.record(
            Listener::Replication,
            head.connection.remote,
            &HandshakeError::PlainText,
        );
        return Err("it needs TLS; set tls.replication");
    }
    let mark = read_mark(head.headers).filter(|mark| mark.space == tunnel.space);
    let mark = mark.ok_or("the request has no valid mark")?;
    if mark.cluster != settings.cluster.id.as_str() || mark.to != settings.region.name {
        return Err("its address belongs to another region");
    }
    if tunnel.peer.is_some_and(|peer| peer != mark.from) {
        return Err("the certificate belongs to another region");
    }
    let known = process.spaces.get();
    if known.list.is_none() {
        return Err("it is starting");
    }
    if !known.addresses.contains_key(&mark.from) {
        return Err("its list of members lacks the caller");
    }
    Ok(mark)
}

fn serving_api(dispatchers: &Dispatchers, id: SpaceId) -> Result<Arc<Api>, Readiness> {
    let own = dispatchers.tunnels.settings.region.name;
    let known = dispatchers.process.spaces.get();
    let space = known.list.as_ref().and_then(|list| list.get(id));
    let space = space.filter(|space| space.serving().any(|region| region == own));
    let space = space.ok_or_else(|| unavailable("it does not serve the space"))?;
    let Some(api) = dispatchers.dispatcher(id).and_then(|dispatcher| dispatcher.holder()) else {
        // The cause of a failure stays within the space.
        return Err(match known.own.get(&id).map(|report| &report.status) {
            Some(CopyStatus::Failed(_)) => unavailable("its copy has failed"),
            _ => unavailable("its copy is starting"),
        });
    };
    if dispatchers.tunnels.shutdown.has_begun() {
        return Err(unavailable("it is stopping"));
    }
    if space.outside == Outside::Refuse {
        return Err(Readiness::Refusing);
    }
    Ok(api)
}

async fn answer_client(
    tunnels: &Tunnels,
    api: &Api,
    client: TunnelClient,
    head: RequestHead<'_>,
    payload: Payload,
) -> HttpResponse {
    let listener = head.connection.listener;
    let responses = &api.cx().responses;
    if !client.is_tls && tunnels.process.tls.mode(listener.into()) == TlsMode::Required {
        return unread::close_if_unread(Problem::TlsRequired.reply(responses), payload);
    }
    if is_of_cluster(head.uri.path()) {
        let problem = Problem::NoSuchRoute { escaped: None };
        return unread::close_if_unread(problem.reply(responses), payload);
    }
    let hosts = client.hosts.split(',').filter_map(|host| host.parse().ok()).collect();
    let connection = ClientConnection::new(
        Via::Outsider { hosts },
        listener,
        client.bound,
        client.address,
        client.is_tls,
        tunnels.running.open(),
    );
    let space = api.cx().region.settings().space.map(|space| space.name);
    let head = RequestHead { connection: &connection, ..head };
    let reply = in_space(space, pin!(api.answer(head, payload))).await;
    // A stream counts among its token's connections.
    unread::hold(reply, connection)
}

fn unavailable(cause: &str) -> Readiness {
    Readiness::Unavailable(cause.to_owned())
}

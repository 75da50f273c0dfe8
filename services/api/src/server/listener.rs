//! A listener accepts connections, performs their TLS handshakes, and passes each to its version of HTTP.
//!
//! It is assembled from parts, because actix-web's `HttpServer` accepts no custom stream ([`ClientStream`]).

use core::convert::Infallible;
use core::time::Duration;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::rc::Rc;
use std::sync::Arc;

use actix_http::error::DispatchError;
use actix_http::{HttpService, Request};
use actix_server::{Server, ServerBuilder};
use actix_service::{Service as _, ServiceFactory, apply_fn_factory, fn_factory, fn_service};
use actix_web::HttpResponse;
use actix_web::http::{ConnectionType, StatusCode};
use actix_web::rt::net::TcpStream;
use futures_util::FutureExt as _;
use rustix::net::listen;
use rustix::net::sockopt::set_tcp_user_timeout;
use tokio::task::spawn_local;
use tokio_util::either::Either;
use tombolo_region::memory::SMALL_BYTES;
use tombolo_replication::space::SpaceName;
use tombolo_settings::{Http, Listener, TlsMode};
use tombolo_tls::{Accepted, HandshakeError, TlsStream};

use super::api::RequestHead;
use super::client::{ClientStream, Timeouts};
use super::connection_memory::ConnectionMemory;
use super::dispatchers::Dispatchers;
use super::paced::Paced;
use super::pipelining::Progress;
use super::redis::RedisStream;
use super::slots::Slots;
use super::tunnel::{Tunnels, inbound};
use super::{half_close, http2, redis};
use crate::http::client_timer::ClientTimer;
use crate::http::connections::{ClientConnection, Via};
use crate::http::reply::ResponseHeaders;
use crate::http::route::ListenerKind;
use crate::http::upstream::Socket;
use crate::request::body::await_decoding;

/// The longest time for a TLS handshake, and for a request's head to arrive.
pub(super) const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// The most connections that wait to be accepted, if `net.core.somaxconn` allows it.
const BACKLOG_MAX: i32 = 4_096;
/// The time for draining a connection after an early response, so that the client sees no reset.
const LINGER: Duration = Duration::from_secs(5);
/// The time for running requests at shutdown.
const STOP_TIMEOUT_S: u64 = 10;

type Http1Stream = ClientStream<Paced<Socket>, Rc<ClientConnection>>;
type Http1Connection = (Http1Stream, Option<SocketAddr>);

/// Returns the server of one listener. Its workers also serve `redis`, within the same connection limit.
pub(super) fn server(
    listener: TcpListener,
    redis: Vec<(SpaceName, Listener, TcpListener)>,
    dispatchers: &Arc<Dispatchers>,
    kind: ListenerKind,
    http: &Http,
    workers: usize,
    slots: &Arc<Slots>,
) -> io::Result<Server> {
    // The standard library listens with a backlog of 128. Listening again replaces that.
    listen(&listener, BACKLOG_MAX)?;
    let address = listener.local_addr()?;
    let mut builder = Server::build()
        .workers(workers)
        .max_concurrent_connections(slots.count.div_ceil(workers))
        .shutdown_timeout(STOP_TIMEOUT_S)
        .disable_signals();
    let signal = builder.graceful_shutdown_signal();
    let dispatchers = dispatchers.clone();
    let slots = Arc::clone(slots);
    let keep_alive = http.keep_alive;
    let stall_timeout = http.stall_timeout;
    for bound in redis {
        builder = add_redis(builder, bound, &dispatchers, &slots, stall_timeout)?;
    }
    let service = move || {
        tombolo_storage::name_thread(if kind == ListenerKind::Api { "api" } else { "admin" });
        // Each worker keeps its own reference count.
        let dispatchers = Rc::new(dispatchers.clone());
        let slots = Arc::clone(&slots);
        let signal = signal.clone();
        let stopping = move || {
            let signal = signal.clone();
            async move { signal.notified().await }
        };
        let http1_dispatchers = Rc::clone(&dispatchers);
        // The box keeps a request's state out of idle connections.
        let answer = fn_service(move |request| {
            Box::pin(answer_http1(Rc::clone(&http1_dispatchers), request))
        });
        let http1 = HttpService::build()
            .keep_alive(keep_alive)
            // The client stream times all heads.
            .client_request_timeout(Duration::ZERO)
            .client_disconnect_timeout(LINGER)
            // Idle connections end at once when the server is stopped.
            .graceful_shutdown_signal(stopping.clone())
            .on_connect_ext(|stream: &Http1Stream, data| {
                data.insert((Rc::clone(&stream.data), Rc::clone(&stream.pipelining.progress)));
            })
            .h1(answer);
        let responses = Rc::new(ResponseHeaders::new(dispatchers.tunnels.settings.region.name));
        let http1 = shared(http1, Arc::clone(&dispatchers.tunnels), kind, Rc::clone(&responses));
        apply_fn_factory(http1, move |stream: TcpStream, http1| {
            set_options(&stream, stall_timeout);
            let dispatchers = Rc::clone(&dispatchers);
            let http1 = Rc::clone(http1);
            let responses = Rc::clone(&responses);
            let stopping = stopping();
            let from = stream.peer_addr().ok();
            let open = slots.admit();
            let slots = Arc::clone(&slots);
            async move {
                let Some(open) = open else { return Ok(()) };
                let mut timer = ClientTimer::start(HEAD_TIMEOUT);
                // The handshake has counted and logged its failure.
                let Ok(mut accepted) =
                    dispatchers.tls().accept_https(kind.into(), stream, timer.expiry()).await
                else {
                    return Ok::<_, DispatchError>(());
                };
                if let Accepted::Tls(stream) = &mut accepted {
                    limit_tls_buffer(stream);
                }
                let connection = Rc::new(ClientConnection::new(
                    Via::Listener,
                    kind,
                    address.ip(),
                    from,
                    matches!(accepted, Accepted::Tls(_)),
                    open,
                ));
                let memory_dispatchers = Rc::clone(&dispatchers);
                let memory =
                    ConnectionMemory::new(move || memory_dispatchers.process.memory.clone());
                let stream = match accepted {
                    Accepted::Tls(stream) if stream.get_ref().1.alpn_protocol() == Some(b"h2") => {
                        let timeouts = http2::Timeouts { idle: keep_alive, stall: stall_timeout };
                        Box::pin(http2::serve(
                            stream,
                            &dispatchers,
                            &connection,
                            &memory,
                            timeouts,
                            stopping,
                        ))
                        .await;
                        return Ok(());
                    }
                    Accepted::Tls(stream) => Either::Right(stream),
                    Accepted::Plain(stream) => Either::Left(stream),
                };
                if !connection.is_tls && dispatchers.tls().mode(kind.into()) == TlsMode::Required {
                    // The dispatcher tells the client.
                    dispatchers.tls().record(kind.into(), from, &HandshakeError::PlainText);
                }
                http1
                    .call(http1_connection(stream, connection, memory, keep_alive, responses))
                    .await
            }
            .then(|outcome| slots.release(outcome))
        })
    };
    Ok(builder.listen(address.to_string(), listener, service)?.run())
}

fn add_redis(
    builder: ServerBuilder,
    (space, listener, socket): (SpaceName, Listener, TcpListener),
    dispatchers: &Arc<Dispatchers>,
    slots: &Arc<Slots>,
    stall_timeout: Duration,
) -> io::Result<ServerBuilder> {
    listen(&socket, BACKLOG_MAX)?;
    let dispatchers = dispatchers.clone();
    let slots = Arc::clone(slots);
    let serve = move |stream: TcpStream| {
        set_options(&stream, stall_timeout);
        let dispatchers = dispatchers.clone();
        let open = slots.admit();
        let slots = Arc::clone(&slots);
        async move {
            let Some(_open) = open else { return Ok(()) };
            Box::pin(redis::serve(&dispatchers, space, RedisStream { listener, tcp: stream })).await
        }
        .then(|outcome| slots.release(outcome))
    };
    builder.listen(listener.name(), socket, move || fn_service(serve.clone()))
}

/// Limits the send buffer of rustls. With a slow reader, the default buffer would use all of a connection's memory.
pub(super) fn limit_tls_buffer(stream: &mut TlsStream) {
    if let TlsStream::Server(stream) = stream {
        stream.get_mut().1.set_buffer_limit(Some(SMALL_BYTES));
    }
}

/// Makes a factory's services shareable, so that a connection can call one after its handshake.
/// Each also serves tunnels.
fn shared<F>(
    factory: F,
    tunnels: Arc<Tunnels>,
    kind: ListenerKind,
    responses: Rc<ResponseHeaders>,
) -> impl ServiceFactory<
    Http1Connection,
    Config = (),
    Service = Rc<F::Service>,
    Response = F::Response,
    Error = F::Error,
    InitError = F::InitError,
>
where
    F: ServiceFactory<
            Http1Connection,
            Config = (),
            Service: 'static,
            Response: 'static,
            Error: 'static,
        >,
{
    let factory = Rc::new(factory);
    fn_factory(move || {
        let service = factory.new_service(());
        let tunnels = Arc::clone(&tunnels);
        let responses = Rc::clone(&responses);
        async move {
            let service = Rc::new(service.await?);
            let http1 = Rc::clone(&service);
            let budget = tunnels.process.memory.clone();
            let keep_alive = tunnels.settings.http.keep_alive;
            let serve = move |socket, connection| {
                let budget = budget.clone();
                let memory = ConnectionMemory::new(move || budget.clone());
                // A failure concerns only the other end, as with a client's connection.
                http1
                    .call(http1_connection(
                        socket,
                        connection,
                        memory,
                        keep_alive,
                        Rc::clone(&responses),
                    ))
                    .map(drop)
                    .boxed_local()
            };
            spawn_local(inbound::accept(tunnels, kind, Rc::new(serve)));
            Ok(service)
        }
    })
}

fn http1_connection(
    socket: Socket,
    connection: Rc<ClientConnection>,
    memory: Rc<ConnectionMemory>,
    keep_alive: Duration,
    responses: Rc<ResponseHeaders>,
) -> Http1Connection {
    let from = connection.remote;
    let timeouts = Timeouts { head: HEAD_TIMEOUT, idle: keep_alive };
    let socket = Paced::new(socket, &memory, None);
    (ClientStream::new(socket, timeouts, memory, responses, connection), from)
}

#[expect(clippy::redundant_allocation, reason = "each worker keeps its own reference count")]
async fn answer_http1(
    dispatchers: Rc<Arc<Dispatchers>>,
    mut request: Request,
) -> Result<HttpResponse, Infallible> {
    let mut payload = request.take_payload();
    let Some((connection, progress)) = request.conn_data::<(Rc<ClientConnection>, Rc<Progress>)>()
    else {
        return Ok(HttpResponse::InternalServerError().finish());
    };
    if progress.has_body() {
        await_decoding(&mut payload).await;
    }
    let head = RequestHead {
        connection,
        method: request.method(),
        uri: request.uri(),
        sent_uri: request.uri(),
        headers: request.head().headers(),
    };
    let mut reply = match &connection.via {
        Via::Port(tunnel) => Box::pin(inbound::answer(&dispatchers, tunnel, head, payload)).await,
        Via::Listener | Via::Console | Via::Outsider { .. } => {
            dispatchers.answer(head, payload).await
        }
    };
    progress.answered.set(progress.answered.get() + 1);
    if reply.status() == StatusCode::SWITCHING_PROTOCOLS {
        progress.is_upgraded.set(true);
    } else if request.head().upgrade() || progress.memory.should_close() {
        // After a refused upgrade, the library closes the connection without announcing it.
        reply.head_mut().set_connection_type(ConnectionType::Close);
    }
    Ok(half_close::watch(reply, progress))
}

/// Disables send delays, and lets the kernel close a stalled connection, which actix-http never does.
pub(super) fn set_options(stream: &TcpStream, stall_timeout: Duration) {
    let stall_ms = u32::try_from(stall_timeout.as_millis()).unwrap_or(u32::MAX);
    let set =
        stream.set_nodelay(true).and(set_tcp_user_timeout(stream, stall_ms).map_err(Into::into));
    if let Err(error) = set {
        tracing::debug!(%error, "cannot set socket options; stalled clients may linger");
    }
}

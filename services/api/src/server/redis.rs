//! A Redis or Sentinel listener gives each connection to its space's socket service, or relays it to the holder.
//!
//! It reads no command. A connection that nothing can serve gets one error and is closed.

use core::time::Duration;
use std::io;

use rustix::net::sockopt::{set_socket_keepalive, set_tcp_keepidle};
use tokio::io::{AsyncWriteExt as _, copy, sink};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tombolo_region::SubmitError;
use tombolo_replication::space::SpaceName;
use tombolo_settings::{Listener, TlsMode};
use tombolo_tls::{Accepted, HandshakeError, Tls};

use super::api::Api;
use super::dispatchers::Dispatchers;
use super::listener::HEAD_TIMEOUT;
use crate::http::client_timer::ClientTimer;
use crate::http::upstream::Socket;
use crate::problem::Problem;

/// The idle time after which the kernel checks that the client still exists.
const KEEPALIVE: Duration = Duration::from_mins(1);
/// The time for draining a refused connection, so that the client sees no reset.
const LINGER: Duration = Duration::from_secs(1);

/// A connection before its TLS handshake.
#[derive(Debug)]
pub(super) struct RedisStream {
    /// The Redis listener or the Sentinel listener.
    pub(super) listener: Listener,
    pub(super) tcp: TcpStream,
}

/// Serves one connection until it ends.
pub(super) async fn serve(
    dispatchers: &Dispatchers,
    space: SpaceName,
    stream: RedisStream,
) -> io::Result<()> {
    set_socket_keepalive(&stream.tcp, true)?;
    set_tcp_keepidle(&stream.tcp, KEEPALIVE)?;
    dispatchers.serve_redis(space, stream).await
}

/// Tells the client why no region serves it.
pub(super) async fn refuse(tls: &Tls, stream: RedisStream, problem: &Problem) -> io::Result<()> {
    let error = match problem {
        Problem::Submit(SubmitError::Starting) => "LOADING The region is starting".to_owned(),
        Problem::Submit(SubmitError::Empty) => format!("LOADING {problem}"),
        _ if problem.entry().is_retryable() => format!("TRYAGAIN {problem}"),
        _ => format!("ERR {problem}"),
    };
    answer(tls, stream, Err(&error)).await
}

/// Performs any TLS handshake. Then `api` serves the client, or the client gets the error.
pub(super) async fn answer(
    tls: &Tls,
    RedisStream { listener, tcp: stream }: RedisStream,
    api: Result<&Api, &str>,
) -> io::Result<()> {
    let from = stream.peer_addr().ok();
    let mode = tls.mode(listener);
    // A pool opens plain connections long before it uses them. A TLS client speaks at once.
    let accepted = if mode == TlsMode::Optional
        && ClientTimer::start(HEAD_TIMEOUT).wait(stream.peek(&mut [0])).await.is_none()
    {
        Accepted::Plain(stream)
    } else {
        let mut timer = ClientTimer::start(HEAD_TIMEOUT);
        tls.accept_https(listener, stream, timer.expiry()).await.map_err(io::Error::other)?
    };
    let (mut socket, api) = match accepted {
        Accepted::Tls(stream) => (Socket::Right(stream), api),
        Accepted::Plain(stream) if tls.mode(listener) == TlsMode::Required => {
            tls.record(listener, from, &HandshakeError::PlainText);
            (Socket::Left(stream), Err("ERR This port requires TLS; use rediss:// or --tls"))
        }
        Accepted::Plain(stream) => (Socket::Left(stream), api),
    };
    match api {
        Ok(api) => api.serve_socket(listener, socket, from).await,
        Err(error) => {
            let error = error.replace(['\r', '\n'], " ");
            socket.write_all(format!("-{error}\r\n").as_bytes()).await?;
            socket.shutdown().await?;
            timeout(LINGER, copy(&mut socket, &mut sink())).await??;
        }
    }
    Ok(())
}

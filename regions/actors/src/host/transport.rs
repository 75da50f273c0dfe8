//! The transport turns sockets into connections between regions, with TLS where the settings ask for it.
//!
//! A simulated host supplies whole connections instead, and names their peers itself.

use core::pin::Pin;
use core::task::{Context, Poll};
use core::time::Duration;
use std::io;
use std::net::SocketAddr;

use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, BufReader, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::Instant;
use tombolo_settings::Settings;
use tombolo_tls::{Accepted, HandshakeError, HandshakeSide, PeerStream, PlainConnection, Tls};

use super::port::{Arrival, Arrivals, PendingHandshake, ReplicationPort, Taker};
use super::{Accept, Connection, Task, with_simulated};
use crate::error::StartError;

/// The idle time after which TCP probes a connection, so that firewalls on the way do not forget it.
const KEEPALIVE: Duration = Duration::from_secs(30);

/// One read of this size takes in small frames whole. Larger reads bypass the buffer.
const READ_BUFFER_BYTES: usize = 4 << 10;

/// The socket on which other regions connect.
pub(crate) enum Socket {
    Real(Arrivals),
    Simulated(Accept),
}

/// An accepted connection before its TLS handshake.
pub(crate) enum AcceptedConnection {
    Real(TcpStream),
    Simulated(Connection),
}

impl Socket {
    /// Takes the connections of the space of `settings`. Also returns the port's address.
    pub(crate) fn listen(
        port: &ReplicationPort,
        settings: &Settings,
    ) -> Result<(SocketAddr, Self), StartError> {
        let address = settings.listen.replication;
        if let Some(accept) = with_simulated(|host| host.listen(address)) {
            let accept = accept.map_err(|source| StartError::Listen { address, source })?;
            return Ok((address, Self::Simulated(accept)));
        }
        let arrivals = port.listen(settings, Taker::Listener)?;
        Ok((arrivals.address(), Self::Real(arrivals)))
    }

    pub(crate) async fn accept(
        &mut self,
    ) -> io::Result<(AcceptedConnection, SocketAddr, Option<PendingHandshake>)> {
        match self {
            Self::Real(arrivals) => {
                let Arrival { stream, from, pending, .. } = arrivals.next().await;
                Ok((AcceptedConnection::Real(TcpStream::from_std(stream)?), from, Some(pending)))
            }
            Self::Simulated(accepted) => match accepted.recv().await {
                Some((connection, from)) => {
                    Ok((AcceptedConnection::Simulated(connection), from, None))
                }
                None => core::future::pending().await,
            },
        }
    }
}

impl AcceptedConnection {
    /// Completes the TLS handshake by `deadline`, if the dialler begins one.
    pub(crate) async fn open(
        self,
        tls: &Tls,
        deadline: Instant,
    ) -> Result<Connection, HandshakeError> {
        let (stream, reloads) = match self {
            Self::Real(stream) => (stream, tls.reloads()),
            Self::Simulated(connection) => return Ok(connection),
        };
        Ok(match tls.accept_peer(stream, deadline).await? {
            Accepted::Plain(stream) => plain(stream, tls, reloads),
            Accepted::Tls(peer) => encrypted(peer, HandshakeSide::Dialler, tls, reloads),
        })
    }
}

/// Connects to another region from a real machine.
pub(crate) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    configure(TcpStream::connect(address).await?)
}

pub(crate) fn configure(stream: TcpStream) -> io::Result<TcpStream> {
    stream.set_nodelay(true)?;
    SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
    Ok(stream)
}

/// Makes a connection without TLS. `reloads` must be older than the choice of that.
pub(crate) fn plain(stream: TcpStream, tls: &Tls, reloads: watch::Receiver<()>) -> Connection {
    let (reader, writer) = stream.into_split();
    let distrusted = Some(Box::pin(tls.distrusted(None, reloads)) as Task<_>);
    let reader = TrustedReader { reader, distrusted, _plain: Some(tls.count_plain()) };
    let reader = BufReader::with_capacity(READ_BUFFER_BYTES, reader);
    Connection { reader: Box::new(reader), writer: Box::new(writer), peer: None }
}

/// Makes a connection with the region on the other `side`. `reloads` must be older than the handshake.
pub(crate) fn encrypted(
    PeerStream { stream, region }: PeerStream,
    side: HandshakeSide,
    tls: &Tls,
    reloads: watch::Receiver<()>,
) -> Connection {
    let distrusted = Some(Box::pin(tls.distrusted(Some((side, &stream)), reloads)) as Task<_>);
    let (reader, writer) = tokio::io::split(stream);
    let reader = TrustedReader { reader, distrusted, _plain: None };
    Connection { reader: Box::new(reader), writer: Box::new(writer), peer: Some(region) }
}

/// A reader that fails once reloaded settings no longer allow its connection.
struct TrustedReader<R> {
    reader: R,
    /// `None` after it has failed.
    distrusted: Option<Task<HandshakeError>>,
    _plain: Option<PlainConnection>,
}

impl<R: AsyncRead + Unpin> AsyncRead for TrustedReader<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Some(distrusted) = &mut self.distrusted else { return Poll::Ready(Ok(())) };
        if let Poll::Ready(reason) = distrusted.as_mut().poll(task) {
            self.distrusted = None;
            return Poll::Ready(Err(io::Error::other(reason)));
        }
        Pin::new(&mut self.reader).poll_read(task, buffer).map_err(|error| match error.kind() {
            // This explains a peer's refusal of the certificate, which arrives in the first read.
            io::ErrorKind::InvalidData => io::Error::other(HandshakeError::from(error)),
            _ => error,
        })
    }
}

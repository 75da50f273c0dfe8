//! These methods perform handshakes, and tell when a connection between regions must be replaced or ended.
//!
//! One port takes both TLS and plain text, and the first three bytes tell them apart. So a running cluster can go from
//! `off` through `optional` to `required` without new addresses.
//!
//! After a reload, the dialler replaces each connection as soon as a trial handshake succeeds. A peer that does not
//! trust the new certificate yet thus keeps its link. A connection that the new credentials would refuse ends a little
//! later, so a removed authority loses its connections too.

use core::pin::pin;
use core::sync::atomic::Ordering;
use core::time::Duration;
use std::net::SocketAddr;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tombolo_causality::RegionId;
use tombolo_settings::{Listener, TlsMode};

use crate::certificate::{self, Certificate};
use crate::credentials::Credentials;
use crate::{HandshakeError, Tls};

/// The starts of a TLS handshake, whose record has the minor version 1 or 3. No request begins with these bytes, and
/// no hello of a region has the length that they would spell.
const HANDSHAKE_STARTS: [[u8; 3]; 2] = [[0x16, 0x03, 0x01], [0x16, 0x03, 0x03]];

/// The pause between two looks at a connection's first bytes. Peeking does not wait for further ones.
const PEEK_INTERVAL: Duration = Duration::from_millis(10);

/// The pause between two trial handshakes with a peer.
const TRIAL_INTERVAL: Duration = Duration::from_secs(1);

/// The time in which a refused connection can still be replaced, and can finish its requests.
const GRACE: Duration = Duration::from_secs(10);

/// A connection with TLS.
pub type TlsStream = tokio_rustls::TlsStream<TcpStream>;

/// A connection that a listener has accepted.
#[derive(Debug)]
pub enum Accepted<T> {
    /// The client speaks plain text. The caller must refuse it if the listener requires TLS.
    Plain(TcpStream),
    /// The handshake is complete.
    Tls(T),
}

/// An end of a connection between regions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandshakeSide {
    /// The region that opened the connection.
    Dialler,
    /// The region that accepted the connection.
    Listener,
}

/// A connection to an authenticated region.
#[derive(Debug)]
pub struct PeerStream {
    /// The connection.
    pub stream: Box<TlsStream>,
    /// The region that the other side's certificate names.
    pub region: RegionId,
}

/// A guard that counts one plain connection between regions until it is dropped.
#[derive(Debug)]
pub struct PlainConnection(Tls);

impl Drop for PlainConnection {
    fn drop(&mut self) {
        let Self(Tls(state)) = self;
        state.plain_peers.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Tls {
    /// Accepts a client of the API, admin or Redis listener, unless `expiry` ends first.
    pub async fn accept_https(
        &self,
        listener: Listener,
        stream: TcpStream,
        expiry: impl Future<Output = ()>,
    ) -> Result<Accepted<Box<TlsStream>>, HandshakeError> {
        let credentials = self.0.credentials.load_full();
        let address = stream.peer_addr().ok();
        let is_on = credentials.settings.tls.mode(listener) != TlsMode::Off;
        let config = if is_on { credentials.https.clone() } else { None };
        let accepted = tokio::select! {
            biased;
            accepted = accept(config.map(TlsAcceptor::from), stream) => accepted,
            () = expiry => Err(HandshakeError::Timeout),
        };
        accepted.inspect_err(|error| self.record(listener, address, error))
    }

    /// Accepts another region until `deadline`.
    pub async fn accept_peer(
        &self,
        stream: TcpStream,
        deadline: Instant,
    ) -> Result<Accepted<PeerStream>, HandshakeError> {
        let credentials = self.0.credentials.load_full();
        let address = stream.peer_addr().ok();
        let acceptor = credentials.peers.as_ref().map(|peers| Arc::clone(&peers.listener).into());
        let accepted = timeout_at(deadline, async {
            Ok(match accept(acceptor, stream).await? {
                Accepted::Plain(stream) => Accepted::Plain(stream),
                Accepted::Tls(stream) => Accepted::Tls(identify(&credentials, stream, None)?),
            })
        });
        let accepted = accepted.await.unwrap_or(Err(HandshakeError::Timeout));
        accepted.inspect_err(|error| self.record(Listener::Replication, address, error))
    }

    /// Proves this region to `peer` on `stream`, and checks the peer's certificate.
    ///
    /// The peer checks this region's certificate afterwards, so its refusal shows only in the first read.
    pub async fn connect(
        &self,
        stream: TcpStream,
        peer: RegionId,
    ) -> Result<PeerStream, HandshakeError> {
        let credentials = self.0.credentials.load_full();
        let address = stream.peer_addr()?;
        let peers = credentials.peers.as_ref().ok_or(HandshakeError::Closed)?;
        let connector = TlsConnector::from(Arc::clone(&peers.dialler));
        let identified = match connector.connect(ServerName::from(address.ip()), stream).await {
            Ok(stream) => identify(&credentials, Box::new(stream.into()), Some(peer)),
            Err(error) => Err(error.into()),
        };
        identified.inspect_err(|error| self.record(Listener::Replication, Some(address), error))
    }

    /// Counts a plain connection with another region.
    pub fn count_plain(&self) -> PlainConnection {
        self.0.plain_peers.fetch_add(1, Ordering::Relaxed);
        PlainConnection(self.clone())
    }

    /// Returns a signal of the reloads from now on. Take it before a handshake, so that none is missed.
    pub fn reloads(&self) -> watch::Receiver<()> {
        self.0.reloaded.subscribe()
    }

    /// Waits until a connection that this region dialled should be replaced: a new one would use TLS, or newer
    /// credentials, and `peer` would accept it. `reloads` is `None` for a plain connection.
    pub async fn outdated(
        self,
        (peer, address): (RegionId, SocketAddr),
        reloads: Option<watch::Receiver<()>>,
    ) {
        // This state holds the sender, so the signal never closes.
        match reloads {
            Some(mut reloads) => {
                reloads.changed().await.ok();
            }
            // A plain connection that follows a failed handshake must not be replaced at once.
            None if self.mode(Listener::Replication) != TlsMode::Off => sleep(TRIAL_INTERVAL).await,
            None => {}
        }
        let mut reloads = self.reloads();
        loop {
            if self.mode(Listener::Replication) == TlsMode::Off {
                reloads.changed().await.ok();
                continue;
            }
            let pause = pin!(sleep(TRIAL_INTERVAL));
            if let Ok(Ok(())) = timeout(GRACE, self.try_handshake(peer, address)).await {
                return;
            }
            pause.await;
        }
    }

    async fn try_handshake(
        &self,
        peer: RegionId,
        address: SocketAddr,
    ) -> Result<(), HandshakeError> {
        let mut stream = self.connect(TcpStream::connect(address).await?, peer).await?.stream;
        stream.shutdown().await.ok();
        // A peer that refuses this region's certificate sends an alert. Otherwise it just closes.
        match stream.read(&mut [0]).await.map_err(HandshakeError::from) {
            Ok(_) | Err(HandshakeError::Closed) => Ok(()),
            Err(error) => {
                self.record(Listener::Replication, Some(address), &error);
                Err(error)
            }
        }
    }

    /// Returns a future that ends with the reason why a connection must end after a reload. `peer` is the other
    /// side of a connection with TLS.
    pub fn distrusted(
        &self,
        peer: Option<(HandshakeSide, &TlsStream)>,
        mut reloads: watch::Receiver<()>,
    ) -> impl Future<Output = HandshakeError> + use<> {
        let tls = self.clone();
        let peer = peer.map(|(side, stream)| (side, chain(stream).to_vec()));
        let check = move |credentials: &Credentials| match (&credentials.peers, &peer) {
            (Some(peers), Some((side, chain))) => peers.verify(*side, chain),
            _ if credentials.settings.tls.replication == TlsMode::Required => {
                Err(HandshakeError::PlainText)
            }
            _ => Ok(()),
        };
        async move {
            loop {
                reloads.changed().await.ok();
                if check(&tls.0.credentials.load_full()).is_err() {
                    sleep(GRACE).await;
                    if let Err(error) = check(&tls.0.credentials.load_full()) {
                        return error;
                    }
                }
            }
        }
    }
}

/// Performs the handshake if there is an `acceptor` and the client begins one.
async fn accept(
    acceptor: Option<TlsAcceptor>,
    stream: TcpStream,
) -> Result<Accepted<Box<TlsStream>>, HandshakeError> {
    let Some(acceptor) = acceptor else { return Ok(Accepted::Plain(stream)) };
    if !begins_handshake(&stream).await? {
        return Ok(Accepted::Plain(stream));
    }
    let stream = acceptor.accept(stream).await?;
    Ok(Accepted::Tls(Box::new(stream.into())))
}

/// Waits until the first bytes tell TLS from plain text. It consumes none of them.
async fn begins_handshake(stream: &TcpStream) -> Result<bool, HandshakeError> {
    let mut first = [0; 3];
    loop {
        let length = stream.peek(&mut first).await?;
        if length == 0 {
            return Err(HandshakeError::Closed);
        }
        if HANDSHAKE_STARTS.contains(&first) {
            return Ok(true);
        }
        if !HANDSHAKE_STARTS.iter().any(|start| start.starts_with(&first[..length])) {
            return Ok(false);
        }
        sleep(PEEK_INTERVAL).await;
    }
}

/// Returns the certificates that the other side has shown, its own first.
fn chain(stream: &TlsStream) -> &[Certificate] {
    let (_socket, session) = stream.get_ref();
    session.peer_certificates().unwrap_or_default()
}

fn identify(
    credentials: &Credentials,
    stream: Box<TlsStream>,
    expected: Option<RegionId>,
) -> Result<PeerStream, HandshakeError> {
    let shown = chain(&stream).first().ok_or(rustls::Error::NoCertificatesPresented)?;
    let region = certificate::region(shown, credentials.settings.cluster.id.plain(), expected)?;
    Ok(PeerStream { stream, region })
}

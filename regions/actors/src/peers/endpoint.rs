//! An endpoint is a peer's host and port, with the addresses that its name last resolved to.
//!
//! A name is resolved on a thread of its own, so a slow or failing name server delays only the first dial.
//! Every dial starts a new look-up and uses the last good addresses meanwhile. The address at which the peer
//! last answered comes first, and one that accepted a connection without answering comes last.

mod race;

use core::time::Duration;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::rc::Rc;
use std::sync::Arc;
use std::thread;

use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tombolo_causality::RegionId;
use tombolo_protocol::Preamble;
use tombolo_settings::{Listener, SpaceIdentity, TlsMode};
use tombolo_storage::Lease;
use tombolo_tls::{HandshakeError, HandshakeSide, Tls};

use self::race::race;
use crate::host::watch;
use crate::host::{self, Connection, Task, transport};

/// The most addresses that are kept of one name.
const ADDRESSES_MAX: usize = 32;

/// The shortest time between the starts of two look-ups of one name.
const LOOKUP_INTERVAL_MIN: Duration = Duration::from_millis(250);

/// Resolves a host and a port. It may block.
type HostResolver = dyn Fn(&str, u16) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// The place where a peer listens. Cloning shares its addresses.
#[derive(Clone)]
pub(crate) struct PeerEndpoint {
    host: Arc<str>,
    port: u16,
    /// `None` if the host is an address.
    resolver: Option<Arc<HostResolver>>,
    state: watch::Sender<EndpointState>,
    pub(super) tls: Tls,
    preamble: Option<Preamble>,
    pub(super) lease: Option<Arc<Lease>>,
}

/// The protection of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encryption {
    None,
    Tls,
}

#[derive(Debug, Default)]
struct EndpointState {
    /// The last good addresses, in the order in which they are dialled.
    addresses: Vec<SocketAddr>,
    /// The reason why the last look-up failed.
    failure: Option<String>,
    is_resolving: bool,
    looked_up_at: Option<Instant>,
}

/// The step that kept a connection from opening.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DialError {
    #[error("cannot resolve the name {host}: {reason}")]
    Resolve { host: Arc<str>, reason: String, is_timeout: bool },
    #[error("cannot connect to {attempts}")]
    Connect { attempts: String, is_timeout: bool },
    #[error("TLS failed: {0}")]
    Tls(#[from] HandshakeError),
}

/// The use of one address. Unless it is confirmed, the next dial tries the other addresses first.
pub(crate) struct DialAttempt<'a> {
    /// The end of the time for this dial.
    pub(crate) deadline: Instant,
    /// Ends when a reload has made a better connection possible. A simulated one has none.
    pub(crate) outdated: Option<Task>,
    address: Option<SocketAddr>,
    endpoint: &'a PeerEndpoint,
    is_confirmed: bool,
}

impl PeerEndpoint {
    pub(crate) fn new(host: &str, port: u16, tls: Tls) -> Self {
        let Ok(address) = host.parse::<IpAddr>() else {
            let resolver = |host: &str, port| Ok((host, port).to_socket_addrs()?.collect());
            return Self::with_resolver(host, port, tls, Arc::new(resolver));
        };
        let state =
            EndpointState { addresses: vec![(address, port).into()], ..EndpointState::default() };
        Self {
            host: host.into(),
            port,
            resolver: None,
            state: watch::Sender::new(state),
            preamble: None,
            tls,
            lease: None,
        }
    }

    fn with_resolver(host: &str, port: u16, tls: Tls, resolver: Arc<HostResolver>) -> Self {
        Self {
            host: host.into(),
            port,
            resolver: Some(resolver),
            state: watch::Sender::default(),
            preamble: None,
            tls,
            lease: None,
        }
    }

    /// Makes it lead to `space` instead of `default`.
    pub(crate) fn in_space(self, space: Option<SpaceIdentity>) -> Self {
        let preamble =
            space.map(|space| Preamble { space: space.id, tunnel: None, is_relayed: false });
        Self { preamble, ..self }
    }

    /// Returns true if it was made from this host and port.
    pub(crate) fn is_at(&self, (host, port): &(String, u16)) -> bool {
        *self.host == **host && self.port == *port
    }

    /// Opens a connection to `peer`. The first look-up may take `wait`, and the connection as long again.
    pub(crate) async fn connect(
        &self,
        peer: RegionId,
        encryption: Encryption,
        wait: Duration,
    ) -> Result<(Connection, DialAttempt<'_>), DialError> {
        let mut attempt = self.attempt(wait).await?;
        let deadline = attempt.deadline;
        if let Some(host) = host::with_simulated(Rc::clone) {
            let connected =
                race(&[&*self.host], deadline, |name| host.connect(name, self.port)).await;
            return Ok((connected?.1, attempt));
        }
        let tls = &self.tls;
        let reloads = tls.reloads();
        let (address, stream) = attempt.open(self.preamble).await?;
        let since = (encryption == Encryption::Tls).then(|| reloads.clone());
        attempt.outdated = Some(Box::pin(tls.clone().outdated((peer, address), since)));
        if encryption == Encryption::None {
            return Ok((transport::plain(stream, tls, reloads), attempt));
        }
        let secured = timeout_at(deadline, tls.connect(stream, peer)).await;
        let secured = secured.unwrap_or(Err(HandshakeError::Timeout))?;
        Ok((transport::encrypted(secured, HandshakeSide::Listener, tls, reloads), attempt))
    }

    /// Opens a TCP connection within `wait`, and closes it. That shows whether packets reach the peer's machine.
    pub(crate) async fn reach(&self, wait: Duration) -> Result<(), DialError> {
        let deadline = Instant::now() + wait;
        if let Some(host) = host::with_simulated(Rc::clone) {
            let connect = |name| host.connect(name, self.port);
            return race(&[&*self.host], deadline, connect).await.map(drop);
        }
        let addresses = self.state.borrow().addresses.clone();
        race(&addresses, deadline, TcpStream::connect).await.map(drop)
    }

    /// Begins a dial that may take `wait`, after any first look-up.
    pub(super) async fn attempt(&self, wait: Duration) -> Result<DialAttempt<'_>, DialError> {
        self.resolve(wait).await?;
        let deadline = Instant::now() + wait;
        Ok(DialAttempt {
            deadline,
            address: None,
            endpoint: self,
            is_confirmed: false,
            outdated: None,
        })
    }

    /// Returns this region's use of TLS with other regions.
    pub(crate) fn tls_mode(&self) -> TlsMode {
        self.tls.mode(Listener::Replication)
    }

    /// Starts a look-up. Waits for it only if no address is known, and for `wait` at most.
    pub(crate) async fn resolve(&self, wait: Duration) -> Result<(), DialError> {
        let Some(resolver) = self.resolver.as_ref().filter(|_| !host::is_simulated()) else {
            return Ok(());
        };
        self.start_lookup(resolver);
        let mut changes = self.state.subscribe();
        let is_over = |state: &EndpointState| !state.addresses.is_empty() || !state.is_resolving;
        let is_timeout = timeout(wait, changes.wait_for(is_over)).await.is_err();
        let state = self.state.borrow();
        if !state.addresses.is_empty() {
            return Ok(());
        }
        let pending = || "the DNS lookup has not finished".to_owned();
        let reason = state.failure.clone().unwrap_or_else(pending);
        Err(DialError::Resolve { host: Arc::clone(&self.host), reason, is_timeout })
    }

    fn start_lookup(&self, resolver: &Arc<HostResolver>) {
        let mut is_due = false;
        self.state.send_if_modified(|state| {
            let is_recent = state.looked_up_at.is_some_and(|at| at.elapsed() < LOOKUP_INTERVAL_MIN);
            is_due = !state.is_resolving && !is_recent;
            if is_due {
                (state.is_resolving, state.looked_up_at) = (true, Some(Instant::now()));
            }
            false
        });
        if !is_due {
            return;
        }
        let endpoint = self.clone();
        let resolver = Arc::clone(resolver);
        // A runtime that stops waits for its blocking pool, but not for this thread.
        let lookup = move || endpoint.record(resolver(&endpoint.host, endpoint.port));
        let lookup = tombolo_storage::in_current_space(lookup);
        if let Err(error) = thread::Builder::new().name("dns".to_owned()).spawn(lookup) {
            self.record(Err(error));
        }
    }

    fn record(&self, found: io::Result<Vec<SocketAddr>>) {
        self.state.send_modify(|state| {
            state.is_resolving = false;
            let reason = match found {
                Ok(found) if !found.is_empty() => return state.update(&found),
                Ok(_) => "no address found".to_owned(),
                Err(error) => error.to_string(),
            };
            if state.failure.is_none() {
                let host = &*self.host;
                let kept = &state.addresses;
                tracing::warn!(host, reason, ?kept, "cannot resolve a peer's host name");
            }
            state.failure = Some(reason);
        });
    }

    /// Adds the name to a failure, and says so if its addresses may be outdated.
    fn explain(&self, mut error: DialError) -> DialError {
        if let (DialError::Connect { attempts, .. }, Some(_)) = (&mut error, &self.resolver) {
            let host = &self.host;
            *attempts = match &self.state.borrow().failure {
                Some(_) => format!("{host}, which no longer resolves, at {attempts}"),
                None => format!("{host} at {attempts}"),
            };
        }
        error
    }
}

impl EndpointState {
    /// Replaces the addresses. Those that remain keep their order.
    fn update(&mut self, found: &[SocketAddr]) {
        self.failure = None;
        self.addresses.retain(|address| found.contains(address));
        for address in found {
            if self.addresses.len() < ADDRESSES_MAX && !self.addresses.contains(address) {
                self.addresses.push(*address);
            }
        }
    }
}

impl DialAttempt<'_> {
    /// Connects to the first address that accepts, and sends `preamble`.
    pub(super) async fn open(
        &mut self,
        preamble: Option<Preamble>,
    ) -> Result<(SocketAddr, TcpStream), DialError> {
        let addresses = self.endpoint.state.borrow().addresses.clone();
        let connect = |address| async move {
            let mut stream = transport::connect(address).await?;
            if let Some(preamble) = preamble {
                stream.write_all(&preamble.encode()).await?;
            }
            Ok(stream)
        };
        let connected = race(&addresses, self.deadline, connect).await;
        let (address, stream) = connected.map_err(|error| self.endpoint.explain(error))?;
        self.address = Some(address);
        Ok((address, stream))
    }

    /// Records that the peer has answered at this address, so that the next dial begins with it.
    pub(crate) fn confirm(mut self) {
        self.is_confirmed = true;
    }
}

impl Drop for DialAttempt<'_> {
    fn drop(&mut self) {
        self.endpoint.state.send_if_modified(|state| {
            // The sort is stable, so it moves only this address.
            state.addresses.sort_by_key(|it| (Some(*it) == self.address) != self.is_confirmed);
            false
        });
    }
}

impl DialError {
    pub(crate) fn is_timeout(&self) -> bool {
        matches!(
            self,
            Self::Resolve { is_timeout: true, .. }
                | Self::Connect { is_timeout: true, .. }
                | Self::Tls(HandshakeError::Timeout)
        )
    }
}

impl core::fmt::Debug for PeerEndpoint {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

#[cfg(test)]
mod tests;

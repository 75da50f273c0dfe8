//! A process has one replication port for all its spaces.
//!
//! ```text
//!  accept ─▶ preamble? ─┬─ this node relays the space ─▶ its relay to the holder
//!                       ├─ a tunnel ───────────────────▶ an HTTP worker
//!                       └─ a peer ─────────────────────▶ the space's region or witness
//! ```
//!
//! A connection that nothing takes is closed without a word, so its dialler tries again.

mod acceptor;

use core::future::pending;
use core::time::Duration;
use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::Instant;
use tombolo_protocol::{Preamble, TunnelKind};
use tombolo_replication::space::SpaceId;
use tombolo_settings::Settings;
use tombolo_tls::Tls;

use self::acceptor::Acceptor;
use crate::error::StartError;

/// The replication port. It is bound while a space listens, or from [`Self::bind`] on. Cloning shares it.
#[derive(Clone, Debug)]
pub struct ReplicationPort(Arc<PortState>);

#[derive(Debug)]
struct PortState {
    address: SocketAddr,
    router: Arc<Router>,
    acceptor: Mutex<Weak<Acceptor>>,
    kept: OnceLock<Arc<Acceptor>>,
    /// The workers of a listener take its tunnels in turn.
    tunnels: [tokio::sync::Mutex<mpsc::Receiver<Arrival>>; 2],
    relayed_tunnels: Semaphore,
}

#[derive(Debug)]
struct Router {
    takers: Mutex<Takers>,
    tunnels: [mpsc::Sender<Arrival>; 2],
    pending_max: usize,
    hello_timeout: Duration,
    tls: Tls,
}

/// `None` stands for `default`.
type Takers = BTreeMap<Option<SpaceId>, (Taker, mpsc::Sender<Arrival>)>;

/// The part that takes a space's connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Taker {
    /// A region or a witness.
    Listener,
    /// A node without the lease.
    Relay,
}

/// A connection of which only the preamble has been read.
#[derive(Debug)]
pub(crate) struct Arrival {
    pub(crate) stream: TcpStream,
    pub(crate) from: SocketAddr,
    pub(crate) preamble: Option<Preamble>,
    pub(crate) pending: PendingHandshake,
}

/// The place of a connection among those that have not identified themselves.
#[derive(Debug)]
pub(crate) struct PendingHandshake {
    pub(crate) deadline: Instant,
    /// The permit for a pending handshake. Only connections to `default` keep it, because a space counts its own.
    permit: Option<OwnedSemaphorePermit>,
}

/// The connections of one space, until this is dropped.
#[derive(Debug)]
pub(crate) struct Arrivals {
    queue: mpsc::Receiver<Arrival>,
    acceptor: Arc<Acceptor>,
}

impl ReplicationPort {
    pub(crate) fn new(settings: &Settings, tls: Tls) -> Self {
        let (to_api, api) = mpsc::channel(1);
        let (to_admin, admin) = mpsc::channel(1);
        Self(Arc::new(PortState {
            address: settings.listen.replication,
            router: Arc::new(Router {
                takers: Mutex::default(),
                tunnels: [to_api, to_admin],
                pending_max: settings.replication.unauthenticated_connections_max,
                hello_timeout: settings.replication.hello_timeout,
                tls,
            }),
            acceptor: Mutex::default(),
            kept: OnceLock::new(),
            tunnels: [api.into(), admin.into()],
            relayed_tunnels: Semaphore::new(0),
        }))
    }

    /// Binds the port for as long as it lives. Returns its address, since the system may choose that.
    pub fn bind(&self) -> Result<SocketAddr, StartError> {
        let acceptor = self.acceptor()?;
        Ok(self.0.kept.get_or_init(|| acceptor).address)
    }

    /// Waits for a tunnel, before its TLS handshake. The stream does not block. Cancel safe.
    pub async fn next_tunnel(&self, kind: TunnelKind) -> (SpaceId, TcpStream) {
        let mut queue = self.0.tunnels[kind as usize].lock().await;
        match queue.recv().await {
            Some(Arrival { stream, preamble: Some(preamble), .. }) => (preamble.space, stream),
            // The port holds the sender, and each tunnel has a preamble.
            _ => pending().await,
        }
    }

    /// Returns the permits for tunnels that this node passes to holders. The HTTP servers add them, from their
    /// budget of files.
    pub fn relayed_tunnels(&self) -> &Semaphore {
        &self.0.relayed_tunnels
    }

    /// Takes the connections of the space of `settings`, in place of any earlier taker.
    pub(crate) fn listen(&self, settings: &Settings, taker: Taker) -> Result<Arrivals, StartError> {
        let (sender, queue) = mpsc::channel(1);
        self.0.router.takers().insert(settings.space.map(|space| space.id), (taker, sender));
        Ok(Arrivals { queue, acceptor: self.acceptor()? })
    }

    fn acceptor(&self) -> Result<Arc<Acceptor>, StartError> {
        let mut current = self.0.acceptor.lock();
        if let Some(acceptor) = current.upgrade() {
            return Ok(acceptor);
        }
        let address = self.0.address;
        let started = Acceptor::start(address, Arc::clone(&self.0.router));
        let acceptor = Arc::new(started.map_err(|source| StartError::Listen { address, source })?);
        *current = Arc::downgrade(&acceptor);
        Ok(acceptor)
    }
}

impl Router {
    fn takers(&self) -> MutexGuard<'_, Takers> {
        let mut takers = self.takers.lock();
        takers.retain(|_, (_, queue)| !queue.is_closed());
        takers
    }

    fn has_spaces(&self) -> bool {
        self.takers().keys().any(Option::is_some)
    }

    fn queue(&self, preamble: Option<Preamble>) -> Option<mpsc::Sender<Arrival>> {
        let taker = self.takers().get(&preamble.map(|preamble| preamble.space)).cloned();
        match (taker, preamble) {
            // Two nodes may each take the other for the holder.
            (Some((Taker::Relay, _)), Some(Preamble { is_relayed: true, .. })) => None,
            (Some((Taker::Relay, queue)), _) => Some(queue),
            (_, Some(Preamble { tunnel: Some(kind), .. })) => {
                Some(self.tunnels[kind as usize].clone())
            }
            (taker, _) => taker.map(|(_, queue)| queue),
        }
    }
}

impl Arrivals {
    pub(crate) fn address(&self) -> SocketAddr {
        self.acceptor.address
    }

    /// Waits for a connection. None comes once another taker has replaced this one. Cancel safe.
    pub(crate) async fn next(&mut self) -> Arrival {
        match self.queue.recv().await {
            Some(arrival) => arrival,
            None => pending().await,
        }
    }
}

#[cfg(test)]
mod tests;

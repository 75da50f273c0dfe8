//! Each listener counts its open connections, and each request knows the one on which it came.

use core::cell::{OnceCell, RefCell};
use core::net::{IpAddr, SocketAddr};
use core::sync::atomic::{AtomicUsize, Ordering};
use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::watch;
use tombolo_causality::RegionId;
use tombolo_region::memory::UserId;
use tombolo_replication::space::SpaceId;
use tombolo_settings::HostName;

use super::route::ListenerKind;
use super::upstream::Upstreams;
use super::verified::VerifiedCredential;

#[derive(Debug)]
pub(crate) struct Connections {
    /// The most concurrent connections. At a listener, further ones wait to be accepted.
    limit: AtomicUsize,
    open: AtomicUsize,
}

/// A guard that counts one connection until it is dropped.
#[derive(Debug)]
pub(crate) struct OpenConnection(Arc<Connections>);

/// A client's connection.
#[derive(Debug)]
pub(crate) struct ClientConnection {
    pub(crate) listener: ListenerKind,
    /// The address to which the listener is bound.
    pub(crate) bound: IpAddr,
    /// The address of the other end, unless the connection broke at once.
    pub(crate) remote: Option<SocketAddr>,
    pub(crate) is_tls: bool,
    /// Counts the connection for the last principal that used it, if that has a limit.
    pub(crate) counted: RefCell<Option<OpenConnection>>,
    /// The last credential that was valid.
    pub(crate) verified: RefCell<Option<Rc<VerifiedCredential>>>,
    /// The last principal, if it is a user.
    pub(crate) user: RefCell<Option<UserId>>,
    /// Set if another node of this region has opened the connection for a client.
    pub(crate) relayed: OnceCell<Relayed>,
    /// The connections on which this node relays the client's requests.
    pub(crate) upstreams: OnceCell<Rc<Upstreams>>,
    pub(crate) via: Via,
    _open: OpenConnection,
}

/// The way by which a connection has come.
#[derive(Debug)]
pub(crate) enum Via {
    Listener,
    /// The connection stands for the console while it reads another space. The viewer's limits do not count it.
    Console,
    /// It is an outsider's tunnel to the replication port.
    Port(Tunnel),
    /// The connection stands for an outsider's client during one request. `hosts` are the names of the admin listener
    /// that the client has called.
    Outsider {
        hosts: Vec<HostName>,
    },
}

#[derive(Debug)]
pub(crate) struct Tunnel {
    pub(crate) space: SpaceId,
    /// The region that the certificate names.
    pub(crate) peer: Option<RegionId>,
    pub(crate) used: watch::Sender<TunnelUse>,
}

/// The most that a tunnel has been admitted for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub(crate) enum TunnelUse {
    None,
    Probes,
    Requests { from: RegionId },
}

impl Tunnel {
    pub(crate) fn record(&self, used: TunnelUse) {
        if used > *self.used.borrow() {
            self.used.send_replace(used);
        }
    }
}

/// The node that a client has called, and its facts about that connection.
#[derive(Debug)]
pub(crate) struct Relayed {
    pub(crate) node: String,
    pub(crate) pid: u32,
    pub(crate) own_host: IpAddr,
    pub(crate) from: Option<SocketAddr>,
}

impl ClientConnection {
    pub(crate) fn new(
        via: Via,
        listener: ListenerKind,
        bound: IpAddr,
        remote: Option<SocketAddr>,
        is_tls: bool,
        open: OpenConnection,
    ) -> Self {
        Self {
            listener,
            bound,
            remote,
            is_tls,
            counted: RefCell::default(),
            verified: RefCell::default(),
            user: RefCell::default(),
            relayed: OnceCell::new(),
            upstreams: OnceCell::new(),
            via,
            _open: open,
        }
    }

    /// Returns the client's address.
    pub(crate) fn from(&self) -> Option<SocketAddr> {
        self.relayed.get().map_or(self.remote, |it| it.from)
    }

    /// Returns the address of the listener that the client has called.
    pub(crate) fn own_host(&self) -> IpAddr {
        self.relayed.get().map_or(self.bound, |it| it.own_host)
    }

    pub(crate) fn scheme(&self) -> &'static str {
        if self.is_tls { "https" } else { "http" }
    }
}

impl OpenConnection {
    pub(crate) fn belongs_to(&self, connections: &Arc<Connections>) -> bool {
        Arc::ptr_eq(&self.0, connections)
    }
}

impl Connections {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit: AtomicUsize::new(limit), open: AtomicUsize::new(0) })
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    /// Changes the limit. Open connections stay, also above it.
    pub(crate) fn set_limit(&self, limit: usize) {
        self.limit.store(limit, Ordering::Relaxed);
    }

    pub(crate) fn open(self: &Arc<Self>) -> OpenConnection {
        self.open.fetch_add(1, Ordering::Relaxed);
        OpenConnection(Arc::clone(self))
    }

    /// Counts a connection, unless the limit is reached.
    pub(crate) fn try_open(self: &Arc<Self>) -> Option<OpenConnection> {
        let add = |open| (open < self.limit()).then_some(open + 1);
        let added = self.open.fetch_update(Ordering::Relaxed, Ordering::Relaxed, add);
        added.ok().map(|_| OpenConnection(Arc::clone(self)))
    }

    pub(crate) fn count(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.open.fetch_sub(1, Ordering::Relaxed);
    }
}

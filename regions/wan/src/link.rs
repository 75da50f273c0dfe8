//! A link accepts one place's connections to another on a loopback listener.
//!
//! Beyond [`CONNECTIONS_MAX`] connections, new ones wait in the kernel's backlog.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use crate::connection;
use crate::path::WanPath;
use crate::timer::TimerQueue;

const CONNECTIONS_MAX: usize = 1024;
/// The pause after a failed accept, usually for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The traffic counters of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinkCounters {
    /// Bytes delivered in this direction, whichever side opened the connection.
    pub carried_bytes: u64,
    /// Connections accepted on this link's listener since the start.
    pub connections_accepted: u64,
    /// Accepted connections that are still open.
    pub connections_open: u64,
}

#[derive(Debug)]
pub(crate) struct WanLink {
    pub(crate) address: SocketAddr,
    /// The destination's real address.
    pub(crate) upstream: SocketAddr,
    pub(crate) path: Arc<WanPath>,
    pub(crate) return_path: Arc<WanPath>,
    /// A counter whose every increment resets the open connections.
    severed: watch::Sender<u64>,
    slots: Arc<Semaphore>,
    accepted: AtomicU64,
}

impl WanLink {
    pub(crate) fn new(
        address: SocketAddr,
        upstream: SocketAddr,
        path: Arc<WanPath>,
        return_path: Arc<WanPath>,
    ) -> Self {
        Self {
            address,
            upstream,
            path,
            return_path,
            severed: watch::Sender::new(0),
            slots: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
            accepted: AtomicU64::new(0),
        }
    }

    /// Resets both ends of every connection on this link.
    pub(crate) fn sever(&self) {
        self.severed.send_modify(|times| *times += 1);
    }

    pub(crate) fn counters(&self) -> LinkCounters {
        LinkCounters {
            carried_bytes: self.path.carried_bytes(),
            connections_accepted: self.accepted.load(Ordering::Relaxed),
            connections_open: (CONNECTIONS_MAX - self.slots.available_permits()) as u64,
        }
    }

    /// Accepts connections until the relay stops.
    pub(crate) async fn serve(self: Arc<Self>, listener: TcpListener, timers: Arc<TimerQueue>) {
        loop {
            match listener.accept().await {
                Ok((client, _)) => {
                    // The link owns the semaphore and never closes it.
                    let Ok(slot) = Arc::clone(&self.slots).acquire_owned().await else { return };
                    self.spawn(client, slot, &timers);
                }
                Err(error) => {
                    tracing::warn!(address = %self.address, %error, "the proxy cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn spawn(
        self: &Arc<Self>,
        client: TcpStream,
        slot: OwnedSemaphorePermit,
        timers: &Arc<TimerQueue>,
    ) {
        self.accepted.fetch_add(1, Ordering::Relaxed);
        if let Err(error) = client.set_nodelay(true) {
            tracing::debug!(%error, "the client has already disconnected");
            return;
        }
        let link = Arc::clone(self);
        let timers = Arc::clone(timers);
        let severed = link.severed.subscribe();
        tokio::spawn(async move {
            connection::relay(client, &link, severed, &timers).await;
            drop(slot);
        });
    }
}

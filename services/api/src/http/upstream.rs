//! A node without the lease keeps connections to the holder for each of its clients' connections.
//!
//! No two clients share one, so the holder counts a token's connections as it does for its own clients.
//! An outsider keeps its tunnels in the same way, but for all clients of a worker.

use core::cell::RefCell;
use core::time::Duration;
use std::rc::Rc;

use futures_util::FutureExt as _;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};
use tokio_util::either::Either;
use tombolo_tls::TlsStream;

use super::connections::OpenConnection;

/// A connection, after any TLS handshake.
pub type Socket = Either<TcpStream, Box<TlsStream>>;

/// A connection to a holder, or a tunnel to a member.
#[derive(Debug)]
pub(crate) struct Upstream {
    pub(crate) socket: Socket,
    /// Identifies the other end in a pool.
    pub(crate) key: u64,
    pub(crate) open: OpenConnection,
}

/// The idle connections of one client's connection, or the idle tunnels of one worker.
#[derive(Debug)]
pub(crate) struct Upstreams {
    /// The oldest comes first.
    idle: RefCell<Vec<(Upstream, Instant)>>,
    lifetime: Duration,
}

impl Upstreams {
    /// Closes connections that have been idle for `lifetime`.
    pub(crate) fn new(lifetime: Duration) -> Rc<Self> {
        let upstreams = Rc::new(Self { idle: RefCell::default(), lifetime });
        let weak = Rc::downgrade(&upstreams);
        spawn_local(async move {
            while weak.upgrade().inspect(|it| it.expire()).is_some() {
                sleep(Duration::from_secs(1)).await;
            }
        });
        upstreams
    }

    /// Returns a connection with this `key` that the other end has not closed. Those with other keys stay.
    pub(crate) fn take(&self, key: u64) -> Option<Upstream> {
        self.expire();
        let mut idle = self.idle.borrow_mut();
        loop {
            let newest = idle.iter().rposition(|(upstream, _)| upstream.key == key)?;
            let (mut upstream, _) = idle.remove(newest);
            if upstream.socket.read_u8().now_or_never().is_none() {
                return Some(upstream);
            }
        }
    }

    pub(crate) fn keep(&self, upstream: Upstream) {
        self.idle.borrow_mut().push((upstream, Instant::now()));
    }

    pub(crate) fn close_oldest(&self) {
        let mut idle = self.idle.borrow_mut();
        if !idle.is_empty() {
            idle.remove(0);
        }
    }

    fn expire(&self) {
        let mut idle = self.idle.borrow_mut();
        let expired = idle.iter().take_while(|(_, since)| since.elapsed() >= self.lifetime).count();
        idle.drain(..expired);
    }
}

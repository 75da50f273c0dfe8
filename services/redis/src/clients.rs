//! `CLIENT LIST` and `CLIENT KILL` reach connections that run on other threads.
//!
//! So each connection has an entry in this registry. It copies its facts there before it sends replies, and not for each
//! command. Others leave their orders in the entry, and wake the connection through its outbox.

use core::net::SocketAddr;
use core::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsRawFd as _, RawFd};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tombolo_api::mount::Socket;
use tombolo_replication::access::Principal;
use tombolo_resp::{Bytes, Protocol};
use tombolo_settings::Listener;
use tombolo_tls::TlsStream;

use crate::channels::SubscriberOutbox;

#[derive(Debug, Default)]
pub(crate) struct ClientRegistry {
    entries: Mutex<BTreeMap<usize, Arc<ClientEntry>>>,
    last_id: AtomicUsize,
}

/// Keeps an entry in the registry, until it is dropped.
pub(crate) struct ClientRegistration<'a> {
    registry: &'a ClientRegistry,
    pub(crate) entry: Arc<ClientEntry>,
}

#[derive(Debug)]
pub(crate) struct ClientEntry {
    pub(crate) id: usize,
    pub(crate) socket: ClientSocket,
    pub(crate) opened_at: Instant,
    pub(crate) outbox: Arc<SubscriberOutbox>,
    pub(crate) facts: Mutex<ClientFacts>,
    is_killed: AtomicBool,
}

/// The facts of a connection that never change.
#[derive(Debug)]
pub(crate) struct ClientSocket {
    pub(crate) listener: Listener,
    pub(crate) remote: SocketAddr,
    pub(crate) local: SocketAddr,
    pub(crate) descriptor: RawFd,
    pub(crate) is_tls: bool,
    /// The host that a TLS client has asked for.
    pub(crate) server_name: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ClientFacts {
    pub(crate) name: Option<Bytes>,
    pub(crate) lib_name: Option<Bytes>,
    pub(crate) lib_version: Option<Bytes>,
    pub(crate) principal: Option<Arc<Principal>>,
    pub(crate) protocol: Protocol,
    pub(crate) database: usize,
    pub(crate) channels: usize,
    pub(crate) patterns: usize,
    pub(crate) shard_channels: usize,
    /// The number of commands in the open transaction.
    pub(crate) queued: Option<usize>,
    pub(crate) queued_bytes: usize,
    pub(crate) input_bytes: usize,
    pub(crate) spare_input_bytes: usize,
    pub(crate) request_bytes: usize,
    pub(crate) output_bytes: usize,
    /// The memory of everything but replies.
    pub(crate) held_bytes: usize,
    /// The last command, and its time.
    pub(crate) command: Option<(&'static str, Instant)>,
    pub(crate) blockage: Blockage,
    /// The client that gets its invalidations, or 0 for itself, if it tracks keys.
    pub(crate) redirect: Option<usize>,
}

/// The state of a blocking command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Blockage {
    #[default]
    None,
    Blocked,
    /// `CLIENT UNBLOCK` has ended it as if its time were up.
    TimedOut,
    /// `CLIENT UNBLOCK` has ended it with an error.
    Failed,
}

impl ClientSocket {
    pub(crate) fn of(listener: Listener, socket: &Socket) -> io::Result<Self> {
        let (stream, server_name) = tcp_stream_of(socket);
        // A listener on `[::]` shows the addresses of IPv4 in the form of IPv6.
        let canonical = |address: SocketAddr| (address.ip().to_canonical(), address.port()).into();
        Ok(Self {
            listener,
            remote: canonical(stream.peer_addr()?),
            local: canonical(stream.local_addr()?),
            descriptor: stream.as_raw_fd(),
            is_tls: matches!(socket, Socket::Right(_)),
            server_name: server_name.map(str::to_owned),
        })
    }

    /// True if it has arrived at the Sentinel listener, which serves no data.
    pub(crate) fn is_to_sentinel(&self) -> bool {
        self.listener == Listener::Sentinel
    }
}

/// Returns the stream below any TLS, and the host that a TLS client has asked for.
pub(crate) fn tcp_stream_of(socket: &Socket) -> (&TcpStream, Option<&str>) {
    match socket {
        Socket::Left(stream) => (stream, None),
        Socket::Right(tls) => match &**tls {
            TlsStream::Server(accepted) => {
                (accepted.get_ref().0, accepted.get_ref().1.server_name())
            }
            TlsStream::Client(dialled) => (dialled.get_ref().0, None),
        },
    }
}

impl ClientRegistry {
    pub(crate) fn register(&self, socket: ClientSocket) -> ClientRegistration<'_> {
        let entry = Arc::new(ClientEntry {
            id: self.last_id.fetch_add(1, Ordering::Relaxed) + 1,
            socket,
            opened_at: Instant::now(),
            outbox: Arc::default(),
            facts: Mutex::default(),
            is_killed: AtomicBool::new(false),
        });
        self.entries.lock().insert(entry.id, Arc::clone(&entry));
        ClientRegistration { registry: self, entry }
    }

    pub(crate) fn get(&self, id: usize) -> Option<Arc<ClientEntry>> {
        self.entries.lock().get(&id).cloned()
    }

    pub(crate) fn all(&self) -> Vec<Arc<ClientEntry>> {
        self.entries.lock().values().cloned().collect()
    }

    pub(crate) fn count(&self) -> usize {
        self.entries.lock().len()
    }

    /// Counts all connections since the start.
    pub(crate) fn accepted(&self) -> usize {
        self.last_id.load(Ordering::Relaxed)
    }

    /// Closes a connection. A command that is being executed finishes first.
    pub(crate) fn kill(&self, client: &ClientEntry) {
        self.entries.lock().remove(&client.id);
        client.is_killed.store(true, Ordering::Release);
        client.outbox.wake();
    }
}

impl Drop for ClientRegistration<'_> {
    fn drop(&mut self) {
        self.registry.entries.lock().remove(&self.entry.id);
    }
}

impl ClientEntry {
    pub(crate) fn facts(&self) -> ClientFacts {
        self.facts.lock().clone()
    }

    pub(crate) fn is_killed(&self) -> bool {
        self.is_killed.load(Ordering::Acquire)
    }

    /// Changes the blockage if it is `from`. Returns true if it was.
    pub(crate) fn change_blockage(&self, from: Blockage, to: Blockage) -> bool {
        let mut facts = self.facts.lock();
        let is_expected = facts.blockage == from;
        if is_expected {
            facts.blockage = to;
        }
        is_expected
    }
}

impl ClientFacts {
    pub(crate) fn is_subscriber(&self) -> bool {
        self.channels + self.patterns + self.shard_channels > 0
    }

    /// Returns the name of its token as one word.
    pub(crate) fn user(&self) -> String {
        let name = self.principal.as_ref().map_or("default", |principal| &principal.name);
        name.replace(|letter: char| !letter.is_ascii_graphic(), "_")
    }
}

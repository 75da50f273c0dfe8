//! A node announces itself in its region's database, and learns there which node holds the lease.

mod follower;
mod peer_relay;
mod ranking;
#[cfg(test)]
mod tests;
mod token_copy;

use core::sync::atomic::AtomicUsize;
use core::time::Duration;
use std::net::SocketAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use tombolo_replication::space::placement::Standing;
use tombolo_settings::Settings;
use tombolo_storage::database::{ConnectionCounts, DatabaseError};
use tombolo_storage::{DeciderFile, NodeEntry, Registry};

use crate::boot::process::Process;
use crate::cluster::roster::KnownNodes;
use crate::cluster::roster::candidacy::Candidacy;
use crate::error::{RequestError, StartError};
use crate::host::node::Node;
use crate::host::{self, clock, watch};
use crate::peers::deciders::DeciderNotes;
use crate::status::metrics::{IntCounter, metrics};

/// The longest time between two looks at the registry.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The time between two resizes of a space's pool.
const RESIZE_INTERVAL: Duration = Duration::from_secs(5);
/// A holder gives its lease up after an outage of this many lease durations.
const OUTAGE_DURATIONS: u32 = 3;
/// The time for a former holder's last answers to arrive.
const LAST_ANSWERS_WAIT: Duration = Duration::from_millis(250);

/// This node's knowledge of its region's nodes, in one space.
#[derive(Debug)]
pub struct Nodes {
    /// The counters of this process, over all its roles.
    pub metrics: NodeMetrics,
    node: Node,
    settings: Settings,
    process: Process,
    own: Mutex<NodeEntry>,
    /// The recent reads that a follower could answer.
    reads: AtomicUsize,
    known: watch::Sender<KnownNodes>,
}

metrics! {
    /// The counters of a node.
    pub struct NodeMetrics {}

    section "Nodes" {
        /// Leases that this node has taken.
        IntCounter "tombolo_leases_taken_total" => leases;
        /// Requests that this node got while it did not hold the lease, by result: local, relayed or failed.
        IntCounter "tombolo_node_requests_total" =>
            local_reads { result = "local" },
            relayed { result = "relayed" },
            failed { result = "failed" };
    }
}

impl Nodes {
    /// Describes `node`. The listeners in `settings` must have their real ports.
    pub fn new(node: Node, process: Process, settings: Settings) -> Result<Self, StartError> {
        let machine = std::fs::read_to_string("/proc/sys/kernel/hostname");
        let machine = machine.as_deref().map_or("localhost", str::trim);
        let address = |listener: SocketAddr| match (&settings.storage.node_host, listener.port()) {
            (Some(host), port) if host.contains(':') => format!("[{host}]:{port}"),
            (Some(host), port) => format!("{host}:{port}"),
            (None, port) if listener.ip().is_unspecified() => format!("{machine}:{port}"),
            (None, _) => listener.to_string(),
        };
        let random = clock::random().map_err(StartError::Random)?;
        let own = NodeEntry {
            name: settings.storage.node.clone().unwrap_or_else(|| address(settings.listen.api)),
            relay_key: *process.roster.relay_key.get_or_init(|| random),
            pid: std::process::id(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            api: address(settings.listen.api),
            admin: address(settings.listen.admin),
            replication: address(settings.listen.replication),
            redis: settings.listen.redis.map(address),
            sentinel: settings.listen.sentinel.map(address),
            ..NodeEntry::default()
        };
        let metrics = NodeMetrics::default();
        let known = process.roster.change(&settings, |candidacy| {
            candidacy.own.redis.clone_from(&own.redis);
            candidacy.own.sentinel.clone_from(&own.sentinel);
            candidacy.ask(node.id(), Standing::Waiting, None);
            candidacy.known.clone()
        });
        let known = known.unwrap_or_default();
        let own = Mutex::new(own);
        Ok(Self { metrics, node, settings, process, own, reads: AtomicUsize::new(0), known })
    }

    /// The node's settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns what this node announces.
    pub fn own(&self) -> NodeEntry {
        NodeEntry {
            id: self.node.id(),
            certificate: self.process.tls.https_fingerprint(),
            ..self.own.lock().clone()
        }
    }

    /// Returns the other live nodes, by name.
    pub fn others(&self) -> Vec<Arc<NodeEntry>> {
        self.known.borrow().nodes.clone()
    }

    /// Returns the other node that holds the lease, if there is one.
    pub fn holder(&self) -> Option<Arc<NodeEntry>> {
        self.known.borrow().holder().cloned()
    }

    /// Returns the reason why this node cannot use the database, if it cannot.
    pub fn outage(&self) -> Option<DatabaseError> {
        self.node.outage().or_else(|| self.known.borrow().outage.clone())
    }

    /// Counts this node's connections to the database.
    pub fn connections(&self) -> ConnectionCounts {
        self.node.database().connections()
    }

    /// Reads the notes of deciders that the holder of the lease has stored so far.
    pub async fn read_deciders(&self) -> Result<Arc<DeciderNotes>, RequestError> {
        let database = Arc::clone(self.node.database());
        let stored = host::reads::in_background(move || DeciderFile::follow(&*database)).await?;
        Ok(Arc::new(DeciderNotes::copy_of(stored)))
    }

    /// Waits until another node holds the lease and has started the region.
    pub async fn await_holder(&self) {
        let is_serving =
            |it: &KnownNodes| it.outage.is_none() && it.holder().is_some_and(|it| it.serves_reads);
        // The sender lives as long as `self`.
        self.known.subscribe().wait_for(is_serving).await.ok();
    }

    /// Waits until no more answers are expected from the holder with this `id`.
    pub async fn deposed(&self, id: u64) {
        self.known.subscribe().wait_for(|it| it.holder != id).await.ok();
        sleep(LAST_ANSWERS_WAIT).await;
    }

    /// Announces whether this node answers reads itself.
    pub fn set_serves_reads(&self, serves_reads: bool) {
        if core::mem::replace(&mut self.own.lock().serves_reads, serves_reads) != serves_reads {
            self.change_candidacy(|candidacy| candidacy.set_serves_reads(serves_reads));
            self.process.roster.changed.notify_one();
        }
    }

    /// Announces this node and reads the others, until `leaving` ends. Then it removes its entry.
    pub async fn run(&self, leaving: &Notify) -> Result<(), StartError> {
        tokio::select! {
            biased;
            left = self.keep_registry(leaving) => left,
            never = self.follow_tokens() => match never {},
        }
    }

    async fn keep_registry(&self, leaving: &Notify) -> Result<(), StartError> {
        if self.settings.space.is_some() {
            return self.resize_pool(leaving).await;
        }
        let lease = self.settings.storage.lease;
        let mut registry = Registry::new(Arc::clone(self.node.database()), lease);
        let mut read_at = Instant::now();
        let mut has_failed = false;
        loop {
            let own = self.process.roster.complete(self.own(), &self.process.spaces.get());
            let database = Arc::clone(self.node.database());
            let polled = host::blocking(move || {
                // A full database refuses the entry, and still tells who the holder is.
                let announced = registry.announce(own, clock::instant());
                let read = database
                    .lease()
                    .and_then(|it| Ok((it.holder, registry.read(clock::instant())?)));
                (registry, announced, read)
            });
            let (announced, read);
            (registry, announced, read) = polled.await.map_err(|_| StartError::Thread)?;
            if let (Err(cause), false) =
                (&announced, core::mem::replace(&mut has_failed, announced.is_err()))
            {
                tracing::warn!(%cause, "cannot announce this node; retrying");
            }
            if read.is_ok() {
                read_at = Instant::now();
            }
            self.learn(read, read_at.elapsed());
            self.tell_spaces();
            tokio::select! {
                biased;
                () = leaving.notified() => break,
                _ = timeout(POLL_INTERVAL.min(lease / 8), self.process.roster.changed.notified()) => {}
            }
        }
        if let Err(cause) =
            host::blocking(move || registry.leave()).await.map_err(|_| StartError::Thread)?
        {
            tracing::warn!(%cause, "cannot remove this node's entry; it will expire");
        }
        Ok(())
    }

    /// `default` announces this node for all spaces. But a space may have a database of its own.
    async fn resize_pool(&self, leaving: &Notify) -> Result<(), StartError> {
        while timeout(RESIZE_INTERVAL, leaving.notified()).await.is_err() {
            let database = Arc::clone(self.node.database());
            host::blocking(move || database.resize_pool()).await.map_err(|_| StartError::Thread)?;
        }
        Ok(())
    }

    fn tell_spaces(&self) {
        let Process { roster, spaces, .. } = &self.process;
        let known = self.known.borrow();
        if known.outage.is_some() {
            return roster.interrupt();
        }
        let reports = roster.learn(known.holder, known.nodes.clone());
        if spaces.get().of_nodes != reports {
            spaces.update(|spaces| spaces.of_nodes = reports);
        }
    }

    fn change_candidacy(&self, change: impl FnOnce(&mut Candidacy)) {
        self.process.roster.change(&self.settings, change);
    }

    fn learn(&self, read: Result<(u64, Vec<NodeEntry>), DatabaseError>, outage: Duration) {
        let own = self.own.lock().relay_key;
        self.known.send_if_modified(|known| {
            let next = match read {
                Ok((holder, mut nodes)) => {
                    nodes.retain(|node| node.relay_key != own);
                    known.next(holder, nodes)
                }
                Err(cause) if outage < OUTAGE_DURATIONS * self.settings.storage.lease => {
                    KnownNodes {
                        holder: known.holder,
                        nodes: known.nodes.clone(),
                        outage: Some(cause),
                    }
                }
                Err(cause) => KnownNodes { outage: Some(cause), ..KnownNodes::default() },
            };
            core::mem::replace(known, next) != *known
        });
    }
}

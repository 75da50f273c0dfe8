//! This module starts and stops the two HTTP servers of a process, which all its spaces share.

pub(crate) mod api;
mod client;
mod connection_memory;
pub(crate) mod cors;
mod dispatcher;
mod dispatchers;
mod file_budget;
mod framing;
pub(crate) mod half_close;
mod host_check;
mod http2;
mod listener;
mod node;
mod origin;
mod outsider;
pub(crate) mod paced;
mod pipelining;
mod redis;
mod relay;
mod shutdown;
mod slots;
mod space_dispatcher;
mod tunnel;
mod unsent;

use core::time::Duration;
use std::io;
use std::net::TcpListener;
use std::sync::Arc;

use actix_server::{Server, ServerHandle};
use futures_util::FutureExt as _;
use futures_util::future::join;
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tombolo_region::metrics::Page;
use tombolo_region::{Nodes, Process, Supervisor, Witness};
use tombolo_replication::space::SpaceName;
use tombolo_settings::{Listener, Settings};

use self::api::SharedParts;
use self::dispatcher::Dispatcher;
use self::dispatchers::Dispatchers;
use self::file_budget::FileBudget;
pub use self::file_budget::UNAUTHENTICATED_DIVISOR;
use self::listener::server;
use self::node::NodeRelay;
use self::shutdown::Shutdown;
use self::slots::Slots;
pub use self::space_dispatcher::{ServedRegion, SpaceDispatcher};
use self::tunnel::Tunnels;
use crate::access::Access;
use crate::http::connections::Connections;
use crate::http::route::ListenerKind;
use crate::telemetry::traces::Traces;

/// The most concurrent connections to a witness's health checks. Further ones wait.
const WITNESS_CONNECTIONS_MAX: usize = 64;
/// The time for the last traces at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// The sockets for clients. The caller binds them, so it knows the ports.
#[derive(Debug)]
pub struct Listeners {
    /// The socket for applications.
    pub api: TcpListener,
    /// The socket for operators.
    pub admin: TcpListener,
    /// The Redis and Sentinel listeners, each with its space. They share the threads and the connection limit of `api`.
    pub redis: Vec<(SpaceName, Listener, TcpListener)>,
}

/// The running servers of a process. They ignore signals, so the caller must stop them.
#[derive(Debug)]
pub struct Servers {
    handles: [ServerHandle; 2],
    tasks: Mutex<Vec<JoinHandle<io::Result<()>>>>,
    dispatchers: Arc<Dispatchers>,
    /// The connections of this node to holders, by listener.
    dialled: [Arc<Connections>; 2],
    shutdown: Shutdown,
    slots: [Arc<Slots>; 2],
    /// The task that follows the list of spaces. It ends the streams of former copies, and sets the limits of `slots`.
    watcher: JoinHandle<()>,
    shared: SharedParts,
    supervisor: Supervisor,
}

impl Servers {
    /// Starts the servers on their own threads, with the settings of `default`. It needs a tokio runtime.
    pub fn open(process: &Process, settings: &Settings, listeners: Listeners) -> io::Result<Self> {
        let budget = FileBudget::for_process(settings)?;
        let connections_max = [budget.api, budget.admin];
        let slots = connections_max.map(Slots::new);
        let mut bound = settings.clone();
        bound.listen.api = listeners.api.local_addr()?;
        bound.listen.admin = listeners.admin.local_addr()?;
        let shutdown = Shutdown::default();
        let tunnels = Tunnels::new(process, bound, shutdown.clone(), budget.tunnels(settings));
        let dispatchers = Arc::new(Dispatchers::new(&tunnels));
        let Listeners { api, admin, redis } = listeners;
        let shared = SharedParts {
            dispatchers: Arc::downgrade(&dispatchers),
            access: Arc::new(Access::new(settings)?),
            connections: slots.each_ref().map(|slots| Arc::clone(&slots.connections)),
            admin_address: admin.local_addr()?,
            traces: Arc::new(Traces::start(settings)),
        };
        let [api_slots, admin_slots] = &slots;
        let http = &settings.http;
        let servers = [
            server(api, redis, &dispatchers, ListenerKind::Api, http, budget.workers, api_slots)?,
            server(admin, Vec::new(), &dispatchers, ListenerKind::Admin, http, 1, admin_slots)?,
        ];
        let handles = servers.each_ref().map(Server::handle);
        let supervisor = Supervisor::default();
        let tasks = servers.map(|server| tokio::spawn(supervisor.essential("HTTP server", server)));
        let streams = Arc::clone(&dispatchers).end_streams_of_former_copies();
        let limits = budget.follow_spaces(Arc::clone(&dispatchers.tunnels), slots.clone());
        let watcher = join(streams, limits).map(drop);
        let watcher = tokio::spawn(supervisor.essential("gate", watcher));
        Ok(Self {
            handles,
            tasks: Mutex::new(tasks.into()),
            dispatchers,
            dialled: connections_max.map(Connections::new),
            shutdown,
            slots,
            watcher,
            shared,
            supervisor,
        })
    }

    /// Opens the dispatcher of the space that runs on `settings`. A space in a database has `nodes`.
    ///
    /// The dispatcher of `default` opens only once, and never closes.
    pub fn dispatcher(&self, settings: &Settings, nodes: Option<Arc<Nodes>>) -> SpaceDispatcher {
        let relay = nodes.map(|nodes| NodeRelay {
            own: nodes.own(),
            nodes,
            dialled: self.dialled.clone(),
            shutdown: self.shutdown.clone(),
        });
        let dispatcher = Arc::new(Dispatcher::new(settings, relay));
        self.dispatchers.open(&dispatcher);
        SpaceDispatcher { dispatcher, shared: self.shared.clone() }
    }

    /// Waits until a server or one of their essential tasks ends, and returns its name.
    pub async fn failed(&self) -> &'static str {
        self.supervisor.failed().await
    }

    /// Returns the metrics that `GET /metrics` would show now.
    pub fn metrics(&self) -> Page {
        self.dispatchers.scrape(self.shared.access.jwks())
    }

    /// Stops the servers at once, if the region will not start.
    pub async fn abort(&self) {
        self.watcher.abort();
        for handle in &self.handles {
            handle.stop(false).await;
        }
    }

    /// Stops accepting connections, ends all streams, finishes running requests and flushes their traces.
    pub async fn stop(&self) -> io::Result<()> {
        self.watcher.abort();
        // A server would wait for a withheld slot as for a running request.
        for slots in &self.slots {
            slots.set_limit(slots.count);
        }
        self.shutdown.begin();
        for api in self.dispatchers.all().iter().filter_map(|dispatcher| dispatcher.api.load_full())
        {
            api.end_streams();
        }
        self.dispatchers.tunnels.drain().await;
        for handle in &self.handles {
            handle.stop(true).await;
        }
        for task in self.tasks.lock().await.drain(..) {
            task.await.map_err(io::Error::other)??;
        }
        if timeout(FLUSH_TIMEOUT, self.shared.traces.flush()).await.is_err() {
            tracing::warn!("timed out sending the last traces");
        }
        Ok(())
    }
}

/// Serves a witness's health checks and metrics on its admin listener.
pub fn serve_witness(
    witness: Witness,
    settings: &Settings,
    listener: TcpListener,
) -> io::Result<Server> {
    let process = Process::new(settings, witness.tls().clone());
    let mut dispatchers =
        Dispatchers::new(&Tunnels::new(&process, settings.clone(), Shutdown::default(), [0, 0]));
    dispatchers.witness = Some(witness);
    server(
        listener,
        Vec::new(),
        &Arc::new(dispatchers),
        ListenerKind::Admin,
        &settings.http,
        1,
        &Slots::new(WITNESS_CONNECTIONS_MAX),
    )
}

//! This module starts and stops a region's two HTTP servers.

pub(crate) mod api;
mod capacity;
mod client;
pub(crate) mod cors;
mod framing;
pub(crate) mod host_check;
pub(crate) mod send_budget;
pub(crate) mod startup_gate;

use core::future::ready;
use core::time::Duration;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use actix_http::HttpService;
use actix_http::error::DispatchError;
use actix_server::{Server, ServerHandle};
use actix_service::{IntoServiceFactory as _, ServiceFactoryExt as _, fn_service, map_config};
use actix_web::App;
use actix_web::dev::AppConfig;
use actix_web::rt::net::TcpStream;
use rustix::net::listen;
use rustix::net::sockopt::set_tcp_user_timeout;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tombolo_actors::{ForwardHandler, Region, Supervisor};
use tombolo_topology::Settings;
use tombolo_topology::settings::Http;

use self::api::Api;
use self::capacity::Capacity;
pub use self::capacity::UNAUTHENTICATED_DIVISOR;
use self::client::{ClientStream, Timeouts};
use self::startup_gate::StartupGate;
use crate::http::connections::Connections;
use crate::http::route::ListenerKind;

/// The longest time for a request's head to arrive.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// The most connections that wait to be accepted, if `net.core.somaxconn` allows it.
const BACKLOG_MAX: i32 = 4_096;
/// The time for draining a connection after an early response, so that the client sees no reset.
const LINGER: Duration = Duration::from_secs(5);
/// The time for running requests at shutdown.
const STOP_TIMEOUT_S: u64 = 10;
/// The time for the last traces at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// A region's HTTP sockets. The caller binds them, so it knows the ports.
#[derive(Debug)]
pub struct Listeners {
    /// The socket for applications.
    pub api: TcpListener,
    /// The socket for operators.
    pub admin: TcpListener,
}

/// The running servers of a region.
#[derive(Debug)]
pub struct RunningServers {
    handles: [ServerHandle; 2],
    tasks: [JoinHandle<io::Result<()>>; 2],
    /// Forwarded requests are answered while this lives.
    _forward_handler: Arc<dyn ForwardHandler>,
    api: Api,
    statistics: JoinHandle<()>,
    supervisor: Supervisor,
}

/// The servers of a region that is still starting.
#[derive(Debug)]
pub struct StartingServers {
    handles: [ServerHandle; 2],
    tasks: [JoinHandle<io::Result<()>>; 2],
    gate: StartupGate,
    connections: [Arc<Connections>; 2],
    admin_address: SocketAddr,
    supervisor: Supervisor,
}

/// Starts the servers on their own threads, before the region runs.
///
/// It must be called within a tokio runtime. The servers ignore signals, so the caller must stop them.
pub fn open(settings: &Settings, listeners: Listeners) -> io::Result<StartingServers> {
    let Capacity { workers, api, admin } = Capacity::for_process(settings)?;
    let connections = [api, admin].map(Connections::new);
    let gate = StartupGate::new(settings);
    let [api_connections, admin_connections] = connections.each_ref();
    let admin_address = listeners.admin.local_addr()?;
    let servers = [
        server(listeners.api, &gate, ListenerKind::Api, &settings.http, workers, api_connections)?,
        server(listeners.admin, &gate, ListenerKind::Admin, &settings.http, 1, admin_connections)?,
    ];
    let handles = servers.each_ref().map(Server::handle);
    let supervisor = Supervisor::default();
    let tasks = servers.map(|server| tokio::spawn(supervisor.essential("HTTP server", server)));
    Ok(StartingServers { handles, tasks, gate, connections, admin_address, supervisor })
}

/// Starts the servers for a running region.
pub fn serve(region: Region, listeners: Listeners) -> io::Result<RunningServers> {
    open(region.settings(), listeners)?.serve(region)
}

impl StartingServers {
    /// Stops the servers if the region will not start.
    pub async fn stop(self) {
        for handle in &self.handles {
            handle.stop(false).await;
        }
    }

    /// Serves `region` from now on.
    pub fn serve(self, region: Region) -> io::Result<RunningServers> {
        let Self { handles, tasks, gate, connections, admin_address, supervisor } = self;
        let api = Api::new(region, connections, admin_address);
        let forward_handler: Arc<dyn ForwardHandler> = Arc::new(api.clone());
        api.cx().region.set_forward_handler(&forward_handler);
        gate.open(api.clone());
        let statistics =
            tokio::spawn(supervisor.essential("statistics", api.clone().gather_statistics()));
        Ok(RunningServers {
            handles,
            tasks,
            _forward_handler: forward_handler,
            api,
            statistics,
            supervisor,
        })
    }
}

/// Assembles a server from its parts, because actix-web's `HttpServer` accepts no custom stream ([`ClientStream`]).
fn server(
    listener: TcpListener,
    gate: &StartupGate,
    kind: ListenerKind,
    http: &Http,
    workers: usize,
    connections: &Arc<Connections>,
) -> io::Result<Server> {
    // The standard library listens with a backlog of 128. Listening again replaces that.
    listen(&listener, BACKLOG_MAX)?;
    let address = listener.local_addr()?;
    let builder = Server::build()
        .workers(workers)
        .max_concurrent_connections(connections.limit.div_ceil(workers))
        .shutdown_timeout(STOP_TIMEOUT_S)
        .disable_signals();
    let stopping = builder.graceful_shutdown_signal();
    let (gate, connections) = (gate.clone(), Arc::clone(connections));
    let (keep_alive, stall_timeout) = (http.keep_alive, http.stall_timeout);
    let timeouts = Timeouts { head: HEAD_TIMEOUT, idle: keep_alive };
    let service = move || {
        let app = App::new().configure(|config| gate.configure(kind, address.ip(), config));
        let app = map_config(app.into_factory(), |()| AppConfig::default());
        let (stopping, connections) = (stopping.clone(), Arc::clone(&connections));
        let http = HttpService::build()
            .keep_alive(keep_alive)
            .client_request_timeout(HEAD_TIMEOUT)
            .client_disconnect_timeout(LINGER)
            // Idle connections end at once when the server is stopped.
            .graceful_shutdown_signal(move || {
                let stopping = stopping.clone();
                async move { stopping.notified().await }
            })
            .h1(app);
        fn_service(move |stream: TcpStream| {
            set_options(&stream, stall_timeout);
            let peer = stream.peer_addr().ok();
            ready(Ok::<_, DispatchError>((
                ClientStream::new(stream, timeouts, connections.open()),
                peer,
            )))
        })
        .and_then(http)
    };
    Ok(builder.listen(address.to_string(), listener, service)?.run())
}

/// Disables send delays, and lets the kernel close a stalled connection, which actix-http never does.
fn set_options(stream: &TcpStream, stall_timeout: Duration) {
    let stall_ms = u32::try_from(stall_timeout.as_millis()).unwrap_or(u32::MAX);
    let set =
        stream.set_nodelay(true).and(set_tcp_user_timeout(stream, stall_ms).map_err(Into::into));
    if let Err(error) = set {
        tracing::debug!(%error, "cannot set socket options; stalled clients may linger");
    }
}

impl RunningServers {
    /// Waits until a server or one of their essential tasks ends, and returns its name.
    pub async fn failed(&self) -> &'static str {
        self.supervisor.failed().await
    }

    /// Stops accepting connections, finishes running requests and flushes their traces.
    pub async fn stop(self) -> io::Result<()> {
        self.statistics.abort();
        self.api.console().stop();
        for handle in &self.handles {
            handle.stop(true).await;
        }
        for task in self.tasks {
            task.await.map_err(io::Error::other)??;
        }
        if timeout(FLUSH_TIMEOUT, self.api.cx().tracer.flush()).await.is_err() {
            tracing::warn!("timed out sending the last traces");
        }
        Ok(())
    }
}

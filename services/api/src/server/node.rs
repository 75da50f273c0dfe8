//! The servers of a node stay bound while its region comes and goes with the lease.

mod exchange;
mod gate;
mod relay;

use core::sync::atomic::{AtomicBool, Ordering};
use core::time::Duration;
use std::io;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tombolo_actors::{ForwardHandler, Nodes, Region};

pub(super) use self::gate::NodeGate;
pub(super) use self::relay::RELAY;
use self::relay::Relay;
use super::api::Api;
use super::startup_gate::Service;
use super::{StartingServers, finish, flush_traces};
use crate::http::connections::Connections;
use crate::mount::{Mount, SocketService};

/// The time for running requests when a node stops. The lease is not released before.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The running servers of a node. Without a region they relay to the holder.
#[derive(Debug)]
pub struct NodeServers {
    servers: StartingServers,
    gate: Arc<NodeGate>,
}

/// A region that gets the node's requests until this is dropped.
#[derive(Debug)]
pub struct ServedRegion {
    api: Arc<Api>,
    gate: Arc<NodeGate>,
    /// Forwarded requests are answered while this lives.
    _forward_handler: Arc<dyn ForwardHandler>,
}

impl NodeServers {
    /// Makes `servers` those of a node.
    pub fn new(servers: StartingServers, nodes: Arc<Nodes>) -> Self {
        let connections = servers.connections.each_ref().map(|it| Connections::new(it.limit));
        let relay =
            Relay { own: nodes.own(), nodes, connections, is_stopping: watch::Sender::new(false) };
        let tls = servers.gate.tls().clone();
        let gate = Arc::new(NodeGate {
            api: ArcSwapOption::empty(),
            is_starting: AtomicBool::new(false),
            relay,
            tls,
        });
        servers.gate.open(Service::Node(Arc::clone(&gate)));
        Self { servers, gate }
    }

    /// Serves `region`, which holds the lease or follows its holder. No other region may be served.
    pub fn serve(
        &self,
        region: Region,
        mounts: Vec<Box<dyn Mount>>,
        redis: Option<Arc<dyn SocketService>>,
    ) -> ServedRegion {
        let StartingServers { access, connections, admin_address, .. } = &self.servers;
        access.change_role();
        let nodes = Some(Arc::clone(&self.gate.relay.nodes));
        let api = Arc::new(Api::new(
            region,
            nodes,
            Arc::clone(access),
            connections.clone(),
            *admin_address,
            mounts,
            redis,
        ));
        let forward_handler: Arc<dyn ForwardHandler> = Arc::new(Api::clone(&api));
        api.cx().region.set_forward_handler(&forward_handler);
        self.gate.api.store(Some(Arc::clone(&api)));
        ServedRegion { api, gate: Arc::clone(&self.gate), _forward_handler: forward_handler }
    }

    /// Tells the servers whether this node has taken the lease and is starting the region.
    pub fn set_starting(&self, is_starting: bool) {
        self.gate.is_starting.store(is_starting, Ordering::SeqCst);
    }

    /// Waits until a server ends, and returns its name.
    pub async fn failed(&self) -> &'static str {
        self.servers.supervisor.failed().await
    }

    /// Stops accepting connections, ends relayed streams and finishes running requests.
    pub async fn stop(self) -> io::Result<()> {
        self.gate.relay.is_stopping.send_replace(true);
        finish(&self.servers.handles, self.servers.tasks).await
    }
}

impl ServedRegion {
    /// Samples the series and records events, until the future is dropped.
    pub async fn gather_statistics(&self) {
        Api::clone(&self.api).gather_statistics().await;
    }

    /// Takes no more requests, waits briefly for running ones, and stops the region.
    pub async fn stop(self) {
        let api = Arc::clone(&self.api);
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        drop(self);
        while Arc::strong_count(&api) > 1 && Instant::now() < deadline {
            sleep(DRAIN_TIMEOUT / 100).await;
        }
        api.cx().region.stop().await;
        flush_traces(&api).await;
    }
}

impl Drop for ServedRegion {
    fn drop(&mut self) {
        self.gate.api.store(None);
        self.gate.relay.nodes.set_serves_reads(false);
        self.api.console().stop();
        self.api.streams().stop();
    }
}

//! With `storage.url`, the process is one node of its region, and changes its role with the lease.
//!
//! ```text
//!  follow the holder ── lease taken ──▶ start the region ──▶ hold the lease
//!         ▲──────────── start failed ──────────┴── lease ended ────┘
//! ```
//!
//! It exits for a signal or a fault of its own, but never for a lost lease or an absent or emptied database.

use std::cell::Cell;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tombolo_actors::{Node, Nodes, Process, Region, StartError};
use tombolo_api::{Listeners, Servers, SpaceGate};
use tombolo_functions::QuickJs;
use tombolo_postgres::NodeDatabase;
use tombolo_settings::Settings;
use tombolo_storage::disk::RealDisk;
use tombolo_storage::{Lease, with_causes};
use tombolo_text::Yrs;
use tombolo_tls::Tls;

use super::{FAILED_STOP_TIMEOUT, READY, announce, mounts, redis_field, url};
use crate::backups::Schedule;
use crate::pages::DemoPages;
use crate::signals::Signals;
use crate::systemd;

/// The pause after a failed start.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The time in which a stopping node removes its entry from the registry.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

struct Roles {
    node: Node,
    nodes: Arc<Nodes>,
    gate: SpaceGate,
    process: Process,
    backups: Schedule,
    pages: Option<DemoPages>,
    has_announced: Cell<bool>,
}

/// The reason why a node stopped holding the lease without a fault.
enum LeaseEnd {
    Lease,
    Signal,
}

pub(super) async fn run(
    (mut settings, tls): (Settings, Tls),
    listeners: Listeners,
    (backups, pages): (Schedule, Option<DemoPages>),
    mut signals: Signals,
) -> anyhow::Result<()> {
    let directory = Arc::new(RealDisk::open(&settings.region.data_dir)?);
    let database = NodeDatabase::new(&settings, directory.clone())?;
    let node = Node::new(Arc::new(database), directory, &settings).with_context(|| {
        format!("cannot use the data directory {}", settings.region.data_dir.display())
    })?;
    let process = Process::new(&settings, tls.clone());
    settings.listen.replication = process.port.bind()?;
    settings.listen.api = listeners.api.local_addr()?;
    settings.listen.admin = listeners.admin.local_addr()?;
    settings.listen.redis =
        listeners.redis.first().map(|(_, redis)| redis.local_addr()).transpose()?;
    let nodes = Arc::new(Nodes::new(node.clone(), process.clone(), settings)?);
    let servers = Servers::open(&process, nodes.settings(), listeners)?;
    let leaving = Notify::new();
    let mut registry = pin!(nodes.run(&leaving));
    let roles = Roles {
        node,
        nodes: Arc::clone(&nodes),
        gate: servers.gate(nodes.settings(), Some(Arc::clone(&nodes))),
        process,
        backups,
        pages,
        has_announced: Cell::new(false),
    };
    let ended = tokio::select! {
        ended = Box::pin(roles.run(&mut signals)) => ended,
        part = servers.failed() => Err(anyhow!("the node stopped because its {part} failed")),
        ended = &mut registry => return ended.context("the registry of nodes failed"),
    };
    systemd::stopping();
    leaving.notify_one();
    let (stopped, left) = tokio::join!(servers.stop(), timeout(LEAVE_TIMEOUT, registry));
    ended?;
    stopped?;
    // An entry that stays expires.
    Ok(left.unwrap_or(Ok(()))?)
}

impl Roles {
    async fn run(&self, signals: &mut Signals) -> anyhow::Result<()> {
        let settings = self.nodes.settings();
        loop {
            let lease = tokio::select! {
                lease = self.follow() => lease.context("cannot take the lease")?,
                () = signals.next() => return Ok(()),
            };
            self.gate.set_starting(true);
            self.nodes.metrics.leases.inc();
            let start = Region::start_leased(
                Arc::clone(&lease),
                self.process.clone(),
                settings.clone(),
                Arc::new(QuickJs),
            );
            let started = tokio::select! {
                started = start => started,
                () = signals.next() => return Ok(()),
            };
            match started {
                Ok(region) => {
                    match self.hold(region.with_text(Arc::new(Yrs)), &lease, signals).await? {
                        LeaseEnd::Lease => {}
                        LeaseEnd::Signal => return Ok(()),
                    }
                }
                Err(error) if self.may_pass(&error) => {
                    tracing::warn!(
                        error = with_causes(&error),
                        "cannot start the region; retrying"
                    );
                    sleep(RETRY_INTERVAL).await;
                    self.gate.set_starting(false);
                }
                Err(error) => {
                    return Err(error).context("cannot start the region from its database");
                }
            }
        }
    }

    /// Serves without the lease until this node has taken it.
    async fn follow(&self) -> Result<Arc<Lease>, StartError> {
        let serve = |region| self.gate.serve(region, Vec::new(), None);
        let follow = async {
            self.nodes.await_holder().await;
            self.announce();
            self.nodes.follow((Arc::new(QuickJs), Arc::new(Yrs)), serve).await
        };
        tokio::select! {
            lease = self.node.acquire() => lease,
            never = follow => match never {},
            never = self.nodes.relay_peers() => match never {},
        }
    }

    /// Returns true if the node tries again after `error`.
    fn may_pass(&self, error: &StartError) -> bool {
        match error {
            // A peer may still hear the former holder.
            StartError::Running { .. } => true,
            // A refusal, such as of the password, ends only a node that has never served.
            StartError::Storage(error) if self.has_announced.get() => error.database().is_some(),
            _ => error.is_transient(),
        }
    }

    /// Serves `region` for as long as its lease lasts, and then stops it.
    async fn hold(
        &self,
        region: Region,
        lease: &Lease,
        signals: &mut Signals,
    ) -> anyhow::Result<LeaseEnd> {
        let (mounts, service) = mounts(&region, self.pages.clone());
        let served = self.gate.serve(region.clone(), mounts, service);
        self.gate.set_starting(false);
        self.nodes.set_serves_reads(true);
        self.announce();
        let failed = tokio::select! {
            () = signals.next() => None,
            part = region.failed() => Some(part),
            () = served.gather_statistics() => Some("statistics"),
            never = self.backups.run(&region) => match never {},
        };
        let Some(part) = failed else {
            systemd::stopping();
            // Another node keeps the region's tables where they are.
            if self.nodes.others().is_empty() {
                tokio::select! {
                    () = region.hand_over() => {}
                    () = signals.next() => {}
                    _ = region.failed() => {}
                }
            }
            timeout(FAILED_STOP_TIMEOUT, served.stop())
                .await
                .context("the database did not respond during the stop")?;
            return Ok(LeaseEnd::Signal);
        };
        drop(served);
        let Err(cause) = lease.check() else {
            if timeout(FAILED_STOP_TIMEOUT, region.stop()).await.is_err() {
                tracing::warn!("the region did not shut down cleanly");
            }
            bail!(
                "the node stopped because its {part} failed; restart it (no acknowledged write is lost)"
            );
        };
        tracing::warn!(%cause, "this node no longer holds the lease");
        tokio::select! {
            () = region.stop() => Ok(LeaseEnd::Lease),
            () = signals.next() => Ok(LeaseEnd::Signal),
        }
    }

    fn announce(&self) {
        let Settings { region, listen, tls, .. } = self.nodes.settings();
        if !self.has_announced.replace(true) {
            let (api, admin) = (url(tls.api, listen.api), url(tls.admin, listen.admin));
            let name = region.name;
            let replication = listen.replication;
            let pid = std::process::id();
            let redis = redis_field(listen.redis);
            announce(&format!(
                "{name} {READY} api={api} admin={admin} replication={replication}{redis} pid={pid}"
            ));
        }
    }
}

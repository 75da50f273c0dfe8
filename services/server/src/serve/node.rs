//! With `storage.url`, the process is one node of a space, and changes its role with the lease.
//!
//! ```text
//!  follow the holder ── lease taken ──▶ start the region ──▶ hold the lease
//!         ▲──────────── start failed ──────────┴── lease ended ────┘
//! ```
//!
//! A fault in `default` ends the process; a lost lease or an absent or emptied database does not. After a fault in
//! another space, the node follows again, so that its clients reach the next holder.

use core::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tombolo_api::SpaceDispatcher;
use tombolo_functions::QuickJs;
use tombolo_postgres::NodeDatabase;
use tombolo_region::{Node, Nodes, Region, StartError};
use tombolo_replication::space::CopyStatus;
use tombolo_storage::database::DatabaseError;
use tombolo_storage::disk::RealDisk;
use tombolo_storage::{Lease, with_causes};
use tombolo_text::Yrs;

use super::FAILED_STOP_TIMEOUT;
use super::runner::{Backoff, Runner};
use super::spaces::report_failure;

/// The pause after a failed start.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The time in which a stopping node removes its entry from the registry.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

struct Roles<'a> {
    runner: &'a Runner<'a>,
    nodes: &'a Nodes,
    dispatcher: SpaceDispatcher,
}

pub(super) async fn run(runner: &Runner<'_>) -> anyhow::Result<()> {
    let nodes = open(runner)?;
    let dispatcher = runner.open_dispatcher(Some(&nodes));
    let roles = Roles { runner, nodes: &nodes, dispatcher };
    let leaving = Notify::new();
    let mut registry = pin!(nodes.run(&leaving));
    let ended = tokio::select! {
        ended = Box::pin(roles.run()) => ended,
        ended = &mut registry => return ended.context("the registry of nodes failed"),
    };
    leaving.notify_one();
    let close =
        async { if runner.is_default() { runner.shared.stop_serving().await } else { Ok(()) } };
    let (closed, left, ()) =
        tokio::join!(close, timeout(LEAVE_TIMEOUT, registry), runner.backups.stopped());
    ended?;
    closed?;
    // An entry that stays expires.
    Ok(left.unwrap_or(Ok(()))?)
}

/// Locks the node's directory. It does not call the database yet.
pub(super) fn open(runner: &Runner<'_>) -> anyhow::Result<Arc<Nodes>> {
    let shared = runner.shared;
    let mut settings = runner.settings.clone();
    let directory = Arc::new(RealDisk::open(&settings.region.data_dir)?);
    let database = NodeDatabase::pooled(&shared.pools, &settings, directory.clone())?;
    let node = Node::new(Arc::new(database), directory, &settings).with_context(|| {
        format!("cannot use the data directory {}", settings.region.data_dir.display())
    })?;
    settings.listen.replication = shared.process.port.bind()?;
    Ok(Arc::new(Nodes::new(node, shared.process.clone(), settings)?))
}

/// Passes the peers on to the holder, until this node has taken the lease. It does not ask during `pause`.
pub(super) async fn acquire(
    runner: &Runner<'_>,
    nodes: &Nodes,
    pause: Duration,
) -> anyhow::Result<Arc<Lease>> {
    let acquire = async {
        sleep(pause).await;
        tokio::select! {
            lease = nodes.acquire() => lease,
            never = report_standby(runner, nodes), if !runner.is_default() => match never {},
        }
    };
    tokio::select! {
        lease = acquire => lease.context("cannot take the lease"),
        never = nodes.relay_peers() => match never {},
    }
}

async fn report_standby(runner: &Runner<'_>, nodes: &Nodes) -> Infallible {
    loop {
        if let Some(cause) = nodes.outage() {
            runner.report(CopyStatus::Failed(with_causes(&cause)));
        } else if nodes.holder().is_some_and(|holder| holder.serves_reads) {
            runner.report(CopyStatus::Standby);
        }
        sleep(RETRY_INTERVAL).await;
    }
}

impl Roles<'_> {
    async fn run(&self) -> anyhow::Result<()> {
        let Runner { shared, settings, stop, .. } = self.runner;
        let mut backoff = Backoff::default();
        let mut pause = Duration::ZERO;
        loop {
            let lease = tokio::select! {
                biased;
                () = stop.requested() => return Ok(()),
                lease = acquire(self.runner, self.nodes, pause) => lease?,
                never = self.follow() => match never {},
            };
            let used = self.use_lease(&lease).await;
            // An unfinished start or stop must not keep the lease renewed.
            lease.end(DatabaseError::Unavailable("this node has given the lease up".to_owned()));
            self.dispatcher.set_starting(false);
            pause = match (used, settings.space) {
                (Ok(()), _) => Duration::ZERO,
                (Err(error), Some(space)) if !stop.is_requested() => {
                    self.dispatcher.set_failed(with_causes(&*error));
                    report_failure(shared, space.id, &error, &mut backoff)
                }
                (Err(error), _) => return Err(error),
            };
        }
    }

    /// Serves without the lease.
    async fn follow(&self) -> Infallible {
        self.nodes.await_holder().await;
        self.runner.announce(self.nodes.settings().listen.replication);
        let serve = |region| self.dispatcher.serve(region, Vec::new(), None);
        Region::follow(self.nodes, Arc::new(QuickJs), Arc::new(Yrs), serve).await
    }

    async fn use_lease(&self, lease: &Arc<Lease>) -> anyhow::Result<()> {
        self.dispatcher.set_starting(true);
        self.nodes.metrics.leases.inc();
        let process = self.runner.shared.process.clone();
        let settings = self.runner.current_settings();
        let started = tokio::select! {
            started = Region::start_leased(Arc::clone(lease), process, settings, Arc::new(QuickJs)) => started,
            () = self.runner.stop.requested() => return Ok(()),
        };
        match started {
            Ok(region) => self.hold(&region.with_text(Arc::new(Yrs)), lease).await,
            Err(error) if self.may_pass(&error) => {
                tracing::warn!(error = with_causes(&error), "cannot start the region; retrying");
                sleep(RETRY_INTERVAL).await;
                Ok(())
            }
            Err(error) => Err(error).context("cannot start the region from its database"),
        }
    }

    /// Returns true if `error` is no fault of this node.
    fn may_pass(&self, error: &StartError) -> bool {
        match error {
            // A peer may still hear the former holder.
            StartError::Running { .. } => true,
            // Another space reports the cause, and tries again anyway.
            _ if !self.runner.is_default() => false,
            // A refusal, such as of the password, ends only a node that has never served.
            StartError::Storage(error) if self.runner.has_served.get() => {
                error.database().is_some()
            }
            _ => error.is_transient(),
        }
    }

    /// Serves `region` for as long as this node keeps its lease, and then stops it.
    async fn hold(&self, region: &Region, lease: &Lease) -> anyhow::Result<()> {
        let runner = self.runner;
        runner.await_start_holder(region).await;
        let served = runner.serve(&self.dispatcher, region);
        self.nodes.set_serves_reads(true);
        runner.announce(self.nodes.settings().listen.replication);
        let failed = tokio::select! {
            failed = runner.attend(region, &served) => failed,
            () = self.nodes.await_better_node() => None,
            never = region.maintenance().keep_replay_short(), if !runner.is_default() => match never {},
        };
        let Some(part) = failed else {
            let is_stopping = runner.stop.is_requested();
            // Another node keeps the region's tables where they are.
            if is_stopping && self.nodes.others().is_empty() {
                runner.hand_over(region).await;
            }
            runner.report(if is_stopping { CopyStatus::Stopped } else { CopyStatus::Standby });
            let stopped = timeout(FAILED_STOP_TIMEOUT, served.stop()).await;
            return stopped.context("the database did not respond during the stop");
        };
        drop(served);
        let Err(cause) = lease.check() else {
            if timeout(FAILED_STOP_TIMEOUT, region.stop()).await.is_err() {
                tracing::warn!("the region did not shut down cleanly");
            }
            return Err(runner.failure("node", part));
        };
        tracing::warn!(%cause, "this node no longer holds the lease");
        runner.report(CopyStatus::Starting);
        tokio::select! {
            () = region.stop() => Ok(()),
            () = runner.stop.requested() => Ok(()),
        }
    }
}

//! Runs Redis with its append-only file, alone or with a replica.

use std::net::SocketAddr;

use rustix::process::Signal;
use tombolo_harness::{ProcessSession, Tether, free_address};

use super::installed::StorePrograms;
use super::running::{CountingRelay, RunningStore, check_ready};
use crate::cluster::ServerProcess;
use crate::load::StoreProtocol;

/// The time at which Redis makes a write durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FsyncPolicy {
    /// Before the acknowledgement.
    Always,
    /// Within about a second.
    EverySecond,
}

impl FsyncPolicy {
    /// Returns the value of `appendfsync`.
    pub(super) fn setting(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::EverySecond => "everysec",
        }
    }
}

pub(super) async fn alone(
    installed: &StorePrograms,
    sync: FsyncPolicy,
) -> anyhow::Result<RunningStore> {
    start(installed, sync, ProcessSession::Own, None).await
}

pub(super) async fn replicated(
    installed: &StorePrograms,
    sync: FsyncPolicy,
) -> anyhow::Result<RunningStore> {
    let leader = start(installed, sync, ProcessSession::Shared, None).await?;
    let relay = CountingRelay::start(&[("leader", leader.server)])?;
    let upstream = Some(relay.address("leader")?);
    Ok(leader.with_replica(start(installed, sync, ProcessSession::Shared, upstream).await?, relay))
}

async fn start(
    installed: &StorePrograms,
    sync: FsyncPolicy,
    session: ProcessSession,
    upstream: Option<SocketAddr>,
) -> anyhow::Result<RunningStore> {
    let folder = &installed.data_folder()?;
    let server = free_address();
    // On SIGTERM, Redis also ends the children that rewrite its file.
    let tether = Tether { signal: Signal::TERM, ..Tether::kill(session) };
    let mut command = installed.command("redis-server", folder, tether)?;
    command.args(["--bind", &server.ip().to_string(), "--port", &server.port().to_string()]);
    command.args(["--appendonly", "yes", "--appendfsync", sync.setting(), "--save", ""]);
    // Start the full sync without waiting for more replicas.
    command.args(["--repl-diskless-sync-delay", "0"]);
    if let Some(upstream) = upstream {
        command.args(["--replicaof", &upstream.ip().to_string(), &upstream.port().to_string()]);
    }
    let mut process = ServerProcess::start("Redis", &mut command, &folder.join("log"));
    process.set_stop_signal(tether.signal);
    process.wait_answer(async || check_ready(server, &StoreProtocol::Redis).await).await?;
    Ok(RunningStore::new(server, StoreProtocol::Redis, process))
}

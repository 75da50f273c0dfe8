//! Runs Redis with its append-only file, alone or with a replica.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use rustix::process::Signal;

use super::installed::Installed;
use super::running::{Relay, Running, ask};
use crate::cluster::{Process, free_address};
use crate::load::Language;
use crate::tether::{Session, Tether};

/// The time at which Redis makes a write durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sync {
    /// Before the acknowledgement.
    Always,
    /// Within about a second.
    EverySecond,
}

impl Sync {
    /// Returns the value of `appendfsync`.
    pub(super) fn setting(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::EverySecond => "everysec",
        }
    }
}

/// Starts one server.
pub(super) async fn alone(
    installed: &Installed,
    folder: &Path,
    sync: Sync,
) -> anyhow::Result<Running> {
    let (server, process) =
        start(installed, &folder.join("redis"), sync, Session::Own, None).await?;
    Ok(Running { server, language: Language::Redis, processes: vec![process], copy: None })
}

/// Starts a server and its replica.
pub(super) async fn replicated(
    installed: &Installed,
    folder: &Path,
    sync: Sync,
) -> anyhow::Result<Running> {
    let (server, leader) =
        start(installed, &folder.join("leader"), sync, Session::Shared, None).await?;
    let relay = Relay::start(&[("leader", server)])?;
    let upstream = Some(relay.address("leader")?);
    let (replica, follower) =
        start(installed, &folder.join("replica"), sync, Session::Shared, upstream).await?;
    Ok(Running {
        server,
        language: Language::Redis,
        processes: vec![leader, follower],
        copy: Some(relay.into_copy(replica, 1)),
    })
}

async fn start(
    installed: &Installed,
    folder: &Path,
    sync: Sync,
    session: Session,
    upstream: Option<SocketAddr>,
) -> anyhow::Result<(SocketAddr, Process)> {
    fs::create_dir(folder)?;
    let server = free_address()?;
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
    let process = Process::start("Redis", &mut command, folder.join("log"))?;
    let mut process = process.ended_by(tether.signal);
    process.wait_answer(async || ask(server, &Language::Redis).await).await?;
    Ok((server, process))
}

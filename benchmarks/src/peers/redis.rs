//! Runs Redis with its append-only file, or Kvrocks, alone or with a replica.

use std::net::SocketAddr;

use rustix::process::Signal;
use tombolo_harness::{ProcessSession, Tether, free_address};

use super::installed::StorePrograms;
use super::running::{CountingRelay, RunningStore, check_ready};
use super::store::ComparedStore;
use crate::cluster::ServerProcess;
use crate::load::StoreProtocol;

pub(super) async fn alone(
    installed: &StorePrograms,
    store: ComparedStore,
) -> anyhow::Result<RunningStore> {
    start(installed, store, ProcessSession::Own, None).await
}

pub(super) async fn replicated(
    installed: &StorePrograms,
    store: ComparedStore,
) -> anyhow::Result<RunningStore> {
    let leader = start(installed, store, ProcessSession::Shared, None).await?;
    let relay = CountingRelay::start(&[("leader", leader.server)])?;
    let upstream = Some(relay.address("leader")?);
    Ok(leader.with_replica(start(installed, store, ProcessSession::Shared, upstream).await?, relay))
}

async fn start(
    installed: &StorePrograms,
    store: ComparedStore,
    session: ProcessSession,
    upstream: Option<SocketAddr>,
) -> anyhow::Result<RunningStore> {
    let folder = &installed.data_folder()?;
    let server = free_address();
    // On SIGTERM, Redis also ends the children that rewrite its file.
    let tether = Tether { signal: Signal::TERM, ..Tether::kill(session) };
    let is_kvrocks = store == ComparedStore::Kvrocks;
    let program = if is_kvrocks { "kvrocks" } else { "redis-server" };
    let mut command = installed.command(program, folder, tether)?;
    command.args(["--bind", &server.ip().to_string(), "--port", &server.port().to_string()]);
    if is_kvrocks {
        command.args(["--rocksdb.write_options.sync", "yes", "--log-dir", "stdout"]);
        command.arg("--dir").arg(folder);
    } else {
        let sync = if store == ComparedStore::RedisEverysec { "everysec" } else { "always" };
        command.args(["--appendonly", "yes", "--appendfsync", sync, "--save", ""]);
        // Start the full sync without waiting for more replicas.
        command.args(["--repl-diskless-sync-delay", "0"]);
    }
    if let Some(upstream) = upstream {
        command.args(["--slaveof", &format!("{} {}", upstream.ip(), upstream.port())]);
    }
    let mut process = ServerProcess::start(store.title(), &mut command, &folder.join("log"));
    process.set_stop_signal(tether.signal);
    process.wait_answer(async || check_ready(server, &StoreProtocol::Redis).await).await?;
    Ok(RunningStore::new(server, StoreProtocol::Redis, process))
}

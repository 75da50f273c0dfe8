//! Runs Postgres with a table of keys and `jsonb` values, alone or with a logical replica.

use std::fs::{self, Permissions};
use std::net::SocketAddr;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::Path;

use anyhow::{Context as _, bail};
use tombolo_harness::{ProcessSession, Tether, free_address};

use super::installed::StorePrograms;
use super::running::{CountingRelay, RunningStore, check_ready};
use crate::cluster::ServerProcess;
use crate::load::{StoreProtocol, postgres};

pub(crate) const POSTGRES_TABLE: &str =
    "CREATE TABLE bench (key text PRIMARY KEY, value jsonb NOT NULL)";

pub(super) async fn alone(
    installed: &StorePrograms,
    folder: &Path,
) -> anyhow::Result<RunningStore> {
    let (server, process) =
        start(installed, &folder.join("postgres"), WalLevel::Default, ProcessSession::Own).await?;
    Ok(RunningStore {
        server,
        protocol: StoreProtocol::Postgres,
        processes: vec![process],
        replica: None,
    })
}

/// Starts a server and a subscriber to its table.
pub(super) async fn replicated(
    installed: &StorePrograms,
    folder: &Path,
) -> anyhow::Result<RunningStore> {
    let (server, leader) =
        start(installed, &folder.join("publisher"), WalLevel::Logical, ProcessSession::Shared)
            .await?;
    let (replica, follower) =
        start(installed, &folder.join("subscriber"), WalLevel::Default, ProcessSession::Shared)
            .await?;
    let relay = CountingRelay::start(&[("publisher", server)])?;
    postgres::execute(server, "CREATE PUBLICATION all_items FOR TABLE bench").await?;
    let publisher = relay.address("publisher")?;
    let subscription = format!(
        "CREATE SUBSCRIPTION all_items CONNECTION \
         'host={} port={} user=bench dbname=postgres' PUBLICATION all_items",
        publisher.ip(),
        publisher.port()
    );
    postgres::execute(replica, &subscription).await?;
    Ok(RunningStore {
        server,
        protocol: StoreProtocol::Postgres,
        processes: vec![follower, leader],
        replica: Some(relay.into_replica(replica, 1)),
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WalLevel {
    /// Enough for recovery and physical replication.
    Default,
    /// Enough for logical replication too.
    Logical,
}

async fn start(
    installed: &StorePrograms,
    folder: &Path,
    wal_level: WalLevel,
    session: ProcessSession,
) -> anyhow::Result<(SocketAddr, ServerProcess)> {
    fs::create_dir(folder)?;
    let tether = Tether::postgres(session);
    if let Some(user) = tether.user {
        chown(folder, Some(user), Some(user))?;
        // The user `nobody` must be able to traverse the parent folder, which may be private.
        let above = folder.parent().context("the data folder has no parent")?;
        fs::set_permissions(above, Permissions::from_mode(0o711))?;
    }
    let data = folder.join("data");

    let mut command = installed.command("initdb", folder, tether)?;
    command.args(["--auth=trust", "--username=bench", "--encoding=UTF8", "--no-locale"]);
    command.args(["--no-sync", "--pgdata"]).arg(&data);
    let output = command.output()?;
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        let hint = "where this is root, user nobody must be able to reach that folder";
        bail!("cannot create a database in {}; {hint}:\n{text}", data.display());
    }

    let server = free_address();
    let mut command = installed.command("postgres", folder, tether)?;
    command.arg("-D").arg(&data).args(["-p", &server.port().to_string()]);
    let listen = format!("listen_addresses={}", server.ip());
    command.args(["-c", &listen, "-c", "unix_socket_directories="]);
    if wal_level == WalLevel::Logical {
        command.args(["-c", "wal_level=logical"]);
    }
    let mut process = ServerProcess::start("PostgreSQL", &mut command, &folder.join("log"));
    process.set_stop_signal(tether.signal);
    process.wait_answer(async || postgres::execute(server, "SELECT 1").await).await?;
    postgres::execute(server, POSTGRES_TABLE).await?;
    check_ready(server, &StoreProtocol::Postgres).await?;
    Ok((server, process))
}

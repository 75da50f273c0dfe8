//! Runs Postgres with a table of keys and `jsonb` values, alone or with a logical replica.

use std::os::unix::fs::chown;

use anyhow::bail;
use tombolo_harness::{ProcessSession, Tether, free_address};

use super::installed::StorePrograms;
use super::running::{CountingRelay, RunningStore, check_ready};
use crate::cluster::ServerProcess;
use crate::load::{StoreProtocol, postgres};

pub(crate) const POSTGRES_TABLE: &str =
    "CREATE TABLE bench (key text PRIMARY KEY, value jsonb NOT NULL)";

pub(super) async fn alone(installed: &StorePrograms) -> anyhow::Result<RunningStore> {
    start(installed, WalLevel::Default, ProcessSession::Own).await
}

/// Starts a server and a subscriber to its table.
pub(super) async fn replicated(installed: &StorePrograms) -> anyhow::Result<RunningStore> {
    let leader = start(installed, WalLevel::Logical, ProcessSession::Shared).await?;
    let replica = start(installed, WalLevel::Default, ProcessSession::Shared).await?;
    let relay = CountingRelay::start(&[("publisher", leader.server)])?;
    postgres::execute(leader.server, "CREATE PUBLICATION all_items FOR TABLE bench").await?;
    let publisher = relay.address("publisher")?;
    let subscription = format!(
        "CREATE SUBSCRIPTION all_items CONNECTION \
         'host={} port={} user=bench dbname=postgres' PUBLICATION all_items",
        publisher.ip(),
        publisher.port()
    );
    postgres::execute(replica.server, &subscription).await?;
    Ok(leader.with_replica(replica, relay))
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
    wal_level: WalLevel,
    session: ProcessSession,
) -> anyhow::Result<RunningStore> {
    let folder = &installed.data_folder()?;
    let tether = Tether::postgres(session);
    chown(folder, tether.user, tether.user)?;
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
    Ok(RunningStore::new(server, StoreProtocol::Postgres, process))
}

//! Runs Postgres with a table of keys and `jsonb` values, alone or with a logical replica.

use std::fs::{self, Permissions};
use std::net::SocketAddr;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::Path;

use anyhow::{Context as _, bail};
use rustix::process::{Signal, getuid};

use super::installed::Installed;
use super::running::{Relay, Running, ask};
use crate::cluster::{Process, free_address};
use crate::load::{Language, postgres};
use crate::tether::{Session, Tether};

const TABLE: &str = "CREATE TABLE bench (key text PRIMARY KEY, value jsonb NOT NULL)";

/// Postgres refuses to run as root, so root runs it as this user.
const NOBODY: u32 = 65_534;

/// Starts one server.
pub(super) async fn alone(installed: &Installed, folder: &Path) -> anyhow::Result<Running> {
    let (server, process) =
        start(installed, &folder.join("postgres"), Log::Default, Session::Own).await?;
    Ok(Running { server, language: Language::Postgres, processes: vec![process], copy: None })
}

/// Starts a server and a subscriber to its table.
pub(super) async fn replicated(installed: &Installed, folder: &Path) -> anyhow::Result<Running> {
    let (server, leader) =
        start(installed, &folder.join("publisher"), Log::Logical, Session::Shared).await?;
    let (replica, follower) =
        start(installed, &folder.join("subscriber"), Log::Default, Session::Shared).await?;
    let relay = Relay::start(&[("publisher", server)])?;
    postgres::execute(server, "CREATE PUBLICATION all_items FOR TABLE bench").await?;
    let publisher = relay.address("publisher")?;
    let subscription = format!(
        "CREATE SUBSCRIPTION all_items CONNECTION \
         'host={} port={} user=bench dbname=postgres' PUBLICATION all_items",
        publisher.ip(),
        publisher.port()
    );
    postgres::execute(replica, &subscription).await?;
    Ok(Running {
        server,
        language: Language::Postgres,
        processes: vec![follower, leader],
        copy: Some(relay.into_copy(replica, 1)),
    })
}

/// The setting `wal_level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Log {
    /// Enough for recovery and physical replication.
    Default,
    /// Enough for logical replication too.
    Logical,
}

async fn start(
    installed: &Installed,
    folder: &Path,
    log: Log,
    session: Session,
) -> anyhow::Result<(SocketAddr, Process)> {
    fs::create_dir(folder)?;
    let user = getuid().is_root().then_some(NOBODY);
    if let Some(user) = user {
        chown(folder, Some(user), Some(user))?;
        // The user `nobody` must be able to traverse the parent folder, which may be private.
        let above = folder.parent().context("a folder is in another")?;
        fs::set_permissions(above, Permissions::from_mode(0o711))?;
    }
    // Postgres leaks shared memory on SIGKILL, but not on SIGQUIT.
    let tether = Tether { signal: Signal::QUIT, user, session };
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

    let server = free_address()?;
    let mut command = installed.command("postgres", folder, tether)?;
    command.arg("-D").arg(&data).args(["-p", &server.port().to_string()]);
    let listen = format!("listen_addresses={}", server.ip());
    command.args(["-c", &listen, "-c", "unix_socket_directories="]);
    if log == Log::Logical {
        command.args(["-c", "wal_level=logical"]);
    }
    let process = Process::start("PostgreSQL", &mut command, folder.join("log"))?;
    let mut process = process.ended_by(tether.signal);
    process.wait_answer(async || postgres::execute(server, "SELECT 1").await).await?;
    postgres::execute(server, TABLE).await?;
    ask(server, &Language::Postgres).await?;
    Ok((server, process))
}

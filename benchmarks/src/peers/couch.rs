//! Runs pouchdb-server on `LevelDB`, alone or with a replica. It speaks `CouchDB`'s API.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use tombolo_harness::{ProcessSession, Tether, free_address};

use super::installed::StorePrograms;
use super::running::{CountingRelay, RunningStore};
use crate::cluster::ServerProcess;
use crate::http;
use crate::load::{DATABASE_PATH, KeyNumber, Revisions, StoreProtocol, WriteNumber, value};

/// The item count. Preloading as many as the other stores have would take too long.
pub(super) const DOCUMENTS: u32 = 10_000;
/// The batch size for preloading.
const BULK: u32 = 500;

/// Returns the version that `benchmarks/install-peers` installs.
pub(super) fn version() -> anyhow::Result<String> {
    let package: Value = serde_json::from_str(include_str!("../../peers/package.json"))?;
    let version = package["dependencies"]["pouchdb-server"].as_str();
    version.map(str::to_owned).context("pouchdb-server reports no version")
}

/// Starts one preloaded server.
pub(super) async fn alone(installed: &StorePrograms) -> anyhow::Result<RunningStore> {
    let (server, process) = start(installed, ProcessSession::Own).await?;
    Ok(RunningStore::new(server, StoreProtocol::Couch(fill(server).await?), process))
}

/// Starts a preloaded server and a continuous replica.
pub(super) async fn replicated(installed: &StorePrograms) -> anyhow::Result<RunningStore> {
    let (server, source) = start(installed, ProcessSession::Shared).await?;
    let (replica, target) = start(installed, ProcessSession::Shared).await?;
    let protocol = StoreProtocol::Couch(fill(server).await?);
    let relay = CountingRelay::start(&[("source", server)])?;
    let replication = json!({
        "source": format!("http://{}{DATABASE_PATH}", relay.address("source")?),
        "target": format!("http://{replica}{DATABASE_PATH}"),
        "continuous": true,
    });
    http::call(replica, "POST", "/_replicate", Some(&replication.to_string())).await?;
    let replica = RunningStore::new(replica, protocol.clone(), target);
    Ok(RunningStore::new(server, protocol, source).with_replica(replica, relay))
}

async fn start(
    installed: &StorePrograms,
    session: ProcessSession,
) -> anyhow::Result<(SocketAddr, ServerProcess)> {
    let folder = &installed.data_folder()?;
    let server = free_address();
    fs::write(folder.join("config.json"), r#"{"log":{"level":"error"}}"#)?;
    let mut command = installed.command("pouchdb-server", folder, Tether::kill(session))?;
    command.args(["--host", &server.ip().to_string(), "--port", &server.port().to_string()]);
    command.args(["--dir", "data", "--config", "config.json", "--no-stdout-logs"]);
    let mut process = ServerProcess::start("pouchdb-server", &mut command, &folder.join("output"));
    process.wait_ready(server, "/").await?;
    http::call(server, "PUT", DATABASE_PATH, None).await?;
    Ok((server, process))
}

/// Writes every document once, many at a time.
async fn fill(server: SocketAddr) -> anyhow::Result<Revisions> {
    // Results may come in a different order than the documents.
    let mut revisions = BTreeMap::new();
    for first in (0..DOCUMENTS).step_by(BULK as usize) {
        let documents = (first..first + BULK).map(|key| {
            let mut document: Value = serde_json::from_str(&value(WriteNumber(0)))?;
            document["_id"] = KeyNumber(key).to_string().into();
            anyhow::Ok(document)
        });
        let documents = json!({ "docs": documents.collect::<Result<Vec<_>, _>>()? });
        let path = format!("{DATABASE_PATH}/_bulk_docs");
        let written = http::call(server, "POST", &path, Some(&documents.to_string())).await?;
        let written = written.as_array().context("the response is not a list")?;
        for document in written {
            let (Some(id), Some(revision)) = (document["id"].as_str(), document["rev"].as_str())
            else {
                bail!("not written: {document}");
            };
            revisions.insert(id.to_owned(), revision.to_owned());
        }
    }
    Ok(Revisions::new(revisions.into_values().collect()))
}

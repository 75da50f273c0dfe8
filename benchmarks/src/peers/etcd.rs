//! Runs three etcd members. A majority makes each write durable before it is acknowledged.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::time::{Instant, sleep};
use tombolo_harness::{ProcessSession, Tether, free_address};

use super::installed::StorePrograms;
use super::running::{CountingRelay, RunningStore, check_ready};
use super::store::Copies;
use crate::cluster::ServerProcess;
use crate::http;
use crate::load::StoreProtocol;

const MEMBERS: [&str; 3] = ["one", "two", "three"];
const ELECTION_TIME_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Starts the members and directs writes to the leader. With copies, a relay counts their traffic.
pub(super) async fn start(
    installed: &StorePrograms,
    copies: Copies,
) -> anyhow::Result<RunningStore> {
    let mut places = Vec::new();
    for member in MEMBERS {
        places.push((member, free_address()));
    }
    let relay = (copies == Copies::Some).then(|| CountingRelay::start(&places)).transpose()?;
    let mut members = Vec::new();
    for (name, listens) in places {
        let advertised = relay.as_ref().map_or(Ok(listens), |relay| relay.address(name))?;
        members.push(EtcdMember { name, listens, advertised, client: free_address() });
    }
    let cluster: Vec<String> = members
        .iter()
        .map(|member| format!("{}=http://{}", member.name, member.advertised))
        .collect();
    let session = if copies == Copies::None { ProcessSession::Own } else { ProcessSession::Shared };
    let mut processes = Vec::new();
    for member in &members {
        processes.push(member.start(installed, &cluster.join(","), session)?);
    }
    for (process, member) in processes.iter_mut().zip(&members) {
        process
            .wait_answer(async || check_ready(member.client, &StoreProtocol::Etcd).await)
            .await?;
    }
    let server = leader(&members).await?;
    let other = members.iter().map(|member| member.client).find(|client| *client != server);
    let other = other.context("expected three etcd members")?;
    let copies = MEMBERS.len() as u64 - 1;
    let replica = relay.map(|relay| relay.into_replica(other, copies));
    Ok(RunningStore { server, protocol: StoreProtocol::Etcd, processes, replica })
}

struct EtcdMember {
    name: &'static str,
    /// The listen address for peers.
    listens: SocketAddr,
    advertised: SocketAddr,
    client: SocketAddr,
}

impl EtcdMember {
    fn start(
        &self,
        installed: &StorePrograms,
        cluster: &str,
        session: ProcessSession,
    ) -> anyhow::Result<ServerProcess> {
        let folder = installed.data_folder()?;
        let mut command = installed.command("etcd", &folder, Tether::kill(session))?;
        let url = |address| format!("http://{address}");
        command.args(["--name", self.name, "--data-dir", "data", "--log-level", "error"]);
        command.args(["--logger", "zap", "--initial-cluster", cluster]);
        command.args(["--listen-client-urls", &url(self.client)]);
        command.args(["--advertise-client-urls", &url(self.client)]);
        command.args(["--listen-peer-urls", &url(self.listens)]);
        command.args(["--initial-advertise-peer-urls", &url(self.advertised)]);
        Ok(ServerProcess::start(&format!("etcd {}", self.name), &mut command, &folder.join("log")))
    }
}

/// Waits for a leader and returns its client address.
async fn leader(members: &[EtcdMember]) -> anyhow::Result<SocketAddr> {
    let started = Instant::now();
    loop {
        for member in members {
            let path = "/v3/maintenance/status";
            let status = http::call(member.client, "POST", path, Some("{}")).await?;
            let leader = &status["leader"];
            let own = &status["header"]["member_id"];
            if leader.is_string() && leader == own {
                return Ok(member.client);
            }
        }
        ensure!(started.elapsed() < ELECTION_TIME_MAX, "etcd has no leader");
        sleep(POLL_INTERVAL).await;
    }
}

//! Runs the users, which are one Node.js program with the real clients, and reads their counts.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;
use serde::Deserialize;
use serde_json::json;
use tokio::time::sleep;
use tombolo_harness::{ProcessSession, Tether};

use super::plan::{EndurancePlan, redis_address};
use crate::cluster::{BenchCluster, ServerProcess, poll};
use crate::{binary, http, report};

/// The timeout for preparing the users, and for their checks.
const PHASE_TIMEOUT: Duration = Duration::from_mins(15);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct Users {
    pub(super) process: ServerProcess,
    control: SocketAddr,
}

/// The users' counts since their start.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct UserCounts {
    /// `preparing`, `running` or `checked`.
    pub(super) phase: String,
    /// The writes of each user.
    pub(super) writes: BTreeMap<String, WriteCounts>,
    /// The refusals for lack of room by each region.
    pub(super) refusals: Vec<u64>,
    /// Refusals and failed calls, by user and cause.
    pub(super) errors: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct WriteCounts {
    pub(super) due: u64,
    pub(super) acknowledged: u64,
}

impl UserCounts {
    pub(super) fn acknowledged(&self) -> u64 {
        self.writes.values().map(|writes| writes.acknowledged).sum()
    }
}

/// Builds the program in cargo's target directory, and returns its path.
pub(super) fn build() -> anyhow::Result<PathBuf> {
    report::progress("building the users");
    let script = binary::workspace().join("benchmarks/users/build");
    let folder = binary::target_dir()?.join("benchmarks/users");
    let built = binary::run_to_end(Command::new(script).arg(&folder));
    built.context("cannot build the users, which need Node 20.19 and npm")?;
    Ok(folder.join("build/main.js"))
}

impl Users {
    /// Starts the program, and waits until its load begins.
    pub(super) async fn start(
        program: &Path,
        folder: &Path,
        plan: &EndurancePlan,
        cluster: &BenchCluster,
        token: &str,
    ) -> anyhow::Result<Self> {
        let regions = cluster.regions.iter().map(|region| {
            json!({
                "api": format!("http://{}", region.api),
                "admin": format!("http://{}", region.admin),
                "redis_port": redis_address(region.api).port(),
            })
        });
        let orders = json!({
            "regions": regions.collect::<Vec<_>>(),
            "token": token,
            "control_port": plan.control_port(),
            "period_s": plan.period.as_secs(),
            "shop_rate": plan.shop_rate,
            "cache_rate": plan.cache_rate,
            "devices": plan.devices,
        });
        let mut command = Tether::kill(ProcessSession::Shared).command("node");
        command.arg(program).env("TOMBOLO_PLAN", orders.to_string());
        let log = folder.join("users.log");
        let process = ServerProcess::start("the users' program", &mut command, &log);
        let control = SocketAddr::from((Ipv4Addr::LOCALHOST, plan.control_port()));
        let mut users = Self { process, control };
        users.process.wait_ready(control, "/").await?;
        users.wait_phase("running").await?;
        Ok(users)
    }

    pub(super) async fn counts(&mut self) -> anyhow::Result<UserCounts> {
        let answer = http::call(self.control, "GET", "/", None).await;
        if answer.is_err() {
            // A process closes its sockets before it ends, and its log says more than the broken connection.
            sleep(Duration::from_secs(1)).await;
            self.process.check_running()?;
        }
        serde_json::from_value(answer?).context("the users' answer has no counts")
    }

    /// Ends the load. Fails unless every region comes to hold the acknowledged writes.
    pub(super) async fn finish(&mut self) -> anyhow::Result<UserCounts> {
        http::call(self.control, "POST", "/", None).await?;
        self.wait_phase("checked").await
    }

    async fn wait_phase(&mut self, phase: &str) -> anyhow::Result<UserCounts> {
        let has_begun = async || Ok(self.counts().await?.phase == phase);
        let begun = poll(POLL_INTERVAL, PHASE_TIMEOUT, has_begun).await;
        begun.with_context(|| format!("the users are not {phase}"))?;
        self.counts().await
    }
}

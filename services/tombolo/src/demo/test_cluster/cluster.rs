//! A running test cluster and its commands. Each command returns once it has taken effect.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tempfile::TempDir;
use tombolo_causality::RegionId;
use tombolo_settings::{Jwt, Settings};
use tombolo_wan::Wan;

use super::convergence::{Condition, Observer, POLL_INTERVAL, RunningRegion};
use super::issuer::Issuer;
use super::options::ClusterOptions;
use super::ports::ReservedPorts;
use super::process::RegionProcess;
use crate::demo::plan::{DemoPlan, DemoRegion};
use crate::demo::security;

/// The time for regions to start and to connect.
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// The longest delay before a region dials again. A test should not wait seconds for a healed link.
const BACKOFF: Duration = Duration::from_millis(200);

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum ClusterCommand {
    Cut(Vec<String>),
    Heal(Vec<String>),
    Stop(String),
    Kill(String),
    Restart(String),
    Converged { timeout_ms: u64 },
    SignJwt(Map<String, Value>),
    PutSpaces(Map<String, Value>),
}

/// The ends of a link, the lesser first.
type Link = (RegionId, RegionId);

/// It has no `Debug`, because it holds a secret.
pub(in crate::demo) struct TestCluster {
    /// This field is dropped first, so no region writes while the folder is deleted.
    processes: Vec<RegionProcess>,
    plan: DemoPlan,
    relay: Wan,
    cuts: BTreeSet<Link>,
    token: Option<String>,
    ca_file: Option<PathBuf>,
    issuer: Issuer,
    jwt: Jwt,
    observer: Observer,
    _folder: TempDir,
    _ports: ReservedPorts,
}

impl TestCluster {
    pub(in crate::demo) async fn start(options: &ClusterOptions) -> anyhow::Result<Self> {
        let mut cluster = Self::prepare(options)?;
        for process in &mut cluster.processes {
            process.spawn()?;
        }
        cluster.wait_until(Condition::Elected, START_TIMEOUT).await?;
        cluster.put_spaces(options.spaces.clone()).await?;
        Ok(cluster)
    }

    /// Reserves the ports, starts the relay and writes the regions' files.
    fn prepare(options: &ClusterOptions) -> anyhow::Result<Self> {
        let private = Permissions::from_mode(0o700);
        let folder =
            tempfile::Builder::new().prefix("tombolo-test-").permissions(private).tempdir();
        let folder = folder.context("cannot create a temporary directory")?;
        let mut demo = options.demo(folder.path())?;
        let count = demo.regions.len();
        let ports =
            match options.preferred_base_port.and_then(|base| ReservedPorts::at(base, count)) {
                Some(ports) => ports,
                None => ReservedPorts::within(options.ports.as_deref(), count)?,
            };
        demo.base_port = ports.base;
        let plan = DemoPlan::new(&demo)?;
        let addresses: Vec<_> = plan.regions.iter().map(|region| region.replication).collect();
        let relay = plan.start_relay(&addresses)?;
        let mut all = plan.settings(&addresses, Some(&relay))?;
        fs::create_dir(plan.backups())?;
        for settings in &all {
            fs::create_dir(&settings.region.data_dir)?;
        }
        let token = if options.tls {
            security::secure(plan.data_dir(), &mut all)?.map(|credentials| credentials.token)
        } else if options.tokens {
            Some(security::require_tokens(&mut all)?)
        } else {
            None
        };
        let issuer = Issuer::create(plan.data_dir())?;
        let mut jwt = Jwt::default();
        let mut processes = Vec::new();
        for (region, mut settings) in plan.regions.iter().zip(all) {
            settings.replication.backoff_max = BACKOFF;
            if token.is_some() {
                issuer.configure(&mut settings.jwt);
            }
            let file = plan.settings_file(region);
            fs::write(&file, options.settings_text(&settings)?)?;
            jwt = Settings::load(&file, [])?.jwt;
            processes.push(RegionProcess::new(*region, file));
        }
        let ca_file = options.tls.then(|| security::ca_file(plan.data_dir()));
        let observer = Observer::new(ca_file.as_deref(), token.clone())?;
        Ok(Self {
            processes,
            plan,
            relay,
            cuts: BTreeSet::new(),
            token,
            ca_file,
            issuer,
            jwt,
            observer,
            _folder: folder,
            _ports: ports,
        })
    }

    pub(in crate::demo) fn regions(&self) -> &[DemoRegion] {
        &self.plan.regions
    }

    /// Returns the cluster's temporary directory.
    pub(in crate::demo) fn directory(&self) -> &Path {
        self.plan.data_dir()
    }

    /// Waits until all running regions have the same changes and data.
    pub(in crate::demo) async fn converge(&mut self, timeout: Duration) -> anyhow::Result<()> {
        self.wait_until(Condition::Converged, timeout).await
    }

    pub(super) fn describe(&self) -> Value {
        let redis_scheme = if self.plan.is_secure { "rediss" } else { "redis" };
        let describe = |process: &RegionProcess| {
            json!({
                "name": process.region.name.as_str(),
                "url": self.plan.url(process.region.api),
                "admin_url": self.plan.url(process.region.admin),
                "redis_url": format!("{redis_scheme}://{}", process.region.redis),
                "pid": process.pid(),
            })
        };
        json!({
            "regions": self.processes.iter().map(describe).collect::<Value>(),
            "directory": self.plan.data_dir().to_string_lossy(),
            "token": self.token,
            "ca": self.ca_file.as_ref().map(|file| file.to_string_lossy()),
        })
    }

    /// Executes the command in `line`, and returns its answer.
    pub(super) async fn execute(&mut self, line: &str) -> anyhow::Result<Value> {
        match serde_json::from_str(line).context("invalid command")? {
            ClusterCommand::Cut(ends) => {
                for (from, to) in self.links(&ends)? {
                    self.relay.cut(from.as_str(), to.as_str())?;
                    self.cuts.insert((from, to));
                }
            }
            ClusterCommand::Heal(ends) => {
                for (from, to) in self.links(&ends)? {
                    self.relay.heal(from.as_str(), to.as_str())?;
                    self.cuts.remove(&(from, to));
                }
                self.wait_until(Condition::Linked, START_TIMEOUT).await?;
            }
            ClusterCommand::Stop(name) => {
                self.process(&name)?.stop().await?;
                self.discard_held_bytes(&name)?;
            }
            ClusterCommand::Kill(name) => {
                self.process(&name)?.kill()?;
                self.discard_held_bytes(&name)?;
            }
            ClusterCommand::Restart(name) => {
                let process = self.process(&name)?;
                process.stop().await?;
                process.spawn()?;
                self.wait_until(Condition::Linked, START_TIMEOUT).await?;
            }
            ClusterCommand::Converged { timeout_ms } => {
                self.converge(Duration::from_millis(timeout_ms)).await?;
            }
            ClusterCommand::PutSpaces(goals) => self.put_spaces(goals).await?,
            ClusterCommand::SignJwt(claims) => {
                return Ok(json!({"jwt": self.issuer.sign(claims, &self.jwt)?}));
            }
        }
        Ok(self.describe())
    }

    async fn put_spaces(&mut self, goals: Map<String, Value>) -> anyhow::Result<()> {
        for (name, goal) in goals {
            let space = name.parse().with_context(|| format!("invalid space {name:?}"))?;
            let observer = self.observer.clone();
            let region = self.running().into_iter().next().context("no region runs")?;
            tokio::task::spawn_blocking(move || observer.put_space(&region, space, &goal))
                .await??;
            self.wait_until(Condition::Elected, START_TIMEOUT).await?;
        }
        Ok(())
    }

    fn process(&mut self, name: &str) -> anyhow::Result<&mut RegionProcess> {
        let found = self.processes.iter_mut().find(|process| process.region.name.as_str() == name);
        found.with_context(|| format!("the cluster has no region {name:?}"))
    }

    /// Returns the links that have all of `ends`: one link, those of one region, or all.
    fn links(&mut self, ends: &[String]) -> anyhow::Result<Vec<Link>> {
        let mut named = BTreeSet::new();
        for end in ends {
            let is_new = named.insert(self.process(end)?.region.name);
            ensure!(is_new && named.len() <= 2, "a link joins two different regions");
        }
        let regions = || self.plan.regions.iter().map(|region| region.name);
        let pairs = regions().flat_map(|from| regions().map(move |to| (from, to)));
        Ok(pairs
            .filter(|(from, to)| from < to && named.iter().all(|end| end == from || end == to))
            .collect())
    }

    /// Empties the cut links of a region that has ended. Healing them would deliver its last writes.
    fn discard_held_bytes(&self, name: &str) -> anyhow::Result<()> {
        for (from, to) in &self.cuts {
            if from.as_str() == name || to.as_str() == name {
                self.relay.sever(from.as_str(), to.as_str())?;
            }
        }
        Ok(())
    }

    fn running(&self) -> Vec<RunningRegion> {
        let running = self.processes.iter().filter(|process| process.pid().is_some());
        let names: Vec<_> = running.clone().map(|process| process.region.name).collect();
        let describe = |process: &RegionProcess| {
            let name = process.region.name;
            let mut peers = names.clone();
            peers.retain(|&peer| !self.cuts.contains(&(name.min(peer), name.max(peer))));
            RunningRegion { name, admin_url: self.plan.url(process.region.admin), peers }
        };
        running.map(describe).collect()
    }

    async fn wait_until(&mut self, condition: Condition, timeout: Duration) -> anyhow::Result<()> {
        let began = Instant::now();
        loop {
            self.processes.iter_mut().try_for_each(RegionProcess::check)?;
            let observer = self.observer.clone();
            let regions = self.running();
            let checked =
                tokio::task::spawn_blocking(move || observer.check(condition, &regions)).await?;
            if checked.is_ok() || began.elapsed() >= timeout {
                let hint = if self.cuts.is_empty() { "" } else { ", while a link is cut" };
                return checked.with_context(|| format!("gave up after {timeout:?}{hint}"));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

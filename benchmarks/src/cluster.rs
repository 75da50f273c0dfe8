//! Runs regions as processes of the real binary and reaches them through their listeners.
//!
//! Settings keep their defaults, except for names, addresses and a benchmark's deliberate changes. Dropping a
//! handle ends its process.

mod distance;
mod process;
mod quota;
mod region;
mod secure;
mod threads;
mod tree;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tombolo_harness::settings::cluster_settings;
use tombolo_harness::{ProcessSession, free_address};
use tombolo_settings::Settings;

use crate::run::BenchSite;
use crate::{http, load};
pub(crate) use distance::{EmulatedWan, NetworkOptions, one_way, one_way_min};
pub(crate) use process::{ServerProcess, wait_tree_idle};
pub(crate) use quota::CpuQuota;
pub(crate) use region::BenchRegion;
pub(crate) use threads::ThreadUsage;
pub(crate) use tree::{own_cpu, tree_cpu};

/// The places of the demo.
pub(crate) const PLACES: [&str; 9] = [
    "us-east",
    "eu-west",
    "ap-southeast",
    "us-west",
    "eu-central",
    "ap-northeast",
    "sa-east",
    "au-southeast",
    "ap-south",
];
const LINK_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The last applied sequence of each replica.
pub(crate) type ReportedVector = BTreeMap<String, u64>;

/// One or more regions that know one another.
#[derive(Debug)]
pub(crate) struct BenchCluster {
    /// The regions, in the order of the given names.
    pub(crate) regions: Vec<BenchRegion>,
}

impl BenchCluster {
    /// Starts one region per name in a new folder, waits for all links and creates the benchmark table.
    pub(crate) async fn start(
        site: &BenchSite,
        names: &[&str],
        adjust: impl Fn(&mut Settings),
    ) -> anyhow::Result<Self> {
        let site = &site.nested()?;
        let mut settings = cluster_settings(names, site.folder(), free_address);
        settings.iter_mut().for_each(adjust);
        let cluster = Self::run(site, settings, ProcessSession::Shared).await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        Ok(cluster)
    }

    /// Does the same for a single region.
    pub(crate) async fn start_one(
        site: &BenchSite,
        name: &str,
        adjust: impl Fn(&mut Settings),
    ) -> anyhow::Result<BenchRegion> {
        Ok(Self::start(site, &[name], adjust).await?.regions.remove(0))
    }

    /// Starts a single region in its own process session and creates the benchmark table.
    pub(crate) async fn start_alone(site: &BenchSite, name: &str) -> anyhow::Result<BenchRegion> {
        let site = &site.nested()?;
        let settings = cluster_settings(&[name], site.folder(), free_address);
        let cluster = Self::run(site, settings, ProcessSession::Own).await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        cluster.regions.into_iter().next().context("the cluster has no regions")
    }

    /// Starts one region per place in `names`, with the real latencies between them. Creates no table.
    pub(crate) async fn start_apart(
        site: &BenchSite,
        names: &[&str],
        network: NetworkOptions,
    ) -> anyhow::Result<(Self, EmulatedWan)> {
        Self::start_apart_with(site, names, network, |_| {}).await
    }

    /// Does the same with adjusted settings.
    pub(crate) async fn start_apart_with(
        site: &BenchSite,
        names: &[&str],
        network: NetworkOptions,
        adjust: impl Fn(&mut Settings),
    ) -> anyhow::Result<(Self, EmulatedWan)> {
        let site = &site.nested()?;
        let mut settings = cluster_settings(names, site.folder(), free_address);
        settings.iter_mut().for_each(adjust);
        let distance = EmulatedWan::between(&mut settings, network)?;
        Ok((Self::run(site, settings, ProcessSession::Shared).await?, distance))
    }

    /// Creates the table at `path` with the data type's default resolver.
    pub(crate) async fn define(&self, path: &str, data_type: &str) -> anyhow::Result<()> {
        self.define_with(path, &json!({ "type": data_type })).await
    }

    /// Creates the table at `path` with a whole definition.
    pub(crate) async fn define_with(&self, path: &str, definition: &Value) -> anyhow::Result<()> {
        let [first, ..] = self.regions.as_slice() else { bail!("the cluster has no regions") };
        let definition = definition.to_string();
        http::call_as(&first.credentials, first.api, "PUT", path, Some(&definition)).await.map(drop)
    }

    async fn run(
        site: &BenchSite,
        settings: Vec<Settings>,
        session: ProcessSession,
    ) -> anyhow::Result<Self> {
        let mut regions = Vec::new();
        for settings in settings {
            regions.push(BenchRegion::start(site, settings, session)?);
        }
        for region in &mut regions {
            region.wait_ready().await?;
        }
        let cluster = Self { regions };
        cluster.wait_linked().await?;
        Ok(cluster)
    }

    /// Returns true if all regions have applied the same changes.
    pub(crate) async fn is_converged(&self) -> anyhow::Result<bool> {
        let mut vectors = Vec::new();
        for region in &self.regions {
            vectors.push(region.vector().await?);
        }
        Ok(vectors.windows(2).all(|pair| pair[0] == pair[1]))
    }

    /// Waits until the regions converge. Fails after `timeout`.
    pub(crate) async fn wait_converged(&self, timeout: Duration) -> anyhow::Result<()> {
        let converged = poll(POLL_INTERVAL, timeout, async || self.is_converged().await);
        converged.await.context("the regions did not converge")
    }

    /// Waits until all regions have finished their background work.
    pub(crate) async fn wait_idle(&self) -> anyhow::Result<()> {
        for region in &self.regions {
            region.process.wait_idle().await?;
        }
        Ok(())
    }

    /// Returns the CPU time of each of `count` writes in the first two regions, in µs, with their background work.
    pub(crate) async fn cpu_us_each<T>(
        &self,
        count: u32,
        writes: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<[f64; 2]> {
        let settled_cpu = async || {
            self.wait_converged(Duration::from_mins(1)).await?;
            self.wait_idle().await?;
            anyhow::Ok([self.regions[0].process.cpu()?, self.regions[1].process.cpu()?])
        };
        let before = settled_cpu().await?;
        writes.await?;
        let after = settled_cpu().await?;
        let spent = [0, 1].map(|nth| after[nth].saturating_sub(before[nth]));
        Ok(spent.map(|cpu| cpu.as_secs_f64() * 1e6 / f64::from(count)))
    }

    /// Fails unless all regions hold the same items. The regions must have converged.
    pub(crate) async fn check_digests(&self) -> anyhow::Result<()> {
        let mut digests = Vec::new();
        let mut shown = Vec::new();
        for region in &self.regions {
            let digest = region.get("/v1/digests").await?;
            shown.push(format!("{}: {digest}", region.name()));
            ensure!(digest["digest"].is_string(), "the response has no digest: {digest}");
            digests.push(digest);
        }
        let are_equal = digests.windows(2).all(|pair| pair[0] == pair[1]);
        let shown = shown.join("\n");
        ensure!(are_equal, "the regions have the same changes, but different items:\n{shown}");
        Ok(())
    }

    pub(crate) async fn wait_linked(&self) -> anyhow::Result<()> {
        for region in &self.regions {
            let check = async || {
                let links = region.links().await?;
                let are_up = links.iter().all(|link| link.state == "up");
                ensure!(are_up, "{}: {links:?}", region.name());
                Ok(())
            };
            retry(POLL_INTERVAL, LINK_TIMEOUT, check).await.context("the links are not ready")?;
        }
        Ok(())
    }
}

/// Repeats `attempt` every `interval` until it succeeds. Returns its last error after `timeout`.
pub(crate) async fn retry<T>(
    interval: Duration,
    timeout: Duration,
    attempt: impl AsyncFn() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let started = Instant::now();
    loop {
        match attempt().await {
            Err(_) if started.elapsed() < timeout => sleep(interval).await,
            result => return result,
        }
    }
}

/// Checks every `interval` until `is_done`. Fails after `timeout`.
pub(crate) async fn poll(
    interval: Duration,
    timeout: Duration,
    mut is_done: impl AsyncFnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let started = Instant::now();
    while !is_done().await? {
        ensure!(started.elapsed() < timeout, "gave up after {timeout:?}");
        sleep(interval).await;
    }
    Ok(())
}

//! Runs regions as processes of the real binary and reaches them through their listeners.
//!
//! Settings keep their defaults, except for names, addresses and a benchmark's deliberate changes. Dropping a
//! handle ends its process.

mod distance;
mod process;
mod region;
mod secure;
mod tree;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use tokio::time::{Instant, sleep};
use tombolo_harness::settings::cluster_settings;
use tombolo_harness::{ProcessSession, free_address};
use tombolo_settings::Settings;

use crate::binary::Binary;
use crate::{http, load};
pub(crate) use distance::{EmulatedWan, NetworkOptions, one_way, one_way_min};
pub(crate) use process::ServerProcess;
pub(crate) use region::BenchRegion;
pub(crate) use tree::own_cpu;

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
    /// Starts one region per name in `folder`, waits for all links and creates the benchmark table.
    pub(crate) async fn start(
        binary: &Binary,
        folder: &Path,
        names: &[&str],
        adjust: impl Fn(&mut Settings),
    ) -> anyhow::Result<Self> {
        let mut settings = cluster_settings(names, folder, free_address);
        settings.iter_mut().for_each(adjust);
        let cluster = Self::run(binary, folder, settings, ProcessSession::Shared).await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        Ok(cluster)
    }

    /// Starts a single region in its own process session and creates the benchmark table.
    pub(crate) async fn start_alone(
        binary: &Binary,
        folder: &Path,
        name: &str,
    ) -> anyhow::Result<BenchRegion> {
        let settings = cluster_settings(&[name], folder, free_address);
        let cluster = Self::run(binary, folder, settings, ProcessSession::Own).await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        cluster.regions.into_iter().next().context("the cluster has no regions")
    }

    /// Starts one region per place in `names`, with the real latencies between them. Creates no table.
    pub(crate) async fn start_apart(
        binary: &Binary,
        folder: &Path,
        names: &[&str],
        network: NetworkOptions,
    ) -> anyhow::Result<(Self, EmulatedWan)> {
        let mut settings = cluster_settings(names, folder, free_address);
        let distance = EmulatedWan::between(&mut settings, network)?;
        Ok((Self::run(binary, folder, settings, ProcessSession::Shared).await?, distance))
    }

    /// Creates the table at `path` with the data type's default resolver.
    pub(crate) async fn define(&self, path: &str, data_type: &str) -> anyhow::Result<()> {
        let [first, ..] = self.regions.as_slice() else { bail!("the cluster has no regions") };
        let definition = serde_json::json!({ "type": data_type }).to_string();
        http::call_as(&first.credentials, first.api, "PUT", path, Some(&definition)).await.map(drop)
    }

    async fn run(
        binary: &Binary,
        folder: &Path,
        settings: Vec<Settings>,
        session: ProcessSession,
    ) -> anyhow::Result<Self> {
        let mut regions = Vec::new();
        for settings in settings {
            regions.push(BenchRegion::start(binary, folder, settings, session)?);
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

    /// Fails unless all regions hold the same items. The regions must have converged.
    pub(crate) async fn check_digests(&self) -> anyhow::Result<()> {
        let mut digests = Vec::new();
        let mut shown = Vec::new();
        for region in &self.regions {
            let digest =
                http::call_as(&region.credentials, region.admin, "GET", "/v1/digests", None)
                    .await?;
            shown.push(format!("{}: {digest}", region.name()));
            if digest["digest"].as_str().is_none() {
                bail!("the response has no digest: {digest}");
            }
            digests.push(digest);
        }
        if digests.windows(2).any(|pair| pair[0] != pair[1]) {
            bail!(
                "the regions applied the same changes, but hold different items:\n{}",
                shown.join("\n")
            );
        }
        Ok(())
    }

    pub(crate) async fn wait_linked(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        for region in &self.regions {
            while !region.links().await?.iter().all(|link| link.state == "up") {
                if started.elapsed() > LINK_TIMEOUT {
                    let links = region.links().await?;
                    bail!(
                        "the links of {} are not ready after {LINK_TIMEOUT:?}: {links:?}",
                        region.name()
                    );
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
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

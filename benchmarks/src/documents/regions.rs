//! Runs three regions with TLS, tokens and an indexed table of orders. The first region takes all writes.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use rustix::process::Signal;
use serde_json::json;
use tombolo_harness::escaped;
use tombolo_settings::Settings;

use super::times::{CpuTimes, TimedStore};
use super::{OTHER_THREADS, group_of};
use crate::cluster::{BenchCluster, BenchRegion, EmulatedWan, ThreadUsage, retry};
use crate::http::{self, ClientCredentials};
use crate::load::order::STATUSES;
use crate::load::{KeyNumber, StoreProtocol, TABLE_PATH, WriteNumber};
use crate::pair::REGIONS;
use crate::run::BenchSite;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Debug)]
pub(super) struct OrderRegions {
    pub(super) cluster: BenchCluster,
    /// The application's credentials.
    credentials: ClientCredentials,
    /// The relay between the regions, if they are apart.
    _distance: Option<EmulatedWan>,
}

impl OrderRegions {
    pub(super) async fn start(
        site: &BenchSite,
        adjust: impl Fn(&mut Settings),
    ) -> anyhow::Result<Self> {
        let (cluster, credentials) = BenchCluster::start_secure(site, &REGIONS, adjust).await?;
        Self { cluster, credentials, _distance: None }.with_table().await
    }

    /// Starts the regions at their real distances.
    pub(super) async fn start_apart(site: &BenchSite) -> anyhow::Result<Self> {
        let (cluster, credentials, wan) = BenchCluster::start_secure_apart(site, &REGIONS).await?;
        Self { cluster, credentials, _distance: Some(wan) }.with_table().await
    }

    async fn with_table(self) -> anyhow::Result<Self> {
        let cluster = &self.cluster;
        let indexes = json!({ "by_status": { "fields": ["/status"] } });
        let table = json!({ "type": "document", "indexes": indexes });
        // Regions under valgrind can be too slow to confirm the first attempt.
        retry(RETRY_INTERVAL, CONVERGENCE_TIMEOUT, || cluster.define_with(TABLE_PATH, &table))
            .await?;
        cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        Ok(self)
    }

    pub(super) fn writer(&self) -> &BenchRegion {
        &self.cluster.regions[0]
    }

    /// Stops the regions, so that their heartbeats take no CPU time from the other store.
    pub(super) fn suspend(&self) {
        self.cluster.regions.iter().for_each(|region| region.process.signal(Signal::STOP));
    }

    /// Continues the regions, and waits until their links are up again.
    pub(super) async fn resume(&self) -> anyhow::Result<()> {
        self.cluster.regions.iter().for_each(|region| region.process.signal(Signal::CONT));
        self.wait_idle().await?;
        self.cluster.wait_linked().await
    }

    /// Fails unless the digests are equal, and each region's index finds all `items` by their status.
    pub(super) async fn check_copies(&self, items: u32) -> anyhow::Result<()> {
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        self.cluster.check_digests().await?;
        for region in &self.cluster.regions {
            let mut found = 0;
            for status in STATUSES {
                found += self.count_with_status(region, status).await?;
            }
            let name = region.name();
            ensure!(found == u64::from(items), "the index of {name} has {found} of {items} orders");
        }
        Ok(())
    }

    /// Counts the orders that the index finds by `status`, and that have this status.
    async fn count_with_status(&self, region: &BenchRegion, status: &str) -> anyhow::Result<u64> {
        let filter = escaped(&json!({ "status": status }).to_string());
        let first =
            format!("{TABLE_PATH}/indexes/by_status?equal={status}&count=true&filter={filter}");
        let mut path = first.clone();
        let mut count = 0;
        loop {
            let page = http::call_as(&self.credentials, region.api, "GET", &path, None).await?;
            count += page["count"].as_u64().context("a page has no count")?;
            let Some(next) = page["next"].as_str() else { return Ok(count) };
            path = format!("{first}&cursor={}", escaped(next));
        }
    }
}

impl TimedStore for OrderRegions {
    fn server(&self) -> SocketAddr {
        self.writer().api
    }

    fn protocol(&self) -> StoreProtocol {
        StoreProtocol::TomboloOrders(self.credentials.clone())
    }

    async fn wait_idle(&self) -> anyhow::Result<()> {
        let regions = self.cluster.regions.iter();
        try_join_all(regions.map(|region| region.process.wait_idle())).await.map(drop)
    }

    async fn has_caught_up(&self) -> anyhow::Result<bool> {
        let flushed =
            try_join_all(self.cluster.regions.iter().map(BenchRegion::is_flushed)).await?;
        Ok(!flushed.contains(&false) && self.cluster.is_converged().await?)
    }

    fn cpu(&self) -> anyhow::Result<CpuTimes> {
        let mut cpu = CpuTimes::default();
        for (seconds, region) in cpu.servers.iter_mut().zip(&self.cluster.regions) {
            *seconds = region.process.cpu()?.as_secs_f64();
        }
        for thread in ThreadUsage::read(self.writer().process.pid())? {
            cpu.threads[group_of(&thread.name)] += thread.cpu.as_secs_f64();
        }
        // Some of the other threads have ended, so only the process knows their time.
        let named: f64 = cpu.threads[..OTHER_THREADS].iter().sum();
        cpu.threads[OTHER_THREADS] = cpu.servers[0] - named;
        Ok(cpu)
    }

    async fn read_back(&self, written: &[(KeyNumber, WriteNumber)]) -> anyhow::Result<()> {
        let protocol = self.protocol();
        for region in &self.cluster.regions {
            protocol.read_back(region.api, written).await.context(region.name().to_owned())?;
        }
        Ok(())
    }
}

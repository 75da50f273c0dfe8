//! Compares the durable writes of two clusters, which take turns under the same load.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use serde_json::json;
use tokio::time::Instant;
use tombolo_harness::free_address;

use crate::cluster::BenchCluster;
use crate::http;
use crate::load::{BenchLoad, LoadLength, StoreProtocol};
use crate::report::{BenchReport, Percentiles, ReportTable, median};
use crate::run::BenchSite;

/// All regions; the first is written to.
pub(crate) const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
const COLUMNS: [(&str, usize); 4] = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("level after s", 2)];
const WARM_UP: Duration = Duration::from_secs(1);
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(2);

pub(crate) struct ClusterPair {
    /// The title in the report.
    pub(crate) title: &'static str,
    /// The baseline, and then the cluster that is compared with it.
    pub(crate) sides: [ComparedCluster; 2],
    pub(crate) keys: u32,
    pub(crate) rounds: u32,
    pub(crate) measured: Duration,
}

pub(crate) struct ComparedCluster {
    pub(crate) name: &'static str,
    pub(crate) cluster: BenchCluster,
    pub(crate) protocol: StoreProtocol,
}

impl ClusterPair {
    /// Measures both sides and adds them to `report`. Returns each round's rate ÷ that of the baseline.
    pub(crate) async fn measure(self, report: &mut BenchReport) -> anyhow::Result<Vec<f64>> {
        let Self { keys, measured, .. } = self;
        for side in &self.sides {
            side.load(BenchLoad::fill(side.server(), keys)).await?;
        }
        let mut trial = 0;
        let turn = async |index: usize| {
            let side = &self.sides[index];
            trial += 1;
            let length = LoadLength::Time { warm_up: WARM_UP, measured };
            side.load(BenchLoad::put(side.server(), keys, trial, length)).await
        };
        let rounds = report.surroundings.rounds(self.title, self.rounds, 2, turn).await?;
        let mut table = ReportTable::new("PUT, 64 connections", COLUMNS);
        for (index, side) in self.sides.iter().enumerate() {
            let figure = |column: usize| median(rounds.iter().map(|round| round[index][column]));
            table.push(side.name, (0..COLUMNS.len()).map(figure));
        }
        let text = "Durable writes of 100 bytes. All regions and the load share the machine. Level after: how \
                    long after the last write the peers showed all of them, which /s leaves out. Each \
                    figure is the median of the rounds.";
        report.push(self.title, text, table);
        Ok(rounds.iter().map(|round| round[1][0] / round[0][0]).collect())
    }
}

impl ComparedCluster {
    /// Starts the first `regions` with default settings.
    pub(crate) async fn start(
        name: &'static str,
        site: &BenchSite,
        regions: usize,
    ) -> anyhow::Result<Self> {
        let cluster = BenchCluster::start(site, &REGIONS[..regions], |_| {}).await?;
        Ok(Self { name, cluster, protocol: StoreProtocol::Tombolo })
    }

    /// Starts all regions. The first takes Redis's commands, and forwards them to their `semi_sync` home.
    pub(crate) async fn start_forwarding_redis(
        name: &'static str,
        site: &BenchSite,
    ) -> anyhow::Result<Self> {
        let cluster = BenchCluster::start(site, &REGIONS, |settings| {
            settings.listen.redis = Some(free_address());
        })
        .await?;
        let strategy = json!({"mode": "leader_follower", "home": REGIONS[1], "acks": "semi_sync"});
        let database = json!({"type": "redis", "consistency": "strong", "strategy": strategy});
        let api = cluster.regions[0].api;
        http::call(api, "PUT", "/v1/tables/redis-0", Some(&database.to_string())).await?;
        Ok(Self { name, cluster, protocol: StoreProtocol::Redis })
    }

    /// Returns the listener that takes the load.
    fn server(&self) -> SocketAddr {
        let region = &self.cluster.regions[0];
        match (&self.protocol, region.settings.listen.redis) {
            (StoreProtocol::Redis, Some(listener)) => listener,
            _ => region.api,
        }
    }

    /// Runs a trial, reads it back, and waits until the cluster is idle, so that neither side pays for the other.
    async fn load(&self, load: BenchLoad) -> anyhow::Result<[f64; COLUMNS.len()]> {
        let outcome = load.run_in(&self.protocol).await.context(self.name)?;
        let answered = Instant::now();
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let convergence = answered.elapsed();
        self.protocol.read_back(load.server, &outcome.written).await?;
        self.cluster.wait_idle().await?;
        let Percentiles { p50_us, p99_us, .. } = Percentiles::of_ns(&outcome.latency_ns);
        Ok([outcome.per_second(), p50_us / 1e3, p99_us / 1e3, convergence.as_secs_f64()])
    }
}

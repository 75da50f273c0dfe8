//! Compares the durable writes of two clusters, which take turns under the same load.

use std::time::Duration;

use anyhow::Context as _;
use hdrhistogram::Histogram;
use tokio::time::Instant;

use crate::cluster::BenchCluster;
use crate::load::{self, BenchLoad, LoadLength, StoreProtocol};
use crate::report::{self, BenchReport, Percentiles, ReportTable, median, per_second};
use crate::run::BenchSite;

/// All regions; the first is written to.
pub(crate) const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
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

struct ClusterTrial {
    latency_ns: Histogram<u64>,
    /// The time from the last response to convergence.
    convergence: Duration,
}

impl ClusterPair {
    /// Measures both sides and adds them to `report`. Returns each round's rate ÷ that of the baseline.
    pub(crate) async fn measure(self, report: &mut BenchReport) -> anyhow::Result<Vec<f64>> {
        let Self { keys, measured, .. } = self;
        for side in &self.sides {
            side.load(BenchLoad::fill(side.cluster.regions[0].api, keys)).await?;
        }
        let mut trial = 0;
        let mut rounds = Vec::new();
        for round in 1..=self.rounds {
            let taken = report.surroundings.round(round, self.sides.len(), async |index| {
                let side = &self.sides[index];
                report::progress(&format!("round {round} of {}, {}", self.rounds, side.name));
                trial += 1;
                let length = LoadLength::Time { warm_up: WARM_UP, measured };
                side.load(BenchLoad::put(side.cluster.regions[0].api, keys, trial, length)).await
            });
            rounds.push(taken.await?);
        }
        self.add_to_report(&rounds, report)?;
        Ok(rounds.iter().map(|round| self.rate(&round[1]) / self.rate(&round[0])).collect())
    }

    fn rate(&self, trial: &ClusterTrial) -> f64 {
        per_second(trial.latency_ns.len(), self.measured)
    }

    fn add_to_report(
        &self,
        rounds: &[Vec<ClusterTrial>],
        report: &mut BenchReport,
    ) -> anyhow::Result<()> {
        let columns = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("level after s", 2)];
        let mut table = ReportTable::new("PUT, 64 connections", columns);
        for (index, side) in self.sides.iter().enumerate() {
            let trials = || rounds.iter().map(|round| &round[index]);
            let mut all_ns = load::histogram()?;
            trials().for_each(|trial| all_ns += &trial.latency_ns);
            let Percentiles { p50_us, p99_us, .. } = Percentiles::of_ns(&all_ns);
            let middle = median(trials().map(|trial| self.rate(trial)));
            let convergence_s = median(trials().map(|trial| trial.convergence.as_secs_f64()));
            let convergence_s = (side.cluster.regions.len() > 1).then_some(convergence_s);
            table.push(
                side.name,
                [middle, p50_us / 1e3, p99_us / 1e3].map(Some).into_iter().chain([convergence_s]),
            );
        }
        let text = "Durable writes of 100 bytes. All regions and the load share the machine. Level after: how \
                    long after the last write the peers showed all of them, which /s leaves out.";
        report.push(self.title, text, table);
        Ok(())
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

    /// Runs a trial, reads it back, and waits until the cluster is idle, so that neither side pays for the other.
    async fn load(&self, load: BenchLoad) -> anyhow::Result<ClusterTrial> {
        let outcome = load.run_in(&self.protocol).await.context(self.name)?;
        let answered = Instant::now();
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let convergence = answered.elapsed();
        self.protocol.read_back(load.server, &outcome.written).await?;
        self.cluster.wait_idle().await?;
        Ok(ClusterTrial { latency_ns: outcome.latency_ns, convergence })
    }
}

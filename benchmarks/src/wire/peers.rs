//! Compares the durable writes of a single region with those of one that has two peers on the same machine.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use hdrhistogram::Histogram;
use tokio::time::Instant;

use super::Options;
use crate::binary::Binary;
use crate::cluster::BenchCluster;
use crate::load::{self, Load, LoadLength, Work};
use crate::report::{
    self, BenchReport, GoalThreshold, LatencyCurve, Percentiles, ReportTable, median, per_second,
};

/// All regions; the first is written to.
const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
const CONNECTIONS: u32 = 64;
const WARM_UP: Duration = Duration::from_secs(1);
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(2);

struct Side {
    name: &'static str,
    cluster: BenchCluster,
    trials: Vec<ClusterTrial>,
}

struct ClusterTrial {
    latency_ns: Histogram<u64>,
    /// The time from the last response to convergence.
    convergence: Duration,
}

/// Measures both sides and adds them to `report`.
pub(super) async fn measure(
    options: &Options,
    binary: &Binary,
    folder: &Path,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let mut sides = Vec::new();
    for (name, regions) in [("alone", &REGIONS[..1]), ("two live peers", &REGIONS)] {
        let folder = folder.join(name);
        fs::create_dir(&folder)?;
        let cluster = BenchCluster::start(binary, &folder, regions, |_| {}).await?;
        let side = Side { name, cluster, trials: Vec::new() };
        side.load(0, Work::Fill { written: 0 }, LoadLength::Requests(load::KEYS.into())).await?;
        sides.push(side);
    }
    let measured = Duration::from_secs(options.seconds);
    let mut trial = 0;
    for round in 1..=options.rounds {
        let taken = report.surroundings.round(round, sides.len(), async |index| {
            let side = &sides[index];
            report::progress(&format!("round {round} of {}, {}", options.rounds, side.name));
            trial += 1;
            side.load(trial, Work::Put, LoadLength::Time { warm_up: WARM_UP, measured }).await
        });
        for (trial, side) in taken.await?.into_iter().zip(&mut sides) {
            side.trials.push(trial);
        }
    }
    add_to_report(&sides, measured, report)
}

impl Side {
    /// Runs a trial and waits until the cluster is idle, so that neither side pays for the other.
    async fn load(
        &self,
        trial: u32,
        work: Work,
        length: LoadLength,
    ) -> anyhow::Result<ClusterTrial> {
        let server = self.cluster.regions.first().context("the cluster has no regions")?.api;
        let load = Load { server, connections: CONNECTIONS, keys: load::KEYS, trial, work, length };
        let outcome = load.run().await.context(self.name)?;
        let answered = Instant::now();
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let convergence = answered.elapsed();
        self.cluster.wait_idle().await?;
        Ok(ClusterTrial { latency_ns: outcome.latency_ns, convergence })
    }
}

fn add_to_report(
    sides: &[Side],
    measured: Duration,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let per_second = |trial: &ClusterTrial| per_second(trial.latency_ns.len(), measured);
    let columns = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("level after s", 2)];
    let mut table = ReportTable::new("PUT, 64 connections", columns);
    let mut times = Vec::new();
    for side in sides {
        let mut all_ns = load::histogram()?;
        side.trials.iter().for_each(|trial| all_ns += &trial.latency_ns);
        let Percentiles { p50_us, p99_us, .. } = Percentiles::of_ns(&all_ns);
        let middle = median(side.trials.iter().map(per_second));
        let convergence_s = median(side.trials.iter().map(|trial| trial.convergence.as_secs_f64()));
        let convergence_s = (side.cluster.regions.len() > 1).then_some(convergence_s);
        table.push(
            side.name,
            [middle, p50_us / 1e3, p99_us / 1e3].map(Some).into_iter().chain([convergence_s]),
        );
        times.push(LatencyCurve { name: side.name.to_owned(), ns: all_ns });
    }
    let text = "Durable writes of 100 bytes. All regions and the load share the machine. Level after: how \
                long after the last write the peers showed all of them, which /s leaves out.";
    report.push("Writes with live peers", text, table);
    report.push("Writes with live peers, by percentile", "", times);
    let [alone, linked] = sides else { anyhow::bail!("expected two measurements") };
    let pairs = linked.trials.iter().zip(&alone.trials);
    let ratios = pairs.map(|(linked, alone)| per_second(linked) / per_second(alone));
    let name = "PUT/s with two live peers ÷ alone, 64 connections";
    report.add_median_goal(name, GoalThreshold::AtLeast(0.5), &ratios.collect::<Vec<_>>());
    Ok(())
}

//! The `idle` benchmark measures regions without clients: the demo with nine regions, and one region of three.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::cluster::{BenchCluster, BenchRegion, PLACES, ThreadUsage, retry};
use crate::http;
use crate::pair::REGIONS;
use crate::reactions::start_demo;
use crate::report::{GoalThreshold, ReportTable, median, mib, per_second, quotient};
use crate::run::{BenchRun, Benchmark};

/// The memory of one space is small beside the noise, so several spaces are added.
const FURTHER_SPACES: u32 = 4;
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const SPACE_TIMEOUT: Duration = Duration::from_mins(1);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of a round, and of the wait before the first, in seconds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The demo uses the 90 ports after this one.
    #[arg(long, default_value_t = 17_400)]
    base_port: u16,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        self.nine_regions(run).await?;
        self.three_regions(run).await
    }
}

impl Options {
    async fn nine_regions(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let (demo, _) = start_demo(run, run.site.folder(), &PLACES, self.base_port).await?;
        let mut percents = Vec::new();
        for _ in 0..=self.rounds {
            let before = demo.cpu()?;
            let began = Instant::now();
            self.wait_a_round().await;
            let cpu = demo.cpu()?.saturating_sub(before);
            percents.push(100.0 * cpu.div_duration_f64(began.elapsed()));
        }
        // A region that has ended would cost nothing.
        for port in (self.base_port + 1..).step_by(10).take(PLACES.len()) {
            http::call(([127, 0, 0, 1], port).into(), "GET", "/readyz", None).await?;
        }
        let goal = "CPU of nine idle regions with their proxy, % of a core";
        run.report.add_median_goal(goal, GoalThreshold::AtMost(10.0), &percents[1..]);
        Ok(())
    }

    /// Measures three regions with TLS and tokens. Each figure is the mean of the regions.
    async fn three_regions(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let (cluster, _) = BenchCluster::start_secure(&run.site, &REGIONS, |_| {}).await?;
        let share = quotient(1, REGIONS.len() as u64);
        self.wait_a_round().await;
        let mut percents = Vec::new();
        let mut wake_ups = Vec::new();
        for _ in 0..self.rounds {
            let before = threads(&cluster)?;
            let began = Instant::now();
            self.wait_a_round().await;
            let used: Vec<_> = threads(&cluster)?.iter().map(|it| it.since(&before)).collect();
            let time = began.elapsed();
            let cpu: Duration = used.iter().map(|thread| thread.cpu).sum();
            percents.push(share * 100.0 * cpu.div_duration_f64(time));
            wake_ups.push(share * per_second(used.iter().map(|it| it.wake_ups).sum(), time));
        }
        cluster.wait_linked().await?;
        let goal = "CPU of one idle region of three, % of a core";
        run.report.add_median_goal(goal, GoalThreshold::AtMost(1.0), &percents);

        let memory_mib = share * resident_mib(&cluster)?;
        for nth in 0..FURTHER_SPACES {
            add_space(&cluster, &format!("s{nth}")).await?;
        }
        self.wait_a_round().await;
        let space_mib = (share * resident_mib(&cluster)? - memory_mib) / f64::from(FURTHER_SPACES);
        let columns =
            [("% of a core", 2), ("wake-ups/s", 0), ("MiB", 1), ("MiB for a further space", 1)];
        let mut table = ReportTable::new("", columns);
        table.push("one region", [median(percents), median(wake_ups), memory_mib, space_mib]);
        run.report.push("Three idle regions", "They have TLS and tokens, and no distance.", table);
        Ok(())
    }

    async fn wait_a_round(&self) {
        sleep(Duration::from_secs(self.seconds)).await;
    }
}

/// Returns the threads of all regions.
fn threads(cluster: &BenchCluster) -> anyhow::Result<Vec<ThreadUsage>> {
    let regions = cluster.regions.iter().map(|region| ThreadUsage::read(region.process.pid()));
    Ok(regions.collect::<anyhow::Result<Vec<_>>>()?.concat())
}

/// Returns the resident memory of all regions together.
fn resident_mib(cluster: &BenchCluster) -> anyhow::Result<f64> {
    cluster.regions.iter().map(|region| Ok(mib(region.process.resident_bytes()?))).sum()
}

/// Creates an empty space, and waits until every region runs it.
async fn add_space(cluster: &BenchCluster, name: &str) -> anyhow::Result<()> {
    let BenchRegion { credentials, admin, .. } = &cluster.regions[0];
    let path = format!("/v1/spaces/{name}");
    let space = json!({ "regions": REGIONS }).to_string();
    http::call_as(credentials, *admin, "PUT", &path, Some(&space)).await?;
    let path = format!("/spaces/{name}/v1/region");
    for region in &cluster.regions {
        retry(RETRY_INTERVAL, SPACE_TIMEOUT, async || region.get(&path).await).await?;
    }
    Ok(())
}

//! The `workloads` benchmark runs the core workloads of YCSB in several regions at once.
//!
//! Each client uses one region. Records are loaded through all regions, which converge after each workload
//! and must end with equal digests. Reads are `eventual`, and writes are locally durable.

mod choice;
mod client;
mod driver;
mod mix;
mod records;
mod table;

use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;
use tokio::time::Instant;

use crate::cluster::{BenchCluster, PLACES};
use crate::load::StoreProtocol;
use crate::report::{self, whole};
use crate::run::{BenchRun, Benchmark};
use choice::Popularity;
pub(crate) use driver::YcsbDriver;
pub(crate) use mix::YcsbWorkload;
use table::WorkloadResults;

const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(30);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of preloaded records. Each takes more than a kilobyte in every region.
    #[arg(long, default_value_t = 50_000, value_parser = clap::value_parser!(u64).range(10_000..=10_000_000))]
    items: u64,
    /// The number of regions under load.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=9))]
    regions: u64,
    /// The total number of clients, over all regions.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u64).range(1..=1_024))]
    connections: u64,
    /// The measured time of each workload, in seconds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The warm-up before each workload, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The workloads to run, in this order.
    #[arg(long, value_delimiter = ',', default_values = ["a", "b", "c", "f", "d", "e"])]
    workloads: Vec<YcsbWorkload>,
    /// Overrides the workloads' key distribution.
    #[arg(long)]
    popularity: Option<Popularity>,
}

impl Benchmark for Options {
    /// Fails if the regions end with different items.
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let Self { items, regions, connections, seconds, warm_up_seconds, rounds, .. } = *self;
        let names = &PLACES[..usize::try_from(regions)?];
        let cluster = BenchCluster::start(&run.site, names, |_| {}).await?;
        let servers: Vec<_> = cluster.regions.iter().map(|region| region.api).collect();
        let mut driver = YcsbDriver::new(&servers, StoreProtocol::Tombolo, items, connections);
        driver.popularity = self.popularity;
        let loaded = whole(driver.load().await?);
        cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let empty = |&workload| WorkloadResults { workload, trials: Vec::new() };
        let mut results: Vec<_> = self.workloads.iter().map(empty).collect();
        for round in 1..=rounds {
            for WorkloadResults { workload, trials } in &mut results {
                cluster.wait_idle().await?;
                run.report.surroundings.sample().await?;
                report::progress(&format!("round {round}, {}", workload.title()));
                let trial = driver.work(*workload, warm_up_seconds, seconds).await;
                let mut trial = trial.context(workload.title())?;
                let finished = Instant::now();
                cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
                trial.convergence = finished.elapsed();
                trials.push(trial);
            }
        }
        let caption = format!(
            "{items} records of 10 fields of 100 bytes, loaded at {loaded}/s; regions: {regions}; \
             connections of all: {connections}; {seconds} s measured after {warm_up_seconds} s; \
             rounds: {rounds}, of which medians"
        );
        run.report.push("Workloads", &caption, table::table(&results));
        cluster.check_digests().await?;
        let text = format!("The digests of all regions ({}) are equal.", self.regions);
        run.report.push("Checks", &text, None);
        Ok(())
    }
}

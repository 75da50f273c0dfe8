//! The `cost` benchmark breaks the latency of a PUT down into steps.
//!
//! It compares the step histograms in `/metrics` with the latency that clients saw. This needs no extra
//! instrumentation, and it reveals the time outside all steps: kernel, framework and thread wake-ups.

mod histogram;
mod steps;

use std::time::Duration;

use anyhow::bail;
use clap::Args;
use serde::Serialize;

use crate::cluster::{BenchCluster, BenchRegion};
use crate::load::{KEYS, Load, LoadLength, Work};
use crate::report::{self, LatencyCurve};
use crate::run::{BenchRun, Benchmark};
use steps::{StepMetrics, Steps};

const FILL_CONNECTIONS: u32 = 64;

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The measured time for each number of connections, in seconds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The warm-up before each measurement, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The connection counts to measure writes with.
    #[arg(
        long,
        value_delimiter = ',',
        default_values_t = [1, 64],
        value_parser = clap::value_parser!(u32).range(1..=1_024)
    )]
    connections: Vec<u32>,
}

impl Benchmark for Options {
    const NAME: &'static str = "cost";

    fn title(&self) -> String {
        "Tombolo, where the time of a PUT goes".to_owned()
    }

    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let cluster = BenchCluster::start(&run.binary, run.folder(), &["us-east"], |_| {}).await?;
        let [region] = cluster.regions.as_slice() else { bail!("expected exactly one region") };
        report::progress("filling the table");
        let (server, mut trial) = (region.api, 0);
        let fill = Load {
            server,
            connections: FILL_CONNECTIONS,
            keys: KEYS,
            trial,
            work: Work::Fill,
            length: LoadLength::Requests(KEYS.into()),
        };
        fill.run().await?;

        let mut times = Vec::new();
        for connections in &self.connections {
            let plural = if *connections == 1 { "" } else { "s" };
            let title = format!("PUT, {connections} connection{plural}");
            report::progress(&title);
            region.process.wait_idle().await?;
            run.report.surroundings.sample().await?;
            let load = |trial, seconds| {
                let measured = Duration::from_secs(seconds);
                let length = LoadLength::Time { warm_up: Duration::ZERO, measured };
                Load { connections: *connections, trial, work: Work::Put, length, ..fill }
            };
            // The warm-up is a separate load, because the region's metrics count every write.
            load(trial + 1, self.warm_up_seconds).run().await?;
            let (steps, ns) = measure(region, &load(trial + 2, self.seconds)).await?;
            trial += 2;
            run.report.push(&title, &steps.caption(), steps.table());
            times.push(LatencyCurve { name: title, ns });
        }
        run.report.push("Time to the answer", "As the clients saw it.", times);
        Ok(())
    }
}

/// Runs a load. Returns its step times and the clients' latencies.
async fn measure(
    region: &BenchRegion,
    load: &Load,
) -> anyhow::Result<(Steps, hdrhistogram::Histogram<u64>)> {
    let before = StepMetrics::now(region).await?;
    let outcome = load.run().await?;
    let counted = StepMetrics::now(region).await?.since(&before);
    Ok((Steps::new(counted, &outcome.latency_ns), outcome.latency_ns))
}

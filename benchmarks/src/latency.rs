//! The `latency` benchmark measures local write latency and the time until other regions see a write.
//!
//! Regions run as processes at real distances. All write at a fixed rate, and latency counts from a write's
//! due time. Readers in all regions follow a sample of the writes.

mod findings;
mod probe;
mod subject;
mod writer;

use std::cell::RefCell;
use std::net::Ipv4Addr;
use std::num::NonZeroU64;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;
use tokio::net::TcpListener;

use crate::cluster::{BenchCluster, NetworkOptions, PLACES};
use crate::http::ConnectionPool;
use crate::noise::MachineTicks;
use crate::report;
use crate::run::{BenchRun, Benchmark};
use findings::LatencyResults;
use subject::SUBJECTS;
use writer::PacedWriters;

const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(1);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of regions.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=8))]
    regions: u8,
    /// The total writes per second, over all regions.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The measured time over all rounds, in seconds.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds. A round with much CPU steal time is repeated.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// The warm-up before each round, in seconds.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The bandwidth of each direction of a link, in megabits per second.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    megabits: u64,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        report::progress("starting the regions");
        let places = &PLACES[..self.regions.into()];
        let probe = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let bandwidth_bytes_per_s = NonZeroU64::new(self.megabits * 125_000);
        let network = NetworkOptions { bandwidth_bytes_per_s, probe: Some(probe.local_addr()?) };
        let (cluster, wan) = BenchCluster::start_apart(&run.site, places, network).await?;
        let pools: Vec<_> = cluster.regions.iter().map(|it| ConnectionPool::new(it.api)).collect();
        for subject in SUBJECTS {
            let defined = pools[0].send("PUT", &subject.table(), Some(&subject.definition())).await;
            defined?.success().with_context(|| subject.name())?;
        }
        let mut findings = LatencyResults::new(places.len())?;
        let ticks = MachineTicks::now()?;
        let mut writers = PacedWriters {
            pools,
            per_second: self.rate,
            warm_up: Duration::from_secs(self.warm_up_seconds),
            measured: Duration::from_secs(self.seconds) / self.rounds,
            written: 0,
        };
        for nth in 1..=self.rounds {
            report::progress(&format!("round {nth} of {}", self.rounds));
            let taken = run.report.surroundings.round(nth, 1, async |_| {
                // A round that is repeated leaves no trace.
                let extended = RefCell::new(findings.clone());
                tokio::select! {
                    written = writers.run(&extended) => written?,
                    failed = probe::send(&wan, &probe, &extended) => failed?,
                }
                Ok(extended.into_inner())
            });
            findings = taken.await?.remove(0);
        }
        let percent = 100.0 * MachineTicks::now()?.busy_share_since(ticks);
        let text = format!("The machine was {percent:.0} % busy. Above 80 %, take a lower --rate.");
        run.report.push("Load", &text, None);
        findings.add_to_report(&mut run.report);
        cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        cluster.check_digests().await
    }
}

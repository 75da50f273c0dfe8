//! The `heal` benchmark measures the cost of a partition and the recovery from it.
//!
//! Three regions run at real distances. The first takes writes with all links up, then with the second cut
//! off, which builds a backlog. Then the links heal. Clients in all regions work at a fixed rate before the
//! cut, during it, during the drain and after convergence. Memory and disk are sampled throughout.
//!
//! Memory is `VmRSS` and its peak `VmHWM`, so it includes memory that the allocator retains.

mod drain;
mod foreground;
mod sample;

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::binary::Binary;
use crate::cluster::{BenchCluster, EmulatedWan, NetworkOptions};
use crate::load::{self, Load, LoadLength, Work};
use crate::report::{self, GoalThreshold, quotient};
use crate::run::{BenchRun, Benchmark};
use drain::{Backlog, Drain};
use foreground::{Foreground, PhaseLatencies};
use sample::{Phase, ResourceSamples};

const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
const AWAY: &str = REGIONS[1];
/// Connections that make the backlog.
const CONNECTIONS: u32 = 64;
/// The number of memory and disk samples per write phase.
const SAMPLES: u64 = 10;
/// The phase after convergence is this many times longer, because it is a baseline for the drain.
const CONVERGED_TIME_FACTOR: u64 = 3;
/// Fewer writes before the cut give no memory peak to compare with.
const LINKED_WRITES_MIN: u64 = 400_000;
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(10);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of writes in one region while another is partitioned.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(SAMPLES..))]
    writes: u64,
    /// The number of writes before the partition, which set the memory baseline.
    #[arg(long, default_value_t = 500_000, value_parser = clap::value_parser!(u64).range(SAMPLES..))]
    linked_writes: u64,
    /// Foreground requests per second, over all regions. Half of them are writes.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The measured time before and during the partition, in seconds. It is tripled after convergence.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl Benchmark for Options {
    const NAME: &'static str = "heal";

    fn title(&self) -> String {
        "Tombolo, one of three regions cut off and healed".to_owned()
    }

    /// Fails unless the region catches up from the log alone and ends with the same items.
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        run.report.surroundings.sample().await?;
        let mut bench = Bench::start(self, &run.binary, run.folder()).await?;
        let measured = bench.measure().await;
        bench.samples.add_to_report(&mut run.report);
        let writes = report::whole(quotient(self.writes, 1));
        let growth = format!("memory growth over {writes} writes with a region cut off, MiB");
        if self.linked_writes >= LINKED_WRITES_MIN {
            let mebibytes = bench.samples.growth_mebibytes_max();
            run.report.add_goal(&growth, GoalThreshold::AtMost(32.0), mebibytes);
        }
        let (phases, drain, written_per_second) = measured?;
        foreground::add_to_report(&REGIONS, &phases, &mut run.report)?;
        let checked = drain::check(&bench.cluster).await?;
        run.report.push("Its way back", &checked, drain.table());
        let (name, rate) = (format!("backlog of {writes} drained"), drain.per_second());
        run.report.add_goal(&format!("{name}, changes/s"), GoalThreshold::AtLeast(1.5e5), rate);
        let name = format!("{name}: /s ÷ the rate at which it was written");
        run.report.add_goal(&name, GoalThreshold::AtLeast(1.0), rate / written_per_second);
        drop(bench);
        run.report.surroundings.sample().await
    }
}

struct Bench<'a> {
    options: &'a Options,
    cluster: BenchCluster,
    wan: EmulatedWan,
    foreground: Foreground,
    samples: ResourceSamples,
    /// The number of the next load.
    trial: u32,
}

impl<'a> Bench<'a> {
    /// Starts the regions and writes every item once.
    async fn start(options: &'a Options, binary: &Binary, folder: &Path) -> anyhow::Result<Self> {
        let started =
            BenchCluster::start_apart(binary, folder, &REGIONS, NetworkOptions::default());
        let (cluster, wan) = started.await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        let foreground = Foreground::new(&cluster, options.rate)?;
        let mut samples = ResourceSamples::new(&REGIONS);
        samples.sample(Phase::Started, 0, &cluster)?;
        let mut bench = Self { options, cluster, wan, foreground, samples, trial: 0 };
        bench.load(Work::Fill, load::KEYS.into()).await?;
        Ok(bench)
    }

    /// Runs all four phases. Returns the clients' latencies in each, the drain, and the backlog's write rate.
    async fn measure(&mut self) -> anyhow::Result<([PhaseLatencies; 4], Drain, f64)> {
        let Options { writes, linked_writes, seconds, .. } = *self.options;
        self.write(Phase::Linked, linked_writes).await?;
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let before = self.serve("all links up", seconds).await?;

        for other in others() {
            self.wan.set_connected(AWAY, other, false)?;
        }
        let started = Instant::now();
        self.write(Phase::Away, writes).await?;
        let written_per_second = report::per_second(writes, started.elapsed());
        let during = self.serve(&format!("{AWAY} cut off"), seconds).await?;

        report::progress(&format!("{AWAY} comes back"));
        let Self { cluster, wan, foreground, samples, .. } = self;
        // Latency before the drain begins is not reported, because no region is busy then.
        let (_, backlog) = foreground.during(Backlog::begin(cluster, wan, writes)).await?;
        let drained = backlog.drain(cluster, wan, samples);
        let (draining, drain) = foreground.during(drained).await?;
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let after = self.serve("level again", CONVERGED_TIME_FACTOR * seconds).await?;
        // The clients' last writes are still in flight.
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        Ok(([before, during, draining, after], drain, written_per_second))
    }

    /// Runs only the foreground clients for `seconds`.
    async fn serve(&mut self, when: &str, seconds: u64) -> anyhow::Result<PhaseLatencies> {
        self.cluster.wait_idle().await?;
        report::progress(&format!("clients of all regions, {when}"));
        let time = Duration::from_secs(seconds);
        let wait = async {
            sleep(time).await;
            Ok(())
        };
        Ok(self.foreground.during(wait).await?.0)
    }

    /// Writes to the first region and samples memory and disk.
    async fn write(&mut self, phase: Phase, writes: u64) -> anyhow::Result<()> {
        ResourceSamples::begin(&self.cluster)?;
        let mut done = 0;
        while done < writes {
            let part = writes.div_ceil(SAMPLES).min(writes - done);
            let per_second = self.load(Work::Put, part).await?;
            done += part;
            report::progress(&format!("{phase}: {done} writes, {per_second:.0}/s"));
            self.samples.sample(phase, done, &self.cluster)?;
        }
        self.samples.end(phase, &self.cluster)
    }

    async fn load(&mut self, work: Work, requests: u64) -> anyhow::Result<f64> {
        let server = self.cluster.regions.first().context("the cluster has no regions")?.api;
        let (trial, length) = (self.trial, LoadLength::Requests(requests));
        self.trial += 1;
        let load = Load { server, connections: CONNECTIONS, keys: load::KEYS, trial, work, length };
        let outcome = load.run().await?;
        Ok(report::per_second(requests, outcome.measured))
    }
}

/// Returns the regions that stay connected.
fn others() -> impl Iterator<Item = &'static str> {
    REGIONS.into_iter().filter(|region| *region != AWAY)
}

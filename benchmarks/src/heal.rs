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
use tokio::time::sleep;

use crate::binary::Binary;
use crate::cluster::{Cluster, Distance, Way};
use crate::load::{self, Extent, Load, Work};
use crate::report::{self, Wanted, quotient};
use crate::run::{Benchmark, Run};
use drain::{Backlog, Drain};
use foreground::{Foreground, Stretch};
use sample::{Phase, Samples};

const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
const AWAY: &str = REGIONS[1];
/// Connections that make the backlog.
const CONNECTIONS: u32 = 64;
/// The number of memory and disk samples per write phase.
const LOOKS: u64 = 10;
/// The phase after convergence is this many times longer, because it is a baseline for the drain.
const LEVEL_TIMES: u64 = 3;
const LEVEL_TIME_MAX: Duration = Duration::from_mins(10);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// Writes in one region while another is cut off.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(LOOKS..))]
    writes: u64,
    /// Writes before the cut, which set the baseline for memory.
    #[arg(long, default_value_t = 500_000, value_parser = clap::value_parser!(u64).range(LOOKS..))]
    linked_writes: u64,
    /// Foreground requests a second, over all regions. Half of them are writes.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The measured time before and during the cut, in seconds. It is tripled after convergence.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl Benchmark for Options {
    const NAME: &'static str = "heal";

    fn title(&self) -> String {
        "Tombolo, one of three regions cut off and healed".to_owned()
    }

    /// Fails unless the region catches up from the log alone and ends with the same items.
    async fn measure(&self, run: &mut Run) -> anyhow::Result<()> {
        run.report.surroundings.look().await?;
        let mut bench = Bench::start(self, &run.binary, run.folder()).await?;
        let measured = bench.measure().await;
        bench.samples.tell(&mut run.report);
        let writes = report::whole(quotient(self.writes, 1));
        let growth = format!("memory growth over {writes} writes with a region cut off, MiB");
        run.report.want(&growth, Wanted::AtMost(32.0), bench.samples.growth_mebibytes_max());
        let (stretches, drain) = measured?;
        foreground::tell(&REGIONS, &stretches, &mut run.report)?;
        let checked = drain::check(&bench.cluster).await?;
        run.report.push("Its way back", &checked, drain.table());
        run.report.want("backlog drained, changes/s", Wanted::AtLeast(1e5), drain.per_second());
        drop(bench);
        run.report.surroundings.look().await
    }
}

struct Bench<'a> {
    options: &'a Options,
    cluster: Cluster,
    distance: Distance,
    foreground: Foreground,
    samples: Samples,
    /// The number of the next load.
    turn: u32,
}

impl<'a> Bench<'a> {
    /// Starts the regions and writes every item once.
    async fn start(options: &'a Options, binary: &Binary, folder: &Path) -> anyhow::Result<Self> {
        let started = Cluster::start_apart(binary, folder, &REGIONS, Way::default());
        let (cluster, distance) = started.await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        let foreground = Foreground::new(&cluster, options.rate)?;
        let mut samples = Samples::new(&REGIONS);
        samples.look(Phase::Started, 0, &cluster)?;
        let mut bench = Self { options, cluster, distance, foreground, samples, turn: 0 };
        bench.load(Work::Fill { written: 0 }, load::KEYS.into()).await?;
        Ok(bench)
    }

    /// Runs all four phases. Returns the clients' latencies in each, and the drain's figures.
    async fn measure(&mut self) -> anyhow::Result<([Stretch; 4], Drain)> {
        let Options { writes, linked_writes, seconds, .. } = *self.options;
        self.write(Phase::Linked, linked_writes).await?;
        self.cluster.wait_level(LEVEL_TIME_MAX).await?;
        let before = self.serve("all links up", seconds).await?;

        for other in others() {
            self.distance.set_contact(AWAY, other, false)?;
        }
        self.write(Phase::Away, writes).await?;
        let during = self.serve(&format!("{AWAY} cut off"), seconds).await?;

        report::progress(&format!("{AWAY} comes back"));
        let Self { cluster, distance, foreground, samples, .. } = self;
        // Latency before the drain begins is not reported, because no region is busy then.
        let (_, backlog) = foreground.during(Backlog::begin(cluster, distance, writes)).await?;
        let drained = backlog.drain(cluster, distance, samples);
        let (draining, drain) = foreground.during(drained).await?;
        self.cluster.wait_level(LEVEL_TIME_MAX).await?;
        let after = self.serve("level again", LEVEL_TIMES * seconds).await?;
        // The clients' last writes are still in flight.
        self.cluster.wait_level(LEVEL_TIME_MAX).await?;
        Ok(([before, during, draining, after], drain))
    }

    /// Runs only the foreground clients for `seconds`.
    async fn serve(&mut self, when: &str, seconds: u64) -> anyhow::Result<Stretch> {
        self.cluster.wait_rest().await?;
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
        Samples::begin(&self.cluster)?;
        let mut done = 0;
        while done < writes {
            let part = writes.div_ceil(LOOKS).min(writes - done);
            let per_second = self.load(Work::Put, part).await?;
            done += part;
            report::progress(&format!("{phase}: {done} writes, {per_second:.0}/s"));
            self.samples.look(phase, done, &self.cluster)?;
        }
        self.samples.end(phase, &self.cluster)
    }

    async fn load(&mut self, work: Work, requests: u64) -> anyhow::Result<f64> {
        let server = self.cluster.regions.first().context("a cluster has regions")?.api;
        let (turn, extent) = (self.turn, Extent::Requests(requests));
        self.turn += 1;
        let load = Load { server, connections: CONNECTIONS, keys: load::KEYS, turn, work, extent };
        let outcome = load.run().await?;
        Ok(report::per_second(requests, outcome.measured))
    }
}

/// Returns the regions that stay connected.
fn others() -> impl Iterator<Item = &'static str> {
    REGIONS.into_iter().filter(|region| *region != AWAY)
}

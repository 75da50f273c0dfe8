//! The `heal` benchmark measures the cost of a partition and the recovery from it.
//!
//! Three regions run at real distances. The first takes writes with all links up, then with the second cut
//! off, which builds a backlog. Then the links heal. Clients in all regions work at a fixed rate before the
//! cut, during it, during the drain and after convergence.
//!
//! Memory is the peak `VmHWM`, so it includes memory that the allocator retains.

mod drain;
mod foreground;

use std::time::Duration;

use clap::Args;
use futures_util::FutureExt as _;
use serde::Serialize;
use tokio::time::sleep;

use crate::cluster::{BenchCluster, NetworkOptions};
use crate::load::{self, BenchLoad, LoadLength};
use crate::pair::REGIONS;
use crate::report::{self, GoalThreshold, ReportTable, quotient};
use crate::run::{BenchRun, Benchmark};
use drain::DrainingBacklog;
use foreground::{Foreground, PhaseLatencies};

const AWAY: &str = REGIONS[1];
/// The phase after convergence is this many times longer, because it is a baseline for the drain.
const CONVERGED_TIME_FACTOR: u64 = 3;
/// Fewer writes before the cut give no memory peak to compare with.
const LINKED_WRITES_MIN: u64 = 400_000;
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(10);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of writes in one region while another is partitioned.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(10..))]
    writes: u64,
    /// The number of writes before the partition, which set the memory baseline.
    #[arg(long, default_value_t = 500_000, value_parser = clap::value_parser!(u64).range(10..))]
    linked_writes: u64,
    /// Foreground requests per second, over all regions. Half of them are writes.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The measured time before and during the partition, in seconds. It is tripled after convergence.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl Benchmark for Options {
    /// Fails unless the region catches up from the log alone and ends with the same items.
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let (cluster, wan) =
            BenchCluster::start_apart(&run.site, &REGIONS, NetworkOptions::default()).await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        let mut clients = Foreground::new(&cluster, self.rate)?;
        BenchLoad::fill(cluster.regions[0].api, load::KEYS).run().await?;
        let (_, linked_mib) = write(&cluster, 1, self.linked_writes).await?;
        cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let before = serve(&cluster, &mut clients, self.seconds).await?;

        report::progress(&format!("{AWAY} is cut off"));
        others().try_for_each(|other| wan.set_connected(AWAY, other, false))?;
        let (written_per_second, away_mib) = write(&cluster, 2, self.writes).await?;
        let during = serve(&cluster, &mut clients, self.seconds).await?;

        report::progress(&format!("{AWAY} comes back"));
        // Latency before the drain begins is not reported, because no region is busy then.
        let (_, backlog) =
            clients.during(DrainingBacklog::begin(&cluster, &wan, self.writes)).await?;
        let (draining, (rate, drain)) = clients.during(backlog.drain(&cluster.regions[1])).await?;
        cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let after = serve(&cluster, &mut clients, CONVERGED_TIME_FACTOR * self.seconds).await?;
        // The clients' last writes are still in flight.
        cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;

        let writes = report::whole(quotient(self.writes, 1));
        if self.linked_writes >= LINKED_WRITES_MIN {
            let name = format!("memory growth over {writes} writes with a region cut off, MiB");
            let growth = away_mib.iter().zip(&linked_mib).map(|(away, linked)| away - linked);
            run.report.add_goal(&name, GoalThreshold::AtMost(32.0), growth.reduce(f64::max));
        }
        let mut memory = ReportTable::new("MiB", REGIONS.map(|region| (region, 0)));
        memory.push("all linked", linked_mib);
        memory.push("one cut off", away_mib);
        run.report.push("Memory", "The peak during the writes.", memory);
        foreground::add_to_report(&REGIONS, &[before, during, draining, after], &mut run.report);
        run.report.push("Its way back", &drain::check(&cluster).await?, drain);
        let name = format!("backlog of {writes} drained");
        run.report.add_goal(&format!("{name}, changes/s"), GoalThreshold::AtLeast(1.5e5), rate);
        let name = format!("{name}: /s ÷ the rate at which it was written");
        run.report.add_goal(&name, GoalThreshold::AtLeast(1.0), rate / written_per_second);
        drop(cluster);
        run.report.surroundings.sample().await
    }
}

/// Runs only the foreground clients for `seconds`.
async fn serve(
    cluster: &BenchCluster,
    clients: &mut Foreground,
    seconds: u64,
) -> anyhow::Result<PhaseLatencies> {
    cluster.wait_idle().await?;
    report::progress(&format!("clients of all regions, for {seconds} s"));
    Ok(clients.during(sleep(Duration::from_secs(seconds)).map(Ok)).await?.0)
}

/// Writes to the first region. Returns the rate, and each region's peak memory in MiB.
async fn write(cluster: &BenchCluster, trial: u32, writes: u64) -> anyhow::Result<(f64, Vec<f64>)> {
    report::progress(&format!("{writes} writes"));
    cluster.regions.iter().try_for_each(|region| region.process.reset_peak())?;
    let load =
        BenchLoad::put(cluster.regions[0].api, load::KEYS, trial, LoadLength::Requests(writes));
    let per_second = load.run().await?.per_second();
    let peaks = cluster.regions.iter().map(|it| Ok(quotient(it.process.peak_bytes()?, 1 << 20)));
    Ok((per_second, peaks.collect::<anyhow::Result<_>>()?))
}

/// Returns the regions that stay connected.
fn others() -> impl Iterator<Item = &'static str> {
    REGIONS.into_iter().filter(|region| *region != AWAY)
}

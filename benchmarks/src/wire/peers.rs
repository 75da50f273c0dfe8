//! Compares the durable writes of a single region with those of one that has two peers on the same machine.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use hdrhistogram::Histogram;
use tokio::time::Instant;

use super::Options;
use crate::binary::Binary;
use crate::cluster::Cluster;
use crate::load::{self, Extent, Load, Work};
use crate::report::{self, Percentiles, Report, Table, Times, Wanted, median, per_second};

/// All regions; the first is written to.
const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
const CONNECTIONS: u32 = 64;
const WARM_UP: Duration = Duration::from_secs(1);
const LEVEL_TIME_MAX: Duration = Duration::from_mins(2);

/// A cluster and its trials.
struct Side {
    name: &'static str,
    cluster: Cluster,
    turns: Vec<Turn>,
}

struct Turn {
    latency_ns: Histogram<u64>,
    /// The time from the last response to convergence.
    level: Duration,
}

/// Measures both sides and adds them to `report`.
pub(super) async fn measure(
    options: &Options,
    binary: &Binary,
    folder: &Path,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut sides = Vec::new();
    for (name, regions) in [("alone", &REGIONS[..1]), ("two live peers", &REGIONS)] {
        let folder = folder.join(name);
        fs::create_dir(&folder)?;
        let cluster = Cluster::start(binary, &folder, regions, |_| {}).await?;
        let side = Side { name, cluster, turns: Vec::new() };
        side.load(0, Work::Fill { written: 0 }, Extent::Requests(load::KEYS.into())).await?;
        sides.push(side);
    }
    let measured = Duration::from_secs(options.seconds);
    let mut turn = 0;
    for round in 1..=options.rounds {
        let taken = report.surroundings.round(round, sides.len(), async |place| {
            let side = &sides[place];
            report::progress(&format!("round {round} of {}, {}", options.rounds, side.name));
            turn += 1;
            side.load(turn, Work::Put, Extent::Time { warm_up: WARM_UP, measured }).await
        });
        for (turn, side) in taken.await?.into_iter().zip(&mut sides) {
            side.turns.push(turn);
        }
    }
    tell(&sides, measured, report)
}

impl Side {
    /// Runs a trial and waits until the cluster is idle, so that neither side pays for the other.
    async fn load(&self, turn: u32, work: Work, extent: Extent) -> anyhow::Result<Turn> {
        let server = self.cluster.regions.first().context("a cluster has regions")?.api;
        let load = Load { server, connections: CONNECTIONS, keys: load::KEYS, turn, work, extent };
        let outcome = load.run().await.context(self.name)?;
        let answered = Instant::now();
        self.cluster.wait_level(LEVEL_TIME_MAX).await?;
        let level = answered.elapsed();
        self.cluster.wait_rest().await?;
        Ok(Turn { latency_ns: outcome.latency_ns, level })
    }
}

fn tell(sides: &[Side], measured: Duration, report: &mut Report) -> anyhow::Result<()> {
    let per_second = |turn: &Turn| per_second(turn.latency_ns.len(), measured);
    let columns = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("level after s", 2)];
    let mut table = Table::new("PUT, 64 connections", columns);
    let mut times = Vec::new();
    for side in sides {
        let mut all_ns = load::histogram()?;
        side.turns.iter().for_each(|turn| all_ns += &turn.latency_ns);
        let Percentiles { p50_us, p99_us, .. } = Percentiles::of_ns(&all_ns);
        let middle = median(side.turns.iter().map(per_second));
        let level_s = median(side.turns.iter().map(|turn| turn.level.as_secs_f64()));
        let level_s = (side.cluster.regions.len() > 1).then_some(level_s);
        table.push(
            side.name,
            [middle, p50_us / 1e3, p99_us / 1e3].map(Some).into_iter().chain([level_s]),
        );
        times.push(Times { name: side.name.to_owned(), ns: all_ns });
    }
    let text = "Durable writes of 100 bytes. All regions and the load share the machine. Level after: how \
                long after the last write the peers showed all of them, which /s leaves out.";
    report.push("Writes with live peers", text, table);
    report.push("Writes with live peers, by percentile", "", times);
    let [alone, linked] = sides else { anyhow::bail!("not two sides") };
    let pairs = linked.turns.iter().zip(&alone.turns);
    let ratios = pairs.map(|(linked, alone)| per_second(linked) / per_second(alone));
    let name = "PUT/s with two live peers ÷ alone, 64 connections";
    report.want_of_rounds(name, Wanted::AtLeast(0.5), &ratios.collect::<Vec<_>>());
    Ok(())
}

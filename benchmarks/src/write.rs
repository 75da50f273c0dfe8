//! The `write` benchmark compares one region's durable PUTs and GETs with the disk, loopback and the floor.
//!
//! The store and the floor alternate under the same load, and each waits for the other's background work. The
//! probes run before and after the store's trial. Figures are medians over rounds. Ratios are taken within
//! each round, since a pair shares the same conditions. The last writes are read back after every trial, and
//! again after a final SIGKILL.

mod comparison;
mod durability;

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use serde::Serialize;
use serde_json::Value;

use crate::binary::Binary;
use crate::cluster::{Cluster, Region};
use crate::disk::SyncProbe;
use crate::floor::{Answers, Floor};
use crate::http;
use crate::http::Connection;
use crate::load::{self, Extent, Key, Load, Work};
use crate::loopback::EchoProbe;
use crate::report::{self, Percentiles, Report};
use crate::run::{Benchmark, Run};
use crate::surroundings::Surroundings;
use crate::turn;
use comparison::Comparison;
use durability::Checks;

/// The number of connections with which items are read.
const GET_CONNECTIONS: u32 = 64;
/// The number of connections that fill the table.
const FILL_CONNECTIONS: u32 = 64;

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The measured time of each trial, in seconds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The warm-up before each trial, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The numbers of connections with which items are written.
    #[arg(
        long,
        value_delimiter = ',',
        default_values_t = [1, 8, 64, 256],
        value_parser = clap::value_parser!(u32).range(1..=1_024)
    )]
    connections: Vec<u32>,
}

impl Benchmark for Options {
    const NAME: &'static str = "write";

    fn title(&self) -> String {
        "Tombolo, durable writes and reads of one region".to_owned()
    }

    async fn measure(&self, run: &mut Run) -> anyhow::Result<()> {
        let mut bench = Bench::start(self, &run.binary, run.folder()).await?;
        let measured = bench.rounds().await;
        bench.tell(&mut run.report)?;
        measured?;
        bench.checks.compare_with_disk(&bench.comparisons);
        bench.checks.survive_crash(&mut bench.region).await?;
        run.report.push("Checks", &bench.checks.to_string(), ());
        if !bench.checks.hold() {
            bail!("what was measured was not durable");
        }
        Ok(())
    }
}

/// Both servers, the probes and the results so far.
struct Bench<'a> {
    options: &'a Options,
    region: Region,
    floor: Floor,
    disk: SyncProbe,
    loopback: EchoProbe,
    comparisons: Vec<Comparison>,
    checks: Checks,
    surroundings: Surroundings,
    turns: u32,
}

impl<'a> Bench<'a> {
    async fn start(options: &'a Options, binary: &Binary, folder: &Path) -> anyhow::Result<Self> {
        let cluster = Cluster::start(binary, folder, &["us-east"], |_| {}).await?;
        let region = cluster.regions.into_iter().next().context("a cluster has regions")?;
        report::progress("filling the table");
        fill(region.api).await?;
        let answers = answers_of(region.api).await?;
        let floor = Floor::start(folder, answers).await?;
        let disk = SyncProbe::create(&folder.join("sync.probe"))?;
        let loopback = EchoProbe::start()?;
        let puts = options.connections.iter().map(|connections| (Work::Put, *connections));
        let works = puts.chain([(Work::Get, GET_CONNECTIONS)]);
        let comparisons = works.map(|(work, connections)| Comparison::new(work, connections));
        Ok(Self {
            options,
            region,
            floor,
            disk,
            loopback,
            comparisons: comparisons.collect(),
            checks: Checks::default(),
            surroundings: Surroundings::default(),
            turns: 0,
        })
    }

    /// Runs all rounds. Results from before an error are kept.
    async fn rounds(&mut self) -> anyhow::Result<()> {
        for round in 1..=self.options.rounds {
            for index in 0..self.comparisons.len() {
                let title = self.comparisons[index].title();
                let title = format!("round {round} of {}, {title}", self.options.rounds);
                report::progress(&title);
                self.round(round, index).await.context(title)?;
            }
        }
        Ok(())
    }

    fn tell(&self, report: &mut Report) -> anyhow::Result<()> {
        let Options { seconds, warm_up_seconds, rounds, .. } = self.options;
        let (bytes, keys) = (load::VALUE_BYTES, load::KEYS);
        let text = format!(
            "{bytes}-byte JSON values, {keys} keys, {seconds} s measured after \
             {warm_up_seconds} s; rounds: {rounds}, of which medians"
        );
        report.push("Durable writes, and reads", &text, comparison::table(&self.comparisons));
        for comparison in &self.comparisons {
            report.push(
                &comparison.title(),
                "Time to the answer, all rounds.",
                comparison.times()?,
            );
        }
        for comparison in &self.comparisons {
            comparison.want(report);
        }
        let rounds = self.comparisons.iter().map(Comparison::rounds).collect::<Value>();
        report.push("Every round", "", rounds);
        report.surroundings = self.surroundings.clone();
        Ok(())
    }

    /// Runs one trial of the store, between probes of the disk and loopback, and one of the floor.
    async fn round(&mut self, nth: u32, index: usize) -> anyhow::Result<()> {
        let Self { options, region, floor, disk, loopback, checks, surroundings, turns, .. } = self;
        let comparison = &mut self.comparisons[index];
        let (connections, work) = (comparison.connections, comparison.work);
        let extent = Extent::Time {
            warm_up: Duration::from_secs(options.warm_up_seconds),
            measured: Duration::from_secs(options.seconds),
        };
        for process in [&region.process, &floor.process] {
            process.wait_rest().await?;
        }
        surroundings.look().await?;
        let (mut disk_ns, mut loopback_ns) = (load::histogram()?, load::histogram()?);
        let taken = surroundings.round(nth, 2, async |side| {
            *turns += 1;
            let (is_ours, turn) = (side == 0, *turns);
            let server = if is_ours { region.api } else { floor.address };
            let load = Load { server, connections, keys: load::KEYS, turn, work, extent };
            if !is_ours {
                return Ok(turn::take(&floor.process, &load).await?.0);
            }
            disk_ns.reset();
            loopback_ns.reset();
            disk.run(&mut disk_ns)?;
            loopback.run(&mut loopback_ns)?;
            let (turn, written) = turn::take(&region.process, &load).await?;
            loopback.run(&mut loopback_ns)?;
            disk.run(&mut disk_ns)?;
            checks.read_back(region, written).await?;
            Ok(turn)
        });
        let Ok([tombolo, floor]) = <[_; 2]>::try_from(taken.await?) else { bail!("not two turns") };
        let [disk, loopback] = [&disk_ns, &loopback_ns].map(Percentiles::of_ns);
        comparison.push(tombolo, floor, disk, loopback);
        Ok(())
    }
}

/// Writes every item once.
async fn fill(server: SocketAddr) -> anyhow::Result<()> {
    let load = Load {
        server,
        connections: FILL_CONNECTIONS,
        keys: load::KEYS,
        turn: 0,
        work: Work::Fill { written: 0 },
        extent: Extent::Requests(load::KEYS.into()),
    };
    load.run().await.map(drop)
}

/// Measures the store's response sizes, for the floor to match.
async fn answers_of(server: SocketAddr) -> anyhow::Result<Answers> {
    let path = format!("{}{}", load::ITEMS_PATH, Key(0));
    let mut connection = Connection::open(server).await?;
    let mut body_bytes = [0; 2];
    let value = load::value(load::Stamp(0));
    let calls = [("PUT", Some(value.as_str())), ("GET", None)];
    for ((method, body), bytes) in calls.into_iter().zip(&mut body_bytes) {
        let request = http::request(server, method, &path, body);
        let answer = connection.exchange(request.as_bytes()).await?;
        answer.check()?;
        *bytes = answer.body().len();
    }
    let [put_bytes, get_bytes] = body_bytes;
    Ok(Answers { put_bytes, get_bytes })
}

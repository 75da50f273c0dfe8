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
use crate::cluster::{BenchCluster, BenchRegion};
use crate::disk::SyncProbe;
use crate::floor::{Floor, ResponseSizes};
use crate::http;
use crate::http::KeepAliveConnection;
use crate::load::{self, KeyNumber, Load, LoadLength, Work};
use crate::loopback::EchoProbe;
use crate::noise::MachineNoise;
use crate::report::{self, BenchReport, Percentiles};
use crate::run::{BenchRun, Benchmark};
use crate::trial;
use comparison::FloorComparison;
use durability::Checks;

const GET_CONNECTIONS: u32 = 64;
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
    /// The connection counts to measure writes with.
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

    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut bench = Bench::start(self, &run.binary, run.folder()).await?;
        let measured = bench.rounds().await;
        bench.add_to_report(&mut run.report)?;
        measured?;
        bench.checks.compare_with_disk(&bench.comparisons);
        bench.checks.survive_crash(&mut bench.region).await?;
        run.report.push("Checks", &bench.checks.to_string(), ());
        if !bench.checks.passed() {
            bail!("a durability check failed; see Checks in the report");
        }
        Ok(())
    }
}

/// Both servers, the probes and the results so far.
struct Bench<'a> {
    options: &'a Options,
    region: BenchRegion,
    floor: Floor,
    disk: SyncProbe,
    loopback: EchoProbe,
    comparisons: Vec<FloorComparison>,
    checks: Checks,
    noise: MachineNoise,
    trials: u32,
}

impl<'a> Bench<'a> {
    async fn start(options: &'a Options, binary: &Binary, folder: &Path) -> anyhow::Result<Self> {
        let cluster = BenchCluster::start(binary, folder, &["us-east"], |_| {}).await?;
        let region = cluster.regions.into_iter().next().context("the cluster has no regions")?;
        report::progress("filling the table");
        fill(region.api).await?;
        let answers = response_sizes(region.api).await?;
        let floor = Floor::start(folder, answers).await?;
        let disk = SyncProbe::create(&folder.join("sync.probe"))?;
        let loopback = EchoProbe::start()?;
        let puts = options.connections.iter().map(|connections| (Work::Put, *connections));
        let works = puts.chain([(Work::Get, GET_CONNECTIONS)]);
        let comparisons = works.map(|(work, connections)| FloorComparison::new(work, connections));
        Ok(Self {
            options,
            region,
            floor,
            disk,
            loopback,
            comparisons: comparisons.collect(),
            checks: Checks::default(),
            noise: MachineNoise::default(),
            trials: 0,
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

    fn add_to_report(&self, report: &mut BenchReport) -> anyhow::Result<()> {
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
            comparison.add_goal(report);
        }
        let rounds = self.comparisons.iter().map(FloorComparison::rounds).collect::<Value>();
        report.push("Every round", "", rounds);
        report.surroundings = self.noise.clone();
        Ok(())
    }

    /// Runs one trial of the store, between probes of the disk and loopback, and one of the floor.
    async fn round(&mut self, nth: u32, index: usize) -> anyhow::Result<()> {
        let Self { options, region, floor, disk, loopback, checks, noise, trials, .. } = self;
        let comparison = &mut self.comparisons[index];
        let (connections, work) = (comparison.connections, comparison.work);
        let length = LoadLength::Time {
            warm_up: Duration::from_secs(options.warm_up_seconds),
            measured: Duration::from_secs(options.seconds),
        };
        for process in [&region.process, &floor.process] {
            process.wait_idle().await?;
        }
        noise.sample().await?;
        let (mut disk_ns, mut loopback_ns) = (load::histogram()?, load::histogram()?);
        let taken = noise.round(nth, 2, async |side| {
            *trials += 1;
            let (is_ours, trial) = (side == 0, *trials);
            let server = if is_ours { region.api } else { floor.address };
            let load = Load { server, connections, keys: load::KEYS, trial, work, length };
            if !is_ours {
                return Ok(trial::run(&floor.process, &load).await?.0);
            }
            disk_ns.reset();
            loopback_ns.reset();
            disk.run(&mut disk_ns)?;
            loopback.run(&mut loopback_ns)?;
            let (trial, written) = trial::run(&region.process, &load).await?;
            loopback.run(&mut loopback_ns)?;
            disk.run(&mut disk_ns)?;
            checks.read_back(region, written).await?;
            Ok(trial)
        });
        let Ok([tombolo, floor]) = <[_; 2]>::try_from(taken.await?) else {
            bail!("expected two measurements")
        };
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
        trial: 0,
        work: Work::Fill,
        length: LoadLength::Requests(load::KEYS.into()),
    };
    load.run().await.map(drop)
}

/// Measures the store's response sizes, for the floor to match.
async fn response_sizes(server: SocketAddr) -> anyhow::Result<ResponseSizes> {
    let path = format!("{}{}", load::ITEMS_PATH, KeyNumber(0));
    let mut connection = KeepAliveConnection::open(server).await?;
    let mut body_bytes = [0; 2];
    let value = load::value(load::WriteNumber(0));
    let calls = [("PUT", Some(value.as_str())), ("GET", None)];
    for ((method, body), bytes) in calls.into_iter().zip(&mut body_bytes) {
        let request = http::request(server, method, &path, body);
        let answer = connection.exchange(request.as_bytes()).await?;
        answer.check()?;
        *bytes = answer.body().len();
    }
    let [put_bytes, get_bytes] = body_bytes;
    Ok(ResponseSizes { put_bytes, get_bytes })
}

//! The `write` benchmark compares one region's durable PUTs and GETs with the disk and the floor.
//!
//! The store and the floor alternate under the same load, and each waits for the other's background work. The
//! disk is probed before and after the store's trial. Figures are medians over rounds. Ratios are taken within
//! each round, since a pair shares the same conditions. The last writes are read back after every trial, and
//! again after a final SIGKILL.

mod comparison;

use std::net::SocketAddr;
use std::slice;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;

use crate::cluster::BenchCluster;
use crate::disk::SyncProbe;
use crate::floor::{Floor, ResponseSizes};
use crate::http::{self, KeepAliveConnection};
use crate::load::{self, BenchLoad, KeyNumber, LoadLength, RequestKind, StoreProtocol};
use crate::report::{self, Percentiles};
use crate::run::{BenchRun, Benchmark};
use crate::trial::LoadTrial;
use comparison::FloorComparison;

const GET_CONNECTIONS: u32 = 64;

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
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let puts = self.connections.iter().map(|connections| (RequestKind::Put, *connections));
        let works = puts.chain([(RequestKind::Get, GET_CONNECTIONS)]);
        let mut all: Vec<_> =
            works.map(|(work, count)| FloorComparison::new(work, count)).collect();
        let measured = self.compare(run, &mut all).await;
        let Self { seconds, warm_up_seconds, rounds, .. } = self;
        let bytes = load::VALUE_BYTES;
        let keys = load::KEYS;
        let text = format!(
            "{bytes}-byte JSON values, {keys} keys, {seconds} s measured after \
             {warm_up_seconds} s; rounds: {rounds}, of which medians"
        );
        run.report.push("Durable writes, and reads", &text, comparison::table(&all));
        run.report.goals.extend(all.iter().filter_map(FloorComparison::goal));
        measured?;
        all.iter().try_for_each(FloorComparison::check_against_disk)
    }
}

impl Options {
    /// Runs all rounds. Results from before an error are kept.
    async fn compare(&self, run: &mut BenchRun, all: &mut [FloorComparison]) -> anyhow::Result<()> {
        let mut cluster = BenchCluster::start(&run.site, &["us-east"], |_| {}).await?;
        let region = &mut cluster.regions[0];
        let protocol = StoreProtocol::Tombolo;
        report::progress("filling the table");
        let mut load = BenchLoad::fill(region.api, load::KEYS);
        load.run().await?;
        let floor = Floor::start(run.site.folder(), response_sizes(region.api).await?).await?;
        let mut disk = SyncProbe::create(&run.site.folder().join("sync.probe"))?;
        let mut written = Vec::new();
        region.process.wait_idle().await?;
        load.length = LoadLength::seconds(self.warm_up_seconds, self.seconds);
        for round in 1..=self.rounds {
            for comparison in &mut *all {
                let title = format!("round {round} of {}, {}", self.rounds, comparison.title());
                report::progress(&title);
                run.report.surroundings.sample().await?;
                (load.connections, load.work) = (comparison.connections, comparison.work);
                let mut sync_ns = load::histogram()?;
                let taken = run.report.surroundings.round(round, 2, async |side| {
                    load.trial += 1;
                    if side == 1 {
                        let load = BenchLoad { server: floor.address, ..load };
                        return LoadTrial::run(slice::from_ref(&floor.process), &protocol, &load)
                            .await;
                    }
                    sync_ns.reset();
                    disk.run(&mut sync_ns)?;
                    let trial =
                        LoadTrial::run(slice::from_ref(&region.process), &protocol, &load).await?;
                    disk.run(&mut sync_ns)?;
                    if load.work == RequestKind::Put {
                        written.clone_from(&trial.written);
                        protocol.read_back(region.api, &written).await?;
                    }
                    Ok(trial)
                });
                let mut trials = taken.await.context(title)?;
                comparison.floor.extend(trials.pop());
                comparison.tombolo.extend(trials.pop());
                comparison.syncs_ms.push(Percentiles::of_ns(&sync_ns).p50_us / 1e3);
            }
        }
        region.crash_and_start().await.context("after a SIGKILL")?;
        protocol.read_back(region.api, &written).await.context("after a SIGKILL")
    }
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

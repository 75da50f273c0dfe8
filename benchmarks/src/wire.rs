//! The `wire` benchmark measures replication bytes per write, and write throughput with live peers.
//!
//! A relay counts the bytes between two regions. Each workload runs with one client, whose writes travel
//! alone, and with many, whose writes share batches. Heartbeats are measured first and subtracted.

mod texts;
mod workload;

use std::cell::Cell;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use futures_util::future::try_join_all;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::cluster::{BenchCluster, EmulatedWan, NetworkOptions};
use crate::http::{self, KeepAliveConnection};
use crate::load;
use crate::pair::{ClusterPair, ComparedCluster};
use crate::report::{self, BenchReport, GoalThreshold, ReportTable, per_second, quotient, whole};
use crate::run::{BenchRun, BenchSite, Benchmark};
use workload::{GeneratedRequest, RequestGenerator, WireWorkload};

const REGIONS: [&str; 2] = ["us-east", "eu-west"];
/// The client counts to measure.
const CLIENTS: [u32; 2] = [1, 64];
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(2);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The duration of each workload at each client count, in seconds.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The number of rounds that compare a single region with one that has live peers.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        self.count(&run.site, &mut run.report).await?;
        run.report.surroundings.sample().await?;
        let side = |name, regions| ComparedCluster::start(name, &run.site, regions);
        let pair = ClusterPair {
            title: "Writes with live peers",
            sides: [side("alone", 1).await?, side("two live peers", 3).await?],
            keys: load::KEYS,
            rounds: self.rounds,
            measured: Duration::from_secs(self.seconds),
        };
        let ratios = pair.measure(&mut run.report).await?;
        let name = "PUT/s with two live peers ÷ alone, 64 connections";
        run.report.add_median_goal(name, GoalThreshold::AtLeast(0.5), &ratios);
        run.report.surroundings.sample().await
    }
}

impl Options {
    /// Measures the bytes of every workload.
    async fn count(&self, site: &BenchSite, report: &mut BenchReport) -> anyhow::Result<()> {
        let started = BenchCluster::start_apart(site, &REGIONS, NetworkOptions::default());
        let (cluster, wan) = started.await?;
        for workload in WireWorkload::ALL {
            cluster.define(workload.table(), workload.data_type()).await?;
        }
        let time = Duration::from_secs(self.seconds);
        let wire = MeasuredLink::calibrate(&cluster, &wan, time).await?;
        let columns = ["one by one: payload", "bytes", "÷ payload", "at once: payload", "bytes"];
        let columns = columns.into_iter().chain(["÷ payload"]).zip([0, 0, 2, 0, 0, 2]);
        let mut table = ReportTable::new("a change", columns);
        for workload in WireWorkload::ALL {
            let mut row = Vec::new();
            for clients in CLIENTS {
                report::progress(&format!("{}, clients: {clients}", workload.title()));
                let [changes, payload_bytes, bytes] = wire.run(workload, clients, time).await?;
                let ratio = bytes / payload_bytes;
                row.extend([payload_bytes / changes, bytes / changes, ratio]);
                if workload == WireWorkload::Records && clients > 1 {
                    let name = "bytes between regions ÷ payload, JSON records at once";
                    report.add_goal(name, GoalThreshold::AtMost(0.6), ratio);
                }
            }
            table.push(workload.title(), row);
        }
        cluster.check_digests().await?;
        let text = format!(
            "Bytes between two regions in both directions, without TCP's own, from one client and \
             from {} at once. Heartbeats add {} bytes a second.",
            CLIENTS[1],
            whole(wire.idle_bytes_per_s)
        );
        report.push("Bytes between regions", &text, table);
        Ok(())
    }
}

/// The measured link and its writers.
struct MeasuredLink<'a> {
    cluster: &'a BenchCluster,
    wan: &'a EmulatedWan,
    /// The number of writes so far, which keeps them distinct.
    writes: Cell<u64>,
    /// The traffic without writes.
    idle_bytes_per_s: f64,
}

impl<'a> MeasuredLink<'a> {
    /// Measures the idle traffic for `time`.
    async fn calibrate(
        cluster: &'a BenchCluster,
        wan: &'a EmulatedWan,
        time: Duration,
    ) -> anyhow::Result<Self> {
        let mut wire = Self { cluster, wan, writes: Cell::new(0), idle_bytes_per_s: 0.0 };
        cluster.wait_idle().await?;
        let began = Instant::now();
        let before = wire.carried_bytes()?;
        sleep(time).await;
        wire.idle_bytes_per_s = per_second(wire.carried_bytes()? - before, began.elapsed());
        Ok(wire)
    }

    /// Runs a workload. Returns its writes, their payload, and the bytes exchanged until convergence, without heartbeats.
    async fn run(
        &self,
        workload: WireWorkload,
        clients: u32,
        time: Duration,
    ) -> anyhow::Result<[f64; 3]> {
        let began = Instant::now();
        let before = self.carried_bytes()?;
        let server = self.cluster.regions[0].api;
        let generator = RequestGenerator::new();
        let first = self.writes.get();
        let payload_bytes = Cell::new(0);
        let client = |_| async {
            let mut connection = KeepAliveConnection::open(server).await?;
            while began.elapsed() < time {
                let nth = self.writes.replace(self.writes.get() + 1);
                let GeneratedRequest { method, path, body } = generator.write(workload, nth);
                let request = http::request(server, method, &path, Some(&body));
                connection.exchange(request.as_bytes()).await?.check()?;
                payload_bytes.set(payload_bytes.get() + body.len() as u64);
            }
            anyhow::Ok(())
        };
        try_join_all((0..clients).map(client)).await.context(workload.title())?;
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        self.cluster.wait_idle().await?;
        let heartbeats = self.idle_bytes_per_s * began.elapsed().as_secs_f64();
        let bytes = quotient(self.carried_bytes()? - before, 1) - heartbeats;
        Ok([quotient(self.writes.get() - first, 1), quotient(payload_bytes.get(), 1), bytes])
    }

    fn carried_bytes(&self) -> anyhow::Result<u64> {
        self.wan.carried_bytes(REGIONS[0], REGIONS[1])
    }
}

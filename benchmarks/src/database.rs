//! The `database` benchmark measures a region on PostgreSQL: its writes, its memory and its takeovers.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::{Args, value_parser};
use rustix::process::Signal;
use serde::Serialize;
use serde_json::Value;
use tokio::time::{Instant, timeout};
use tombolo_harness::postgres::Server;

use crate::cluster::BenchCluster;
use crate::growth::GrowingRegion;
use crate::http::{self, KeepAliveConnection};
use crate::load::{BenchLoad, ITEMS_PATH, KEYS, KEYS_MAX, LoadLength, RequestKind, StoreProtocol};
use crate::peers::POSTGRES_TABLE;
use crate::report::GoalThreshold::{AtLeast, AtMost};
use crate::report::{self, ReportTable, per_second, quotient, whole};
use crate::run::{BenchRun, Benchmark};

const VACUUMS: &str =
    "SELECT sum(autovacuum_count) FROM pg_stat_user_tables WHERE relname IN ('journal', 'state')";
const MEBIBYTES: &str = "SELECT sum(pg_total_relation_size(relid)) / 2^20 FROM pg_stat_user_tables WHERE relname <> 'bench'";
/// A write that went to a frozen holder gets no answer, so the next one follows after this time.
const PROBE_TIMEOUT: Duration = Duration::from_millis(250);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of a turn, in seconds.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u32).range(0..=99))]
    rounds: u32,
    /// The number of further rounds, in each of which the region writes for a minute.
    #[arg(long, default_value_t = 0, value_parser = value_parser!(u32).range(0..=600))]
    hold_minutes: u32,
    /// The number of items in the rounds.
    #[arg(long, default_value_t = KEYS, value_parser = value_parser!(u32).range(64..=10_000_000))]
    keys: u32,
    /// The number of items for memory and takeovers. 0 leaves those out.
    #[arg(long, default_value_t = 10_000_000, value_parser = value_parser!(u32).range(0..=i64::from(KEYS_MAX)))]
    items: u32,
    /// A node's bound on memory with that many items, in MiB.
    #[arg(long, default_value_t = 512)]
    memory_mib: u32,
    /// The number of standbys. One of them confirms each commit.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u8).range(0..=2))]
    standbys: u8,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let primary = Server::new_in(run.site.folder())?;
        let _standbys =
            (0..self.standbys).map(|_| primary.standby()).collect::<Result<Vec<_>, _>>()?;
        run.report.push("Database", &primary.query("SELECT version()")?, None);
        run.report.surroundings.sample().await?;
        if self.rounds + self.hold_minutes > 0 {
            self.compare_writes(run, &primary).await?;
        }
        if self.items > 0 {
            let mut holder = self.start(run, &primary, "large", self.memory_mib).await?;
            self.fill_and_read(run, &mut holder).await?;
            self.take_over(run, &mut holder).await?;
        }
        Ok(())
    }
}

impl Options {
    async fn start(
        &self,
        run: &BenchRun,
        primary: &Server,
        name: &str,
        memory_mib: u32,
    ) -> anyhow::Result<GrowingRegion> {
        let url = Some(primary.url().parse()?);
        let region = BenchCluster::start_one(&run.site, name, |settings| {
            settings.storage.url.clone_from(&url);
            settings.storage.single_copy = self.standbys == 0;
            settings.region.memory_bytes_max = (memory_mib as usize) << 20;
        });
        Ok(GrowingRegion::new(region.await?))
    }

    async fn compare_writes(&self, run: &mut BenchRun, primary: &Server) -> anyhow::Result<()> {
        primary.query(&format!("CREATE ROLE bench SUPERUSER LOGIN; {POSTGRES_TABLE}"))?;
        let fill =
            BenchLoad::fill(SocketAddr::from((Ipv4Addr::LOCALHOST, primary.port())), self.keys);
        fill.run_in(&StoreProtocol::Postgres).await?;
        let mut ours = self.start(run, primary, "writes", 0).await?;
        ours.fill(self.keys).await?;
        let number = |sql| anyhow::Ok(primary.query(sql)?.parse::<f64>()?);
        let columns = ["PUT/s", "upserts/s", "ratio", "vacuums", "tables MiB", "peak MiB"];
        let mut table = ReportTable::new("", columns.into_iter().zip([0, 0, 2, 0, 0, 0]));
        let mut ratios = Vec::new();
        for round in 1..=self.rounds + self.hold_minutes {
            let seconds = if round > self.rounds { 60 } else { self.seconds };
            let turn = async |side| {
                if side == 1 {
                    let length = LoadLength::seconds(1, self.seconds);
                    let load = BenchLoad::put(fill.server, self.keys, round, length);
                    return Ok(load.run_in(&StoreProtocol::Postgres).await?.per_second());
                }
                let started = Instant::now();
                let trial = ours.run(RequestKind::Put, LoadLength::seconds(0, seconds)).await?;
                ours.region.wait_flushed().await?;
                Ok(trial.per_second * per_second(seconds, started.elapsed()))
            };
            let rates = run.report.surroundings.round(round, 2, turn).await?;
            let name = format!("round {round}, {seconds} s");
            let ratio = rates[0] / rates[1];
            let vacuums = number(VACUUMS)?;
            let peak = quotient(ours.region.process.peak_bytes()?, 1 << 20);
            report::progress(&format!(
                "{name}: {rates:.0?} writes/s, ratio {ratio:.2}, {vacuums} vacuums"
            ));
            table.push(name, [rates[0], rates[1], ratio, vacuums, number(MEBIBYTES)?, peak]);
            ratios.push(ratio);
        }
        let text = "64 connections. The region's time includes the flush of its sealed write buffers. Vacuums: the \
                    runs of autovacuum on its journal and state so far.";
        run.report.push("Writes", text, table);
        let goal = "PUT/s ÷ single-row upserts/s of the same database";
        run.report.add_median_goal(goal, AtLeast(2.0), &ratios);
        if let Some(worst) = ratios.into_iter().skip(self.rounds as usize).reduce(f64::min) {
            let goal = format!("the same in the worst of {} minutes", self.hold_minutes);
            run.report.add_goal(&goal, AtLeast(2.0), worst);
            run.report.add_goal("runs of autovacuum", AtLeast(1.0), number(VACUUMS)?);
        }
        Ok(())
    }

    async fn fill_and_read(
        &self,
        run: &mut BenchRun,
        holder: &mut GrowingRegion,
    ) -> anyhow::Result<()> {
        let items = self.items.max(64);
        let mut table = ReportTable::new("", [("items/s", 0), ("peak MiB", 0)]);
        let loaded = holder.fill(items).await?;
        let peak = || anyhow::Ok(quotient(holder.region.process.peak_bytes()?, 1 << 20));
        table.push("load in batches", [loaded, peak()?]);
        holder.progress("reading");
        let admin = holder.region.admin;
        let started = Instant::now();
        let mut connection = KeepAliveConnection::open(admin).await?;
        let answer = connection
            .exchange(http::request(admin, "GET", "/v1/digests", None).as_bytes())
            .await?;
        let digest: Value = serde_json::from_slice(answer.body())?;
        ensure!(digest["items"] == items, "the digest lacks items: {digest}");
        table.push("read all for a digest", [per_second(items.into(), started.elapsed()), peak()?]);
        for (name, work) in [("random GETs", RequestKind::Get), ("random PUTs", RequestKind::Put)] {
            let trial = holder.run(work, LoadLength::seconds(0, self.seconds)).await?;
            table.push(name, [trial.per_second, peak()?]);
        }
        let size = format!("{} items", whole(items.into()));
        run.report.push(&size, "One node. The peak counts from its start.", table);
        let goal = format!("a node's peak MiB, {size}");
        run.report.add_goal(&goal, AtMost(self.memory_mib.into()), peak()?);
        Ok(())
    }

    /// Each fault follows a load at once, so the next holder has a journal to replay.
    async fn take_over(
        &self,
        run: &mut BenchRun,
        holder: &mut GrowingRegion,
    ) -> anyhow::Result<()> {
        let mut table =
            ReportTable::new("", [("new node ready s", 2), ("takeover s", 2), ("its peak MiB", 0)]);
        for (name, signal) in [("SIGKILL", Signal::KILL), ("SIGSTOP", Signal::STOP)] {
            let started = Instant::now();
            let mut node = holder.region.start_node(&run.site).await?;
            let ready = started.elapsed().as_secs_f64();
            let written =
                holder.run(RequestKind::Put, LoadLength::seconds(0, self.seconds)).await?.written;
            holder.region.process.signal(signal);
            let started = Instant::now();
            let api = node.api;
            let path = format!("{ITEMS_PATH}probe");
            let write = async || {
                let about = http::call(api, "GET", "/v1/region", None).await?;
                ensure!(about["holds_lease"] == true, "the node has not taken over");
                http::call(api, "PUT", &path, Some("1")).await.map(drop)
            };
            node.process.wait_answer(async || timeout(PROBE_TIMEOUT, write()).await?).await?;
            let took = started.elapsed().as_secs_f64();
            holder.region = node;
            holder.read_back(&written).await.context(name)?;
            table.push(name, [ready, took, quotient(holder.region.process.peak_bytes()?, 1 << 20)]);
            let goal = format!("seconds from the holder's {name} to the next write");
            run.report.add_goal(&goal, AtMost(5.0), took);
        }
        run.report.push("Takeovers", "A new node starts with an empty directory.", table);
        Ok(())
    }
}

//! The `spaces` benchmark shows how the writes of a region on PostgreSQL grow with its nodes, and then kills one.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, value_parser};
use futures_util::future::try_join_all;
use rustix::process::Signal;
use serde::Serialize;
use tokio::time::{Instant, sleep};
use tombolo_harness::postgres::Server;

use crate::cluster::{BenchCluster, BenchRegion, CpuQuota, retry, tree_cpu};
use crate::http;
use crate::load::{self, BenchLoad, LoadLength, LoadResults, RequestKind, StoreProtocol};
use crate::report::GoalThreshold::{AtLeast, AtMost};
use crate::report::{BenchReport, ReportTable, median, quotient};
use crate::run::{BenchRun, BenchSite, Benchmark};

/// The name of each side, its nodes and its spaces.
const SIDES: [(&str, u32, u32); 3] =
    [("1 node, 1 space", 1, 1), ("1 node, 8 spaces", 1, 8), ("4 nodes, 8 spaces", 4, 8)];
const COLUMNS: [(&str, usize); 4] =
    [("PUT/s", 0), ("nodes' cpu µs", 0), ("PostgreSQL's cpu µs", 0), ("commits", 3)];
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_mins(1);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of a turn, in seconds.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// Each node's share of a core, in percent.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u32).range(1..=6_400))]
    cpu_percent: u32,
    /// The connections for each node.
    #[arg(long, default_value_t = 128, value_parser = value_parser!(u32).range(8..=200))]
    connections: u32,
    /// The number of items in all spaces together.
    #[arg(long, default_value_t = load::KEYS, value_parser = value_parser!(u32).range(800..=10_000_000))]
    items: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut sides = Vec::new();
        for (_, nodes, spaces) in SIDES {
            sides.push(self.start(&run.site, nodes, spaces).await?);
        }
        let turn = async |side: usize| sides[side].write().await;
        let rounds = run.report.surroundings.rounds("writes", self.rounds, 3, turn).await?;
        let mut table = ReportTable::new("", COLUMNS);
        for (side, (name, ..)) in SIDES.into_iter().enumerate() {
            let figure = |column: usize| median(rounds.iter().map(|round| round[side][column]));
            table.push(name, (0..COLUMNS.len()).map(figure));
        }
        run.report.push("Writes", "The CPU times and the commits are for each write.", table);
        let ratio = |round: &Vec<[f64; 4]>| round[2][0] / round[0][0].max(round[1][0]);
        let ratios: Vec<_> = rounds.iter().map(ratio).collect();
        run.report.add_median_goal("PUT/s of 4 nodes ÷ the best of 1 node", AtLeast(3.0), &ratios);
        sides[2].kill(Duration::from_secs(self.seconds), &mut run.report).await
    }
}

impl Options {
    async fn start(&self, site: &BenchSite, count: u32, spaces: u32) -> anyhow::Result<NodeGroup> {
        let database = Server::new_in(site.folder())?;
        let url = Some(database.url().parse()?);
        let first = BenchCluster::start_one(site, "us", |settings| {
            settings.storage.url.clone_from(&url);
            settings.storage.single_copy = true;
        });
        let mut nodes = vec![first.await?];
        for _ in 1..count {
            nodes.push(nodes[0].start_node(site).await?);
        }
        let mut loads = Vec::new();
        for nth in 0..spaces {
            let prefix = format!("/spaces/s{nth}");
            put(nodes[0].admin, &format!("/v1{prefix}"), r#"{"regions":["us"]}"#).await?;
            let table = format!("{prefix}{}", load::TABLE_PATH);
            put(nodes[0].api, &table, r#"{"type":"register"}"#).await?;
            let mut load = BenchLoad::fill(holder(&nodes[0], &prefix).await?, self.items / spaces);
            load.run_in(&StoreProtocol::InSpace(prefix.clone())).await?;
            load = BenchLoad::put(load.server, load.keys, 0, LoadLength::seconds(0, self.seconds));
            load.connections = self.connections * count / spaces;
            loads.push((prefix, load));
        }
        let quotas = nodes.iter().map(|node| CpuQuota::hold(node.process.pid(), self.cpu_percent));
        Ok(NodeGroup { _quotas: quotas.collect::<Result<_, _>>()?, nodes, database, loads })
    }
}

/// A region with a database of its own. The first node holds `default`.
struct NodeGroup {
    nodes: Vec<BenchRegion>,
    _quotas: Vec<CpuQuota>,
    database: Server,
    /// The prefix of each space, and the load on its holder.
    loads: Vec<(String, BenchLoad)>,
}

impl NodeGroup {
    /// Returns the figures of [`COLUMNS`] for one turn.
    async fn write(&mut self) -> anyhow::Result<[f64; 4]> {
        self.loads.iter_mut().for_each(|(_, load)| load.trial += 1);
        let before = self.costs()?;
        let results = self.run_loads().await?;
        let after = self.costs()?;
        self.read_back(&self.nodes[0], &results).await?;
        let writes = results.iter().map(|result| result.answered).sum();
        let each = |nth: usize| (after[nth] - before[nth]) * quotient(1, writes);
        Ok([results.iter().map(LoadResults::per_second).sum(), each(0), each(1), each(2)])
    }

    /// Returns the µs of the nodes and of the database, and the transactions that have written.
    fn costs(&self) -> anyhow::Result<[f64; 3]> {
        let nodes: anyhow::Result<Duration> =
            self.nodes.iter().map(|node| node.process.cpu()).sum();
        let database = tree_cpu(self.database.pid().context("the database has ended")?)?;
        let commits = self.database.query("SELECT txid_current()")?.parse()?;
        Ok([nodes?.as_secs_f64() * 1e6, database.as_secs_f64() * 1e6, commits])
    }

    /// Kills the first node in the middle of a load, in which each write has an item of its own.
    async fn kill(&mut self, after: Duration, report: &mut BenchReport) -> anyhow::Result<()> {
        for (_, load) in &mut self.loads {
            load.trial += 1;
            load.keys = load::KEYS_MAX;
            load.work = RequestKind::Insert;
            load.length = LoadLength::seconds(0, 2 * after.as_secs());
            if load.server == self.nodes[0].api {
                load.length = LoadLength::UntilKilled { after };
            }
        }
        let takeover = async {
            sleep(after).await;
            self.nodes[0].process.signal(Signal::KILL);
            let killed = Instant::now();
            let lost = self.loads.iter().filter(|(_, load)| load.server == self.nodes[0].api);
            for prefix in [""].into_iter().chain(lost.map(|(prefix, _)| prefix.as_str())) {
                put(self.nodes[1].api, &format!("{prefix}{}probe", load::ITEMS_PATH), "1").await?;
            }
            Ok(killed.elapsed().as_secs_f64())
        };
        let (results, seconds) = tokio::try_join!(self.run_loads(), takeover)?;
        let goal = "seconds from a node's SIGKILL to writes in its spaces";
        report.add_goal(goal, AtMost(5.0), seconds);
        self.read_back(&self.nodes[1], &results).await?;
        let count: usize = results.iter().map(|result| result.written.len()).sum();
        report.push("A kill", &format!("All {count} acknowledged writes were read back."), None);
        Ok(())
    }

    async fn run_loads(&self) -> anyhow::Result<Vec<LoadResults>> {
        let loads = self
            .loads
            .iter()
            .map(async |(prefix, load)| load.run_in(&StoreProtocol::InSpace(prefix.clone())).await);
        try_join_all(loads).await
    }

    async fn read_back(&self, node: &BenchRegion, results: &[LoadResults]) -> anyhow::Result<()> {
        let reads = self.loads.iter().zip(results).map(async |((prefix, _), result)| {
            let holder = holder(node, prefix).await?;
            StoreProtocol::InSpace(prefix.clone()).read_back(holder, &result.written).await
        });
        try_join_all(reads).await.map(drop)
    }
}

async fn holder(node: &BenchRegion, prefix: &str) -> anyhow::Result<SocketAddr> {
    let path = format!("{prefix}/v1/region");
    let region = retry(RETRY_INTERVAL, TIMEOUT, async || node.get(&path).await).await?;
    Ok(region["nodes"][0]["address"].as_str().context("the holder has no address")?.parse()?)
}

async fn put(server: SocketAddr, path: &str, body: &str) -> anyhow::Result<serde_json::Value> {
    retry(RETRY_INTERVAL, TIMEOUT, async || http::call(server, "PUT", path, Some(body)).await).await
}

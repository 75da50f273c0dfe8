//! The `sets` benchmark compares the cost of one add to a large set with that of one add to a small set.
//!
//! The cost is the CPU time of a region's whole process, background work included. One region takes the adds,
//! and its peer applies them.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::cluster::BenchCluster;
use crate::http::{self, KeepAliveConnection};
use crate::report::{self, GoalThreshold, ReportTable, median};
use crate::run::{BenchRun, Benchmark};

const TABLE_PATH: &str = "/v1/tables/sets";
const SMALL: u32 = 100;
const LARGE: u32 = 100_000;
/// The adds to each small set, which must stay small.
const ADDS_PER_SMALL_SET: u32 = 20;
/// The elements in one request that fills a set.
const FILL_ELEMENTS: usize = 10_000;
const TIMEOUT: Duration = Duration::from_mins(1);
const ROLES: [&str; 2] = ["writer", "peer"];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of rounds.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The adds per round and size.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1_000..=30_000))]
    adds: u32,
    /// The numbers of connections. More of them share each sync, so that the add itself weighs more.
    #[arg(long, default_value = "1,16", value_delimiter = ',', value_parser = clap::value_parser!(u16).range(1..=256))]
    connections: Vec<u16>,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let columns = [("100 elements", 1), ("100,000 elements", 1)];
        let mut table = ReportTable::new("cpu µs for an add", columns);
        for &connections in &self.connections {
            let mut rounds = Vec::new();
            for round in 0..self.rounds {
                report::progress(&format!("{connections} connections, round {}", round + 1));
                run.report.surroundings.sample().await?;
                rounds.push(self.round(run, connections, round % 2 == 1).await?);
            }
            let load =
                format!("{connections} connection{}", if connections == 1 { "" } else { "s" });
            for (nth, role) in ROLES.into_iter().enumerate() {
                let costs = |size: usize| rounds.iter().map(move |round| round[size][nth]);
                table.push(format!("{role}, {load}"), [0, 1].map(|size| median(costs(size))));
                let ratios: Vec<_> =
                    costs(1).zip(costs(0)).map(|(large, small)| large / small).collect();
                let goal =
                    format!("an add in the {role}, {load}: cpu at 100,000 elements ÷ at 100");
                run.report.add_median_goal(&goal, GoalThreshold::AtMost(2.0), &ratios);
            }
        }
        let caption = "Each add has one new id of 36 characters, and `Prefer: return=minimal`.";
        run.report.push("Adds to a set", caption, table);
        Ok(())
    }
}

impl Options {
    /// Returns the cost in each role for small sets, and then for the large one.
    async fn round(
        &self,
        run: &BenchRun,
        connections: u16,
        is_large_first: bool,
    ) -> anyhow::Result<[[f64; 2]; 2]> {
        let regions = ["us-east", "eu-west"];
        let cluster = BenchCluster::start(&run.site, &regions, |_| {}).await?;
        cluster.define(TABLE_PATH, "set").await?;
        let sizes = [(SMALL, ADDS_PER_SMALL_SET), (LARGE, self.adds)];
        let mut costs = [[0.0; 2]; 2];
        for nth in if is_large_first { [1, 0] } else { [0, 1] } {
            let (elements, adds_per_set) = sizes[nth];
            let trial =
                Trial { elements, adds_per_set, sets: self.adds / adds_per_set, connections };
            costs[nth] = trial.run(&cluster).await?;
        }
        cluster.check_digests().await?;
        Ok(costs)
    }
}

/// A trial fills sets to one size, and then measures adds to them.
struct Trial {
    elements: u32,
    sets: u32,
    adds_per_set: u32,
    connections: u16,
}

impl Trial {
    /// Returns the CPU time of an add in each role, in µs.
    async fn run(&self, cluster: &BenchCluster) -> anyhow::Result<[f64; 2]> {
        let [writer, peer] = cluster.regions.as_slice() else { bail!("expected two regions") };
        self.fill(writer.api).await?;
        let adds = try_join_all((0..self.connections).map(|nth| self.add(writer.api, nth)));
        let costs = cluster.cpu_us_each(self.sets * self.adds_per_set, adds).await?;
        for set in 0..self.sets {
            let item = http::call(peer.api, "GET", &self.path(set), None).await?;
            let found = item["value"].as_array().context("the value is not an array")?.len();
            let expected = usize::try_from(self.elements + self.adds_per_set)?;
            ensure!(found == expected, "the peer has {found} of {expected} elements");
        }
        Ok(costs)
    }

    async fn fill(&self, server: SocketAddr) -> anyhow::Result<()> {
        let mut connection = KeepAliveConnection::open(server).await?;
        let ids: Vec<_> = (0..self.elements).map(id).collect();
        let deadline = Instant::now() + TIMEOUT;
        for set in 0..self.sets {
            for ids in ids.chunks(FILL_ELEMENTS) {
                let request = self.request(server, set, ids);
                loop {
                    let answer = connection.exchange(request.as_bytes()).await?;
                    // A new cluster allows large items once it has recorded its protocol.
                    if answer.status() != 413 || Instant::now() > deadline {
                        break answer.check()?;
                    }
                    sleep(Duration::from_millis(100)).await;
                }
            }
        }
        Ok(())
    }

    /// Makes the adds of connection `nth`, one at a time.
    async fn add(&self, server: SocketAddr, nth: u16) -> anyhow::Result<()> {
        let mut connection = KeepAliveConnection::open(server).await?;
        let adds = u32::from(nth)..self.sets * self.adds_per_set;
        for add in adds.step_by(self.connections.into()) {
            let request = self.request(server, add / self.adds_per_set, &[id(self.elements + add)]);
            let answer = connection.exchange(request.as_bytes()).await?;
            answer.check()?;
            let has_value = serde_json::from_slice(answer.body())
                .is_ok_and(|it: Value| it.get("value").is_some());
            ensure!(!has_value, "the server ignores `Prefer: return=minimal`");
        }
        Ok(())
    }

    fn request(&self, server: SocketAddr, set: u32, ids: &[String]) -> String {
        let body = json!({ "add": ids }).to_string();
        let request = http::request(server, "PATCH", &self.path(set), Some(&body));
        http::with_header(&request, "Prefer", "return=minimal")
    }

    fn path(&self, set: u32) -> String {
        format!("{TABLE_PATH}/items/{}-{set}", self.elements)
    }
}

/// Returns distinct ids of 36 characters. An odd multiplier scatters them over the set.
fn id(nth: u32) -> String {
    format!("{:08x}-0000-4000-8000-{nth:012x}", nth.wrapping_mul(0x9e37_79b1))
}

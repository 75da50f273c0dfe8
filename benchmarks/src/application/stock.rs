//! This part compares the decrements of bounded counters that have enough share with those of plain counters.
//!
//! All three regions sell from the same items at once, at their real distances.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::ensure;
use futures_util::future::try_join_all;
use hdrhistogram::Histogram;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{TIMEOUT, define};
use crate::cluster::{BenchCluster, NetworkOptions};
use crate::http::{self, KeepAliveConnection};
use crate::load;
use crate::pair::REGIONS;
use crate::report::{GoalThreshold, Percentiles, ReportTable, median, per_second};
use crate::run::BenchRun;

/// The baseline, and then the type that is compared with it. Each names its table.
const TYPES: [&str; 2] = ["counter", "bounded_counter"];
/// The connections to each region. Each has an item, which it shares with one connection to each other region.
const CONNECTIONS: u32 = 8;
const STOCK: u64 = 1_000_000_000;
const MEASURED: Duration = Duration::from_secs(3);

pub(super) async fn measure(run: &mut BenchRun, rounds: u32) -> anyhow::Result<()> {
    let network = NetworkOptions::default();
    let (cluster, _wan) = BenchCluster::start_apart(&run.site, &REGIONS, network).await?;
    prepare(&cluster).await?;
    let turn = async |side: usize| trial(&cluster, TYPES[side]).await;
    let results = run.report.surroundings.rounds("stock", rounds, TYPES.len(), turn).await?;
    cluster.check_digests().await?;
    for region in &cluster.regions {
        let borrowed = region.metric("tombolo_borrow_rounds_total").await?;
        ensure!(borrowed == 0, "{} had too little share", region.name());
    }

    let mut table = ReportTable::new("decrement", [("/s", 0), ("p50 ms", 3), ("p99 ms", 3)]);
    for (side, name) in TYPES.into_iter().enumerate() {
        table.push(name, [0, 1, 2].map(|nth| median(results.iter().map(|it| it[side][nth]))));
    }
    let text = "Three regions at their real distances decrement the same items.";
    run.report.push("Bounded counters", text, table);
    let goals = [("/s", GoalThreshold::AtLeast(0.9)), ("p50", GoalThreshold::AtMost(1.1))];
    for (nth, (figure, wanted)) in goals.into_iter().enumerate() {
        let ratios: Vec<_> = results.iter().map(|it| it[1][nth] / it[0][nth]).collect();
        let goal = format!("decrements of a bounded counter ÷ of a counter: {figure}");
        run.report.add_median_goal(&goal, wanted, &ratios);
    }
    Ok(())
}

fn path(table: &str, nth: u32) -> String {
    format!("/v1/tables/{table}/items/{nth}")
}

/// Fills both tables, and waits until each region has a share of every item.
async fn prepare(cluster: &BenchCluster) -> anyhow::Result<()> {
    let first = cluster.regions[0].api;
    for (table, method, member) in [(TYPES[0], "PATCH", "increment"), (TYPES[1], "PUT", "value")] {
        define(first, table, &json!({ "type": table })).await?;
        let body = json!({ member: STOCK }).to_string();
        for nth in 0..CONNECTIONS {
            http::call(first, method, &path(table, nth), Some(&body)).await?;
        }
    }
    cluster.wait_converged(TIMEOUT).await?;
    let deadline = Instant::now() + TIMEOUT;
    for region in &cluster.regions {
        for nth in 0..CONNECTIONS {
            let path = path(TYPES[1], nth);
            let read = || http::call(region.api, "GET", &path, None);
            while read().await?["shares"][region.name()].as_u64() < Some(STOCK / 10) {
                ensure!(Instant::now() < deadline, "the shares did not spread within {TIMEOUT:?}");
                sleep(Duration::from_millis(100)).await;
            }
        }
    }
    Ok(())
}

/// Returns the decrements a second, and their p50 and p99 in ms. Fails unless each took one unit.
async fn trial(cluster: &BenchCluster, table: &str) -> anyhow::Result<[f64; 3]> {
    let before = settled_stock(cluster, table).await?;
    let end = Instant::now() + MEASURED;
    let buyers = cluster
        .regions
        .iter()
        .flat_map(|region| (0..CONNECTIONS).map(move |nth| buy(region.api, path(table, nth), end)));
    let mut all_ns = load::histogram()?;
    for ns in try_join_all(buyers).await? {
        all_ns.add(ns)?;
    }
    let Percentiles { p50_us, p99_us, count, .. } = Percentiles::of_ns(&all_ns);
    let after = settled_stock(cluster, table).await?;
    ensure!(after + count == before, "{count} decrements took {table} from {before} to {after}");
    Ok([per_second(count, MEASURED), p50_us / 1e3, p99_us / 1e3])
}

/// Decrements one item until `end`, and returns the latencies.
async fn buy(server: SocketAddr, path: String, end: Instant) -> anyhow::Result<Histogram<u64>> {
    let mut connection = KeepAliveConnection::open(server).await?;
    let request = http::request(server, "PATCH", &path, Some(r#"{"decrement":1}"#));
    let mut ns = load::histogram()?;
    while Instant::now() < end {
        let sent = Instant::now();
        connection.exchange(request.as_bytes()).await?.check()?;
        ns.saturating_record(sent.elapsed().as_nanos().try_into()?);
    }
    Ok(ns)
}

/// Waits until the cluster is idle, and returns the sum of the table's items.
async fn settled_stock(cluster: &BenchCluster, table: &str) -> anyhow::Result<u64> {
    cluster.wait_converged(TIMEOUT).await?;
    cluster.wait_idle().await?;
    let path = format!("/v1/tables/{table}/items");
    let page = http::call(cluster.regions[0].api, "GET", &path, None).await?;
    Ok(page["items"].as_array().into_iter().flatten().filter_map(|it| it["value"].as_u64()).sum())
}

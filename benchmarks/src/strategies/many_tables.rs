//! Compares the failover of many tables of one home with that of a single table.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::ensure;
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use super::configuration::{Configuration, REGIONS};
use super::failures::OBSERVER;
use super::start_empty;
use super::tables::CaptionedTable;
use crate::http;
use crate::report::{GoalThreshold, ReportCell, ReportTable, progress};
use crate::run::BenchRun;

const MANY: usize = 100;
const SERVES_WITHIN: Duration = Duration::from_mins(1);
/// The pause between two attempts to write while no table serves.
const RETRY: Duration = Duration::from_millis(50);

/// Measures both failovers, and judges their difference.
pub(super) async fn measure(run: &mut BenchRun) -> anyhow::Result<CaptionedTable> {
    let mut table = ReportTable::new("tables", [("seconds".to_owned(), 2)]);
    let (one, many) = (fail_over(run, 1).await?, fail_over(run, MANY).await?);
    for (count, seconds) in [(1, one), (MANY, many)] {
        table.push(count.to_string(), [ReportCell::from(seconds)]);
    }
    let name = format!("failover of {MANY} tables beyond that of one, s");
    run.report.add_goal(&name, GoalThreshold::AtMost(2.0), many - one);
    let text = format!(
        "{} is the home of one `semi_sync` table, or of {MANY}, and is killed. The time ends when\n\
         {} has had a write to each table acknowledged.",
        REGIONS[0], REGIONS[OBSERVER]
    );
    Ok(CaptionedTable { title: "Many tables lose their home", text, table })
}

/// Returns the seconds from the home's end until all `count` tables take writes.
async fn fail_over(run: &mut BenchRun, count: usize) -> anyhow::Result<f64> {
    progress(&format!("failover of {count} tables"));
    let (mut cluster, _wan) = start_empty(run).await?;
    let definition = Configuration::LeaderFollower { acks: "semi_sync" }.definition().to_string();
    for nth in 0..count {
        let path = format!("/v1/tables/t{nth}");
        http::call(cluster.regions[0].api, "PUT", &path, Some(&definition)).await?;
    }
    let api = cluster.regions[OBSERVER].api;
    write_to_all(api, count).await?;
    let killed_at = Instant::now();
    cluster.regions[0].process.kill();
    write_to_all(api, count).await?;
    Ok(killed_at.elapsed().as_secs_f64())
}

async fn write_to_all(api: SocketAddr, count: usize) -> anyhow::Result<()> {
    let deadline = Instant::now() + SERVES_WITHIN;
    let write = |nth| async move {
        let path = format!("/v1/tables/t{nth}/items/k");
        while let Err(error) = http::call(api, "PUT", &path, Some("1")).await {
            ensure!(Instant::now() < deadline, "table t{nth} accepts no writes: {error:#}");
            sleep(RETRY).await;
        }
        Ok(())
    };
    try_join_all((0..count).map(write)).await.map(drop)
}

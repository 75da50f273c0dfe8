//! This part fills a region with expired items, and then lets it collect them while it is otherwise idle.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{define, key, value};
use crate::cluster::{BenchCluster, BenchRegion};
use crate::disk;
use crate::http::{self, KeepAliveConnection};
use crate::pair::REGIONS;
use crate::report::{self, GoalThreshold, ReportTable, quotient};
use crate::run::BenchRun;

const BATCH_ITEMS: u32 = 1_000;
const CONNECTIONS: u32 = 4;
const COLLECTION_TIMEOUT: Duration = Duration::from_mins(30);

pub(super) async fn measure(run: &mut BenchRun, items: u32) -> anyhow::Result<()> {
    report::progress(&format!("expiry: writing {items} items"));
    let folder = tempfile::tempdir_in(run.folder())?;
    let items = items - items % BATCH_ITEMS;
    let cluster = BenchCluster::start(&run.binary, folder.path(), &REGIONS[..1], |settings| {
        settings.items.removals_forgotten_every = Duration::from_hours(24);
        settings.changes.bytes_max = Some(0);
    });
    let mut cluster = cluster.await?;
    let region = cluster.regions.first_mut().context("the cluster has no regions")?;
    define(region.api, "logins", &json!({ "type": "register", "ttl_ms": 1 })).await?;
    try_join_all((0..CONNECTIONS).map(|nth| fill(region.api, items, nth))).await?;
    let full = settled_bytes(region).await?;

    report::progress("expiry: collecting");
    region.change_settings(|settings| {
        settings.items.removals_forgotten_every = Duration::from_secs(1);
    })?;
    region.crash_and_start().await?;
    let began = Instant::now();
    while region.metric("tombolo_items_forgotten_total").await? < items.into() {
        ensure!(
            began.elapsed() < COLLECTION_TIMEOUT,
            "expired items are left after {COLLECTION_TIMEOUT:?}"
        );
        sleep(Duration::from_millis(200)).await;
    }
    let took = began.elapsed();
    let left = settled_bytes(region).await?;

    let mut table = ReportTable::new(
        "expired items",
        [("before: MiB", 0), ("after: MiB", 0), ("collected in s", 0)],
    );
    table.push(
        items.to_string(),
        [quotient(full, 1 << 20), quotient(left, 1 << 20), took.as_secs_f64()],
    );
    run.report.push(
        "Expiry",
        "The disk space of the data directory, without the change feed's. Values have 100 bytes.",
        table,
    );
    let goal = format!("disk after the collection of {items} expired items ÷ before");
    run.report.add_goal(&goal, GoalThreshold::AtMost(0.1), quotient(left, full));
    Ok(())
}

/// Writes the batches of connection `nth`, and repeats one that the region is too busy for.
async fn fill(server: SocketAddr, items: u32, nth: u32) -> anyhow::Result<()> {
    let mut connection = KeepAliveConnection::open(server).await?;
    for batch in (0..items / BATCH_ITEMS).filter(|batch| batch % CONNECTIONS == nth) {
        let entry =
            |nth| format!(r#"{{"table":"logins","key":"{}","put":{}}}"#, key(nth), value(nth));
        let entries: Vec<_> = (batch * BATCH_ITEMS..(batch + 1) * BATCH_ITEMS).map(entry).collect();
        let request = http::request(
            server,
            "POST",
            "/v1/batch",
            Some(&format!(r#"{{"writes":[{}]}}"#, entries.join(","))),
        );
        loop {
            let answer = connection.exchange(request.as_bytes()).await?;
            if !String::from_utf8_lossy(answer.body()).contains(r#""overloaded""#) {
                break answer.check()?;
            }
            sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}

async fn settled_bytes(region: &BenchRegion) -> anyhow::Result<u64> {
    region.wait_at_rest().await?;
    Ok(disk::used_bytes(&region.data_dir)?)
}

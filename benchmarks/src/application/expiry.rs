//! This part fills a region with expired items, and then lets it collect them while it is otherwise idle.

use std::time::Duration;

use anyhow::Context as _;
use serde_json::json;
use tokio::time::Instant;

use super::{define, key, value};
use crate::cluster::{BenchCluster, BenchRegion, poll};
use crate::disk;
use crate::http;
use crate::pair::REGIONS;
use crate::report::{self, GoalThreshold, ReportTable, mib, quotient};
use crate::run::BenchRun;

const COLLECTION_TIMEOUT: Duration = Duration::from_mins(30);

pub(super) async fn measure(run: &mut BenchRun, items: u32) -> anyhow::Result<()> {
    report::progress(&format!("expiry: writing {items} items"));
    let region = BenchCluster::start_one(&run.site, REGIONS[0], |settings| {
        settings.items.removals_forgotten_every = Duration::from_hours(24);
        settings.changes.bytes_max = Some(0);
    });
    let region = &mut region.await?;
    define(region.api, "logins", &json!({ "type": "register", "ttl_ms": 1 })).await?;
    http::fill(region.api, "logins", items, |nth| (key(nth), value(nth))).await?;
    let full = settled_bytes(region).await?;

    report::progress("expiry: collecting");
    region.settings.items.removals_forgotten_every = Duration::from_secs(1);
    region.crash_and_start().await?;
    let began = Instant::now();
    let is_done =
        async || Ok(region.metric("tombolo_items_forgotten_total").await? >= items.into());
    let collected = poll(Duration::from_millis(200), COLLECTION_TIMEOUT, is_done);
    collected.await.context("expired items are left")?;
    let took = began.elapsed();
    let left = settled_bytes(region).await?;

    let columns = [("before: MiB", 0), ("after: MiB", 0), ("collected in s", 0)];
    let mut table = ReportTable::new("expired items", columns);
    table.push(items.to_string(), [mib(full), mib(left), took.as_secs_f64()]);
    let text =
        "The disk space of the data directory, without the change feed's. Values have 100 bytes.";
    run.report.push("Expiry", text, table);
    let goal = format!("disk after the collection of {items} expired items ÷ before");
    run.report.add_goal(&goal, GoalThreshold::AtMost(0.1), quotient(left, full));
    Ok(())
}

async fn settled_bytes(region: &BenchRegion) -> anyhow::Result<u64> {
    region.wait_at_rest().await?;
    Ok(disk::used_bytes(&region.data_dir)?)
}

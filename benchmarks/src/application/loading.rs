//! This part times `tombolo put --from`, from the command's start to its end.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::ensure;
use serde_json::json;
use tokio::time::Instant;

use super::{TIMEOUT, define, key, value};
use crate::cluster::{BenchCluster, NetworkOptions};
use crate::pair::REGIONS;
use crate::report::{self, GoalThreshold, per_second};
use crate::run::BenchRun;

const LOCAL_ROWS: u32 = 500_000;
const DISTANT_ROWS: u32 = 100_000;

pub(super) async fn measure(run: &mut BenchRun, rounds: u32) -> anyhow::Result<()> {
    let mut local = Vec::new();
    let mut distant = Vec::new();
    for round in 1..=rounds {
        report::progress(&format!("loading, round {round} of {rounds}"));
        let cluster = BenchCluster::start(&run.site, &REGIONS[..1], |_| {}).await?;
        define(cluster.regions[0].api, "rows", &json!({ "type": "register" })).await?;
        local.push(load(run, &cluster, LOCAL_ROWS).await?);
        drop(cluster);

        let network = NetworkOptions::default();
        let (cluster, _wan) = BenchCluster::start_apart(&run.site, &REGIONS, network).await?;
        let strategy =
            json!({ "mode": "leader_follower", "home": REGIONS[1], "acks": "semi_sync" });
        let definition = json!({ "type": "register", "strategy": strategy });
        define(cluster.regions[0].api, "rows", &definition).await?;
        distant.push(load(run, &cluster, DISTANT_ROWS).await?);
    }
    for (name, least, rates) in
        [("one region", 60_000.0, local), ("semi_sync, home 70 ms away", 5_000.0, distant)]
    {
        let goal = format!("put --from, {name}: rows/s");
        run.report.add_median_goal(&goal, GoalThreshold::AtLeast(least), &rates);
    }
    Ok(())
}

/// Loads a file through the first region, and checks that every region has all rows. Returns the rows per second.
async fn load(run: &BenchRun, cluster: &BenchCluster, rows: u32) -> anyhow::Result<f64> {
    let region = &cluster.regions[0];
    let file = run.site.folder().join("rows.jsonl");
    write_rows(&file, rows)?;
    let mut command = Command::new(&run.site.binary.path);
    command.args(["put", "rows", "--url", &region.api.to_string(), "--from"]).arg(&file);
    let began = Instant::now();
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    let rate = per_second(rows.into(), began.elapsed());
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "the load failed: {errors}");
    cluster.wait_converged(TIMEOUT).await?;
    cluster.check_digests().await?;
    let digest = region.get("/v1/digests").await?;
    ensure!(digest["items"] == rows, "expected {rows} items: {digest}");
    Ok(rate)
}

fn write_rows(file: &Path, rows: u32) -> anyhow::Result<()> {
    let mut text = String::new();
    for nth in 0..rows {
        writeln!(text, r#"{{"key":"{}","value":{}}}"#, key(nth), value(nth))?;
    }
    Ok(std::fs::write(file, text)?)
}

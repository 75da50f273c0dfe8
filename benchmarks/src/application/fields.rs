//! This part compares the update of one field in a large document with that in a small one.
//!
//! The cost is the CPU time of a region's whole process. One region takes the updates, and its peer applies them.

use std::net::SocketAddr;

use anyhow::{bail, ensure};
use futures_util::future::try_join_all;
use serde_json::{Map, json};

use super::define;
use crate::cluster::BenchCluster;
use crate::http::{self, KeepAliveConnection};
use crate::pair::REGIONS;
use crate::report::{self, GoalThreshold, ReportTable, median};
use crate::run::BenchRun;

const SIZES: [u32; 2] = [10, 10_000];
const CONNECTIONS: u32 = 10;
const UPDATES: u32 = 20_000;

pub(super) async fn measure(run: &mut BenchRun, rounds: u32) -> anyhow::Result<()> {
    let mut costs = Vec::new();
    for round in 0..rounds {
        report::progress(&format!("fields, round {} of {rounds}", round + 1));
        let cluster = BenchCluster::start(&run.site, &REGIONS[..2], |_| {}).await?;
        define(cluster.regions[0].api, "documents", &json!({ "type": "document" })).await?;
        let mut by_size = [[0.0; 2]; 2];
        for nth in if round % 2 == 0 { [0, 1] } else { [1, 0] } {
            by_size[nth] = trial(&cluster, SIZES[nth]).await?;
        }
        cluster.check_digests().await?;
        costs.push(by_size);
    }
    let mut table =
        ReportTable::new("cpu µs for an update", [("10 fields", 1), ("10,000 fields", 1)]);
    for (nth, role) in ["writer", "peer"].into_iter().enumerate() {
        table.push(role, [0, 1].map(|size| median(costs.iter().map(|it| it[size][nth]))));
        let ratios: Vec<_> = costs.iter().map(|[small, large]| large[nth] / small[nth]).collect();
        let goal = format!("a field's update in the {role}: cpu at 10,000 fields ÷ at 10");
        run.report.add_median_goal(&goal, GoalThreshold::AtMost(2.0), &ratios);
    }
    let text = "Each update merges one field, with `Prefer: return=minimal`.";
    run.report.push("Updates of a document", text, table);
    Ok(())
}

/// Returns the CPU time of an update in the writer and in the peer, in µs.
async fn trial(cluster: &BenchCluster, fields: u32) -> anyhow::Result<[f64; 2]> {
    let [writer, peer] = cluster.regions.as_slice() else { bail!("expected two regions") };
    let path = format!("/v1/tables/documents/items/{fields}");
    let mut document: Map<_, _> = (0..fields).map(|nth| (format!("f{nth}"), json!(-1))).collect();
    http::call(writer.api, "PUT", &path, Some(&json!(document).to_string())).await?;
    let work = try_join_all((0..CONNECTIONS).map(|nth| update(writer.api, &path, fields, nth)));
    let costs = cluster.cpu_us_each(UPDATES, work).await?;
    document.extend((0..UPDATES).map(|update| (format!("f{}", update % fields), json!(update))));
    let item = http::call(peer.api, "GET", &path, None).await?;
    ensure!(item["value"] == json!(document), "the peer lacks an update");
    Ok(costs)
}

/// Makes the updates of connection `nth`. No other connection writes its fields.
async fn update(server: SocketAddr, path: &str, fields: u32, nth: u32) -> anyhow::Result<()> {
    let mut connection = KeepAliveConnection::open(server).await?;
    for update in (0..UPDATES).filter(|update| update % CONNECTIONS == nth) {
        let body = format!(r#"{{"merge":{{"f{}":{update}}}}}"#, update % fields);
        let request = http::request(server, "PATCH", path, Some(&body));
        let request = http::with_header(&request, "Prefer", "return=minimal");
        connection.exchange(request.as_bytes()).await?.check()?;
    }
    Ok(())
}

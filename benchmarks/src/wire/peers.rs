//! Compares the durable writes of a single region with those of one that has two peers on the same machine.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::Options;
use crate::binary::Binary;
use crate::cluster::BenchCluster;
use crate::load::{self, StoreProtocol};
use crate::pair::{ClusterPair, ComparedCluster, REGIONS};
use crate::report::{BenchReport, GoalThreshold};

/// Measures both sides and adds them to `report`.
pub(super) async fn measure(
    options: &Options,
    binary: &Binary,
    folder: &Path,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let side = async |name, regions| {
        let folder = folder.join(name);
        fs::create_dir(&folder)?;
        let cluster = BenchCluster::start(binary, &folder, regions, |_| {}).await?;
        anyhow::Ok(ComparedCluster { name, cluster, protocol: StoreProtocol::Tombolo })
    };
    let pair = ClusterPair {
        title: "Writes with live peers",
        sides: [side("alone", &REGIONS[..1]).await?, side("two live peers", &REGIONS).await?],
        keys: load::KEYS,
        rounds: options.rounds,
        measured: Duration::from_secs(options.seconds),
    };
    let ratios = pair.measure(report).await?;
    let name = "PUT/s with two live peers ÷ alone, 64 connections";
    report.add_median_goal(name, GoalThreshold::AtLeast(0.5), &ratios);
    Ok(())
}

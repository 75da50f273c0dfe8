//! The `versus` benchmark compares the durable writes of the binary with those of another one.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde::Serialize;

use crate::binary::Binary;
use crate::cluster::BenchCluster;
use crate::load::{self, StoreProtocol};
use crate::pair::{ClusterPair, ComparedCluster, REGIONS};
use crate::report::GoalThreshold;
use crate::run::{BenchRun, Benchmark};

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The other binary, built with the same profile.
    #[arg(value_name = "FILE")]
    earlier: PathBuf,
    /// The number of rounds.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
}

impl Benchmark for Options {
    const NAME: &str = "versus";
    const TITLE: &str = "Tombolo, writes beside those of an earlier binary";

    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let folders = [tempfile::tempdir_in(run.folder())?, tempfile::tempdir_in(run.folder())?];
        let side = async |name, binary: &Binary, nth: usize| {
            let cluster =
                BenchCluster::start(binary, folders[nth].path(), &REGIONS, |_| {}).await?;
            anyhow::Ok(ComparedCluster { name, cluster, protocol: StoreProtocol::Tombolo })
        };
        let earlier = Binary::find(Some(&self.earlier))?;
        let pair = ClusterPair {
            title: "Writes of two binaries",
            sides: [side("earlier", &earlier, 0).await?, side("this", &run.binary, 1).await?],
            keys: load::KEYS,
            rounds: self.rounds,
            measured: Duration::from_secs(3),
        };
        let ratios = pair.measure(&mut run.report).await?;
        let goal = "PUT/s ÷ those of the earlier binary, 3 regions, 64 connections";
        run.report.add_median_goal(goal, GoalThreshold::AtLeast(0.97), &ratios);
        run.report.surroundings.sample().await
    }
}

//! The `versus` benchmark compares the durable writes of the binary with those of another one.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde::Serialize;

use crate::binary::Binary;
use crate::load;
use crate::pair::{ClusterPair, ComparedCluster, REGIONS};
use crate::report::GoalThreshold;
use crate::run::{BenchRun, Benchmark};

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The other binary. To compare two versions, build both with the same profile.
    #[arg(value_name = "FILE")]
    earlier: PathBuf,
    /// The number of rounds.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// Compares Redis writes that a region forwards to their home.
    #[arg(long)]
    forwarded_redis: bool,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut earlier = run.site.clone();
        earlier.binary = Binary::find(Some(&self.earlier))?.into();
        let side = async |name, site| {
            if self.forwarded_redis {
                ComparedCluster::start_forwarding_redis(name, site).await
            } else {
                ComparedCluster::start(name, site, REGIONS.len()).await
            }
        };
        let pair = ClusterPair {
            title: "Writes of two binaries",
            sides: [side("earlier", &earlier).await?, side("this", &run.site).await?],
            keys: load::KEYS,
            rounds: self.rounds,
            measured: Duration::from_secs(3),
        };
        let ratios = pair.measure(&mut run.report).await?;
        let write = if self.forwarded_redis { "forwarded SET" } else { "PUT" };
        let goal = format!("{write}/s ÷ those of the earlier binary, 3 regions, 64 connections");
        run.report.add_median_goal(&goal, GoalThreshold::AtLeast(0.97), &ratios);
        run.report.surroundings.sample().await
    }
}

//! The `security` benchmark compares durable writes with TLS and tokens with the same writes without.
//!
//! The load encrypts on the regions' cores, so the ratio includes the client's share of TLS.

use std::time::Duration;

use clap::Args;
use serde::Serialize;

use crate::cluster::BenchCluster;
use crate::load::{self, StoreProtocol};
use crate::pair::{ClusterPair, ComparedCluster, REGIONS};
use crate::report::GoalThreshold;
use crate::run::{BenchRun, Benchmark};

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The duration of each measurement, in seconds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The number of regions in each cluster.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=3))]
    regions: u8,
    /// The number of items.
    #[arg(long, default_value_t = load::KEYS, value_parser = clap::value_parser!(u32).range(64..=1_000_000))]
    items: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let names = &REGIONS[..self.regions.into()];
        let plain = ComparedCluster::start("without", &run.site, names.len()).await?;
        let (secure, credentials) = BenchCluster::start_secure(&run.site, names, |_| {}).await?;
        secure.define(load::TABLE_PATH, "register").await?;
        let protocol = StoreProtocol::SecureTombolo(credentials);
        let pair = ClusterPair {
            title: "Writes with TLS and tokens",
            sides: [plain, ComparedCluster { name: "TLS and tokens", cluster: secure, protocol }],
            keys: self.items,
            rounds: self.rounds,
            measured: Duration::from_secs(self.seconds),
        };
        let ratios = pair.measure(&mut run.report).await?;
        let regions = format!("{} region{}", names.len(), if names.len() == 1 { "" } else { "s" });
        let goal = format!("PUT/s with TLS and tokens ÷ without, {regions}, 64 connections");
        run.report.add_median_goal(&goal, GoalThreshold::AtLeast(0.85), &ratios);
        run.report.surroundings.sample().await
    }
}

//! The `idle` benchmark measures the CPU time of the demo with nine regions and no clients.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::cluster::PLACES;
use crate::reactions::start_demo;
use crate::report::GoalThreshold;
use crate::run::{BenchRun, Benchmark};

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of a round, and of the wait before the first, in seconds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The demo uses the 90 ports after this one.
    #[arg(long, default_value_t = 17_400)]
    base_port: u16,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let (demo, _) = start_demo(run, run.site.folder(), &PLACES, self.base_port).await?;
        let mut percents = Vec::new();
        for _ in 0..=self.rounds {
            let before = demo.cpu()?;
            let began = Instant::now();
            sleep(Duration::from_secs(self.seconds)).await;
            let cpu = demo.cpu()?.saturating_sub(before);
            percents.push(100.0 * cpu.div_duration_f64(began.elapsed()));
        }
        // A region that has ended would cost nothing.
        for port in (self.base_port + 1..).step_by(10).take(PLACES.len()) {
            crate::http::call(([127, 0, 0, 1], port).into(), "GET", "/readyz", None).await?;
        }
        let goal = "CPU of nine idle regions with their proxy, % of a core";
        run.report.add_median_goal(goal, GoalThreshold::AtMost(10.0), &percents[1..]);
        Ok(())
    }
}

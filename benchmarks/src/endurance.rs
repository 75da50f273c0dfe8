//! The `endurance` benchmark checks that nothing grows with time under a steady load.
//!
//! Three users write to three regions, whose periods are so short that each turns over many times. Between the
//! first steady span and the last, one region stays away and another restarts. Both spans must cost the same.

mod history;
mod plan;
mod sample;
mod users;

use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, ValueEnum};
use serde::Serialize;
use tokio::time::{Instant, sleep, sleep_until};

use crate::cluster::{BenchCluster, retry};
use crate::pair::REGIONS;
use crate::report;
use crate::run::{BenchRun, Benchmark};
use history::SampleHistory;
use plan::{EndurancePlan, PlannedFault};
use sample::{EnduranceSample, RegionState};
use users::Users;

/// The time for which the empty regions are measured.
const EMPTY_TIME: Duration = Duration::from_secs(3);
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(2);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of the load. All periods scale with it.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=10_080))]
    minutes: u32,
    /// Runs this user alone, without faults, and reports what it costs.
    #[arg(long)]
    user: Option<User>,
    /// The shop's writes a second, in all regions together.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(10..=5_000))]
    shop_rate: u32,
    /// The cache's writes a second. Half of them create a key.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(20..=10_000))]
    cache_rate: u32,
    /// The devices of the notes application, all with a live sync.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(2..=3_000))]
    devices: u32,
    /// The run uses the 20 ports after this one.
    #[arg(long, default_value_t = 17_500, value_parser = clap::value_parser!(u16).range(1_024..=65_000))]
    base_port: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
enum User {
    Shop,
    Cache,
    Notes,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let plan = EndurancePlan::new(self);
        let program = users::build()?;
        let (mut cluster, token) =
            BenchCluster::start_with_tokens(&run.site, &REGIONS, plan.base_port, |settings| {
                plan.adjust(settings);
            })
            .await?;
        let mut states = [RegionState::Healthy; REGIONS.len()];
        let before = EnduranceSample::take(&cluster, &states, None).await?;
        sleep(EMPTY_TIME).await;
        let empty = [before, EnduranceSample::take(&cluster, &states, None).await?];

        report::progress("preparing the users");
        let mut users = Users::start(&program, run.site.folder(), &plan, &cluster, &token).await?;
        let mut history = SampleHistory::new(plan, empty);
        let measured = async {
            endure(&plan, &mut cluster, &mut states, &mut users, &mut history).await?;
            report::progress("checking the acknowledged writes");
            history.finish(users.finish().await?);
            wait_equal(&cluster).await
        };
        let measured = measured.await;
        history.add_to_report(&mut run.report);
        if measured.is_ok() {
            let text = "Every region has the acknowledged writes, and all digests are equal.";
            run.report.push("Checks", text, None);
        }
        measured
    }
}

/// Samples the regions at each step of the plan, and causes its faults.
async fn endure(
    plan: &EndurancePlan,
    cluster: &mut BenchCluster,
    states: &mut [RegionState],
    users: &mut Users,
    history: &mut SampleHistory,
) -> anyhow::Result<()> {
    let began = Instant::now();
    for step in 0..=plan.steps() {
        sleep_until(began + plan.time_of(step)).await;
        for (region, state) in cluster.regions.iter_mut().zip(&*states) {
            if *state != RegionState::Down {
                region.process.check_running()?;
            }
        }
        history.push(step, EnduranceSample::take(cluster, states, Some(users)).await?);
        for index in 0..states.len() {
            if states[index] == RegionState::Returning
                && has_caught_up(cluster, states, index).await?
            {
                states[index] = RegionState::Healthy;
            }
        }
        for (index, fault) in plan.faults_at(step) {
            let region = &mut cluster.regions[index];
            report::progress(&format!("{} {fault}", region.name()));
            match fault {
                PlannedFault::Leave => region.process.kill(),
                PlannedFault::Return => region.restart().await.map(drop)?,
                PlannedFault::Restart => region.crash_and_start().await?,
            }
            states[index] = if fault == PlannedFault::Leave {
                RegionState::Down
            } else {
                RegionState::Returning
            };
        }
    }
    Ok(())
}

/// Returns true if a region's links to all running peers are up, and do not lag.
async fn has_caught_up(
    cluster: &BenchCluster,
    states: &[RegionState],
    index: usize,
) -> anyhow::Result<bool> {
    let links = cluster.regions[index].links().await?;
    let is_down = |peer: &str| {
        REGIONS.iter().zip(states).any(|(name, state)| *name == peer && *state == RegionState::Down)
    };
    Ok(links.iter().all(|link| link.state == "up" || is_down(&link.peer)))
}

/// Waits for equal digests. Collection goes on writing, so one look may find the regions at different changes.
async fn wait_equal(cluster: &BenchCluster) -> anyhow::Result<()> {
    let compare = async || {
        cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        cluster.check_digests().await
    };
    retry(Duration::from_millis(200), CONVERGENCE_TIMEOUT, compare).await.context("after the load")
}

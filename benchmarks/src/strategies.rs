//! The `strategies` benchmark measures the cost and guarantees of every strategy and read level.
//!
//! Three regions run at their real distances with one table per configuration. Latency and staleness are
//! measured on a healthy cluster. Each failure then gets a fresh cluster. The run fails if a guarantee
//! breaks.

mod client;
mod conclusions;
mod configuration;
mod document;
mod failures;
mod healthy;
mod many_tables;
mod pauses;
mod picture;
mod tables;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use serde::Serialize;

use self::configuration::{ASYNC, CONFIGURATIONS, REGIONS};
use self::failures::{FailureImpact, FailureScenario};
use crate::binary::workspace;
use crate::cluster::{BenchCluster, EmulatedWan, NetworkOptions};
use crate::http;
use crate::report::{GoalThreshold, PerformanceGoal, progress, write_file};
use crate::run::{BenchRun, Benchmark, check_file};

/// The options of `strategies`.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// Requests measured for each configuration, region and read level.
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    samples: u32,
    /// Writes STRATEGIES.md and its chart to this folder instead of benchmarks/.
    #[arg(long, value_name = "DIR")]
    docs: Option<PathBuf>,
    /// Only checks the performance goals, and writes no page.
    #[arg(long, conflicts_with = "docs")]
    only_goals: bool,
    /// Measures only the failover of many tables, and writes no page.
    #[arg(long, conflicts_with = "docs")]
    only_many_tables: bool,
    /// Measures only the longest pause of clients whose home fails, and writes no page.
    #[arg(long, conflicts_with_all = ["docs", "only_many_tables"])]
    only_pauses: bool,
    /// The rounds of each fault in which the longest pause is measured.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let docs = self.docs.clone().unwrap_or_else(|| workspace().join("benchmarks"));
        let page = docs.join(document::FILE);
        check_file(&page)?;

        if self.only_pauses {
            pauses::measure(run, self.rounds).await?.add_to(&mut run.report);
            return Ok(());
        }
        let many_tables = many_tables::measure(run).await?;
        if self.only_many_tables {
            many_tables.add_to(&mut run.report);
            return Ok(());
        }
        progress("latency and staleness");
        let healthy = {
            let (cluster, _wan) = start(run).await?;
            healthy::measure(&cluster, self.samples).await?
        };
        tables::writes(&healthy).add_to(&mut run.report);
        tables::reads(&healthy).add_to(&mut run.report);
        let mut broken: Vec<_> = healthy.iter().flat_map(healthy::Measured::broken).collect();
        let mut outcomes = Vec::new();
        for failure in FailureScenario::ALL {
            progress(failure.title());
            let (mut cluster, wan) = start(run).await?;
            let found = Box::pin(failure.measure(&mut cluster, &wan)).await?;
            broken.extend(found.iter().filter_map(|outcome| outcome.broken(failure)));
            if failure == FailureScenario::Home {
                run.report.goals.push(failover_goal(&found));
            }
            tables::failure(failure, &found).add_to(&mut run.report);
            outcomes.push((failure, found));
        }
        let pauses = pauses::measure(run, self.rounds).await?;
        pauses.add_to(&mut run.report);
        many_tables.add_to(&mut run.report);
        ensure!(broken.is_empty(), "guarantees were broken:\n{}", broken.join("\n"));
        if self.only_goals {
            return Ok(());
        }
        write_file(&docs.join(picture::FILE), &picture::draw(&healthy, &outcomes))?;
        let conclusions = conclusions::list(&healthy, &outcomes)?;
        let sections = [
            tables::writes(&healthy),
            document::reads(&healthy),
            document::failures(&outcomes),
            pauses,
            many_tables,
        ];
        write_file(&page, &document::text(&run.report, self.samples, &conclusions, &sections)?)
    }
}

/// The longest time for which a surviving region could not write to a table with automatic failover.
fn failover_goal(outcomes: &[FailureImpact]) -> PerformanceGoal {
    let automatic =
        outcomes.iter().filter(|it| it.configuration.has_home() && it.configuration != ASYNC);
    // The first region is the lost home.
    let pauses: Option<Vec<_>> =
        automatic.flat_map(|it| &it.writes[1..]).map(|it| it.as_ref().ok()).collect();
    let longest = pauses.into_iter().flatten().max().map(Duration::as_secs_f64);
    PerformanceGoal::new("home failover, unplanned, s", GoalThreshold::AtMost(5.0), longest)
}

/// Starts a cluster with a table for each configuration.
async fn start(run: &mut BenchRun) -> anyhow::Result<(BenchCluster, EmulatedWan)> {
    let (cluster, wan) = start_empty(run).await?;
    for configuration in &CONFIGURATIONS {
        let definition = configuration.definition().to_string();
        http::call(cluster.regions[0].api, "PUT", &configuration.path(), Some(&definition)).await?;
    }
    Ok((cluster, wan))
}

async fn start_empty(run: &mut BenchRun) -> anyhow::Result<(BenchCluster, EmulatedWan)> {
    run.report.surroundings.sample().await?;
    BenchCluster::start_apart(&run.site, &REGIONS, NetworkOptions::default()).await
}

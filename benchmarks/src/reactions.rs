//! The `reactions` benchmark times what an operator waits for: a start, and the report of a fault.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use rustix::process::Signal;
use serde::Serialize;
use tokio::time::Instant;
use tombolo_harness::{ProcessSession, Tether, demo_command, without_settings};

use crate::cluster::{BenchCluster, ServerProcess, poll};
use crate::http;
use crate::report::GoalThreshold;
use crate::run::{BenchRun, Benchmark};

const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const REACTION_TIMEOUT: Duration = Duration::from_secs(30);
/// A lag that a healthy link never reaches.
const LAG_MS: f64 = 500.0;

/// The goals with their bounds, in the order in which a round measures them.
const GOALS: [(&str, f64); 5] = [
    ("the demo is ready, s", 5.0),
    ("the demo is ready again on its data, s", 5.0),
    ("the lag shows a stopped region, s", 1.0),
    ("the breakers of a stopped region are open, s", 2.0),
    ("both ends of a link show its pause, s", 1.0),
];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of rounds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The demo uses the 30 ports after this one.
    #[arg(long, default_value_t = 17_400)]
    base_port: u16,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut rounds = Vec::new();
        for _ in 0..self.rounds {
            run.report.surroundings.sample().await?;
            let folder = tempfile::tempdir_in(run.site.folder())?;
            let first = start_demo(run, folder.path(), &REGIONS, self.base_port).await?.1;
            let again = start_demo(run, folder.path(), &REGIONS, self.base_port).await?.1;
            let cluster = BenchCluster::start(&run.site, &REGIONS, |_| {}).await?;
            let [lag, breakers, pause] = report_faults(&cluster).await?;
            rounds.push([first, again, lag, breakers, pause]);
        }
        for (nth, (name, bound)) in GOALS.into_iter().enumerate() {
            let seconds: Vec<_> = rounds.iter().map(|round| round[nth].as_secs_f64()).collect();
            run.report.add_median_goal(name, GoalThreshold::AtMost(bound), &seconds);
        }
        Ok(())
    }
}

/// Starts the demo in `folder`. Also returns the time until it printed that it is ready.
pub(crate) async fn start_demo(
    run: &BenchRun,
    folder: &Path,
    regions: &[&str],
    base_port: u16,
) -> anyhow::Result<(ServerProcess, Duration)> {
    let binary =
        without_settings(Tether::kill(ProcessSession::Shared).command(&run.site.binary.path));
    let mut command = demo_command(binary, folder, base_port, regions);
    let log = folder.join("demo.log");
    let began = Instant::now();
    fs::write(&log, "")?;
    let mut demo = ServerProcess::start("the demo", &mut command, &log);
    demo.set_stop_signal(Signal::TERM);
    demo.wait_answer(async || {
        ensure!(fs::read_to_string(&log)?.lines().any(|line| line == "ready"), "not ready");
        Ok(())
    })
    .await?;
    Ok((demo, began.elapsed()))
}

/// Stops a region and pauses a link. Returns the times until the lag, the breakers and the pause show.
async fn report_faults(cluster: &BenchCluster) -> anyhow::Result<[Duration; 3]> {
    let [one, stopped, other] = cluster.regions.as_slice() else { bail!("expected three regions") };
    let links =
        async || anyhow::Ok([one.link(stopped.name()).await?, other.link(stopped.name()).await?]);
    let began = Instant::now();
    stopped.process.signal(Signal::STOP);
    let lag = time_until(began, "the lag", async || {
        Ok(links().await?.iter().all(|link| link.inbound_lag_ms > Some(LAG_MS)))
    })
    .await?;
    let breakers = time_until(began, "an open breaker", async || {
        let breakers = links().await?.map(|link| link.breakers).concat();
        Ok(!breakers.is_empty() && breakers.iter().all(|breaker| breaker["state"] != "closed"))
    })
    .await?;
    let began = Instant::now();
    http::call(one.admin, "POST", &format!("/v1/links/{}/pause", other.name()), None).await?;
    let pause = time_until(began, "the pause", async || {
        let ends = [one.link(other.name()).await?, other.link(one.name()).await?];
        Ok(ends.iter().all(|link| link.state == "paused"))
    })
    .await?;
    Ok([lag, breakers, pause])
}

/// Returns the time from `began` until `shows` is true.
async fn time_until(
    began: Instant,
    what: &str,
    shows: impl AsyncFn() -> anyhow::Result<bool>,
) -> anyhow::Result<Duration> {
    let found = poll(POLL_INTERVAL, REACTION_TIMEOUT, shows).await;
    found.with_context(|| format!("{what} was not reported"))?;
    Ok(began.elapsed())
}

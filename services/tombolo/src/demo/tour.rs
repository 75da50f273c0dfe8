//! `tombolo demo --tour` shows the replication strategies on three regions, and checks all that it shows.
//!
//! Each step runs this program with the command line that it prints, so a reader can repeat it against
//! `tombolo demo`. Each chapter adds what it has shown to the table at the end.

mod conflicts;
mod latency;
mod read_levels;
mod runner;
mod step;
mod strategies;
mod transcript;

use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::signal::unix::{SignalKind, signal};
use tombolo_server::{Signals, open_files};

use self::runner::Runner;
use self::step::City;
use self::transcript::Transcript;
use super::test_cluster::{ClusterOptions, TestCluster};
use super::walkthrough;
use crate::cli::Demo;
use crate::output::Grid;

/// The longest wait for a condition. A failover, the slowest, takes a few seconds.
const TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// One row of the table that ends the tour.
#[derive(Debug)]
struct SummaryRow {
    term: &'static str,
    setting: &'static str,
    /// The latency of a write in Virginia and in Singapore. Only a strategy has one.
    write_latencies: String,
    /// The behaviour while a region is cut off.
    in_a_cut: &'static str,
}

impl SummaryRow {
    fn new(term: &'static str, setting: &'static str, in_a_cut: &'static str) -> Self {
        Self { term, setting, write_latencies: String::new(), in_a_cut }
    }
}

pub(super) fn run(arguments: &Demo) -> anyhow::Result<()> {
    open_files::raise_limit();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut signals = Signals::catch().context("cannot install signal handlers")?;
        let mut hangup = signal(SignalKind::hangup()).context("cannot install signal handlers")?;
        // Dropping the tour kills its regions and deletes their data.
        tokio::select! {
            biased;
            () = signals.next() => bail!("the tour was interrupted"),
            _ = hangup.recv() => bail!("the tour's terminal was closed"),
            ended = Box::pin(tour(arguments)) => ended,
        }
    })
}

async fn tour(arguments: &Demo) -> anyhow::Result<()> {
    let cluster = TestCluster::start(&ClusterOptions::like_demo(arguments.base_port)).await?;
    let mut runner = Runner::new(cluster, Transcript::new(arguments.tour.pause));
    introduce(&runner, arguments.base_port)?;

    let mut summary = strategies::show_latencies(&mut runner).await?;
    summary.push(strategies::cut_off_a_follower(&mut runner).await?);
    summary.extend(read_levels::show(&mut runner).await?);
    summary.extend(conflicts::show(&mut runner).await?);
    summary.push(strategies::cut_off_the_leader(&mut runner).await?);

    summarize(&mut runner.transcript, summary).await
}

fn introduce(runner: &Runner, wanted_base_port: u16) -> anyhow::Result<()> {
    let transcript = &runner.transcript;
    transcript
        .say("Three regions run on this machine, and the links between them add their cities' real latency:")?;
    let mut grid = Grid::new(["CITY", "REGION", "API", "CONSOLE"]);
    for city in City::ALL {
        let region = runner.region(city);
        let console = format!("http://{}/console", region.admin);
        grid.row([city.to_string(), region.name.to_string(), region.api.to_string(), console]);
    }
    transcript.table(&mut grid)?;

    let base_port = runner.region(City::Virginia).api.port() - 1;
    if base_port != wanted_base_port {
        transcript
            .say(&format!("A port of --base-port {wanted_base_port} is in use, so the tour uses --base-port {base_port}."))?;
    }
    transcript.say(&format!(
        "Each prompt names the region that a command asks, and each result is checked. The data is temporary.\n\
         With --pause, the tour waits for you between its chapters. To repeat its commands afterwards, start\n\
         `{} demo --base-port {base_port}`.",
        walkthrough::program()
    ))
}

async fn summarize(transcript: &mut Transcript, rows: Vec<SummaryRow>) -> anyhow::Result<()> {
    transcript.chapter("Summary").await?;
    transcript.say(
        "Every result was right. A table chooses one strategy and one conflict rule, and a read chooses\n\
         its level. WRITE MS gives the write latency in Virginia, the leader, and then in Singapore. The last\n\
         column assumes three regions. The page docs/concepts/strategies.md also covers lost disks.",
    )?;
    let mut grid = Grid::new(["TERM", "SETTING", "WRITE MS", "WHEN A REGION IS CUT OFF"]);
    for SummaryRow { term, setting, write_latencies, in_a_cut } in rows {
        grid.row([term.to_owned(), setting.to_owned(), write_latencies, in_a_cut.to_owned()]);
    }
    transcript.table(&mut grid)
}

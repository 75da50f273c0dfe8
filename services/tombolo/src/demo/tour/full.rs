//! The full tour has a chapter for each topic. Each adds what it has shown to the table at the end.

use super::runner::Runner;
use super::step::City;
use super::transcript::Transcript;
use super::{conflicts, read_levels, strategies};
use crate::demo::hints;
use crate::output::Grid;

/// One row of the table that ends the tour.
#[derive(Debug)]
pub(super) struct SummaryRow {
    pub(super) term: &'static str,
    pub(super) setting: &'static str,
    /// The latency of a write in Virginia and in Singapore. Only a strategy has one.
    pub(super) write_latencies: String,
    /// The behaviour while a region is cut off.
    pub(super) in_a_cut: &'static str,
}

impl SummaryRow {
    pub(super) fn new(term: &'static str, setting: &'static str, in_a_cut: &'static str) -> Self {
        Self { term, setting, write_latencies: String::new(), in_a_cut }
    }
}

pub(super) async fn show(runner: &mut Runner, wanted_base_port: u16) -> anyhow::Result<()> {
    introduce(runner, wanted_base_port)?;

    let mut summary = strategies::show_latencies(runner).await?;
    summary.push(strategies::cut_off_a_follower(runner).await?);
    summary.extend(read_levels::show(runner).await?);
    summary.extend(conflicts::show(runner).await?);
    summary.push(strategies::cut_off_the_leader(runner).await?);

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
        hints::program()
    ))
}

async fn summarize(transcript: &mut Transcript, rows: Vec<SummaryRow>) -> anyhow::Result<()> {
    transcript.chapter("Summary").await?;
    transcript.say(
        "Every result was right. A table chooses one strategy and one conflict rule, and a read chooses\n\
         its level. WRITE MS gives the write latency in Virginia, the leader, and then in Singapore. The last\n\
         column assumes three regions. The page docs/concepts/guarantees.md also covers lost disks.",
    )?;
    let mut grid = Grid::new(["TERM", "SETTING", "WRITE MS", "WHEN A REGION IS CUT OFF"]);
    for SummaryRow { term, setting, write_latencies, in_a_cut } in rows {
        grid.row([term.to_owned(), setting.to_owned(), write_latencies, in_a_cut.to_owned()]);
    }
    transcript.table(&mut grid)
}

//! Renders a run's figures as a page for docs/.

use core::fmt::Write as _;

use super::configuration::REGIONS;
use super::picture;
use super::tables::{CaptionedTable, round_trip_ms};
use crate::report::BenchReport;

pub(super) const FILE: &str = "strategies-measured.md";

pub(super) fn text(
    report: &BenchReport,
    samples: u32,
    conclusions: &str,
    sections: &[CaptionedTable],
) -> anyhow::Result<String> {
    let [home, second, third] = REGIONS;
    let mut page = format!(
        "# Strategies, measured\n\n\
         This page shows what each [strategy](strategies.md) and [read level](read-levels.md) costs, and which\n\
         failures it survives.\n\n\
         ## Conclusions\n\n\
         {conclusions}\n\
         ![Write latency, read latency and the effect of three failures, by configuration]({})\n\n\
         ## Setup\n\n\
         A benchmark writes this whole page, and checks the conclusions against its figures:\n\n\
         ```\ncargo build --profile dist && cargo run --profile dist -p tombolo-benchmarks -- strategies\n```\n\n\
         Three regions run as processes on one machine, with default settings. A relay delays their\n\
         traffic by the round trips measured between the real places. Clients sit in their region.\n\
         {home} is the home of the leader-follower tables, and `semi_sync` waits for one follower.\n\
         All tables are in use at the same time. Each latency is the median of {samples} requests.\n\n\
         | link | round trip ms |\n|---|--:|\n",
        picture::FILE
    );
    for (one, other) in [(home, second), (second, third), (home, third)] {
        writeln!(page, "| {one} to {other} | {:.0} |", round_trip_ms(one, other)?)?;
    }
    writeln!(
        page,
        "\n```\n{}\n{}\n```",
        report.circumstances.without_paths(),
        report.surroundings
    )?;
    for CaptionedTable { title, text, table } in sections {
        write!(page, "\n## {title}\n\n{text}\n\n{}", table.markdown())?;
    }
    Ok(page)
}

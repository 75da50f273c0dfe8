//! Renders a run as a page: the conclusions, one short table for each question, and the method.

use core::fmt::Write as _;

use super::client::WRITE_TIMEOUT_MS;
use super::configuration::{CONFIGURATIONS, REGIONS};
use super::failures::{
    FailureImpact, FailureScenario, ISOLATION, OBSERVER, OPERATOR_DELAY, PAUSE, WINDOW,
};
use super::healthy::Measured;
use super::picture;
use super::tables::{self, CaptionedTable, round_trip_ms};
use crate::report::{BenchReport, ReportCell, ReportTable};

pub(super) const FILE: &str = "STRATEGIES.md";

/// The reads that the page shows. Each of the others costs about as much as one of these.
const READS: [&str; 12] = [
    "multi_leader w=1, eventual",
    "multi_leader w=1, session",
    "multi_leader w=1, bounded",
    "multi_leader w=1, quorum",
    "multi_leader w=2, eventual",
    "multi_leader w=2, session",
    "leader_follower semi_sync, strong",
    "leader_follower sync, eventual",
    "quorum W=2 R=2, quorum",
    "quorum W=1 R=3, quorum",
    "quorum W=3 R=1, quorum",
    "quorum W=1 R=1 unordered, quorum",
];

pub(super) fn text(
    report: &BenchReport,
    samples: u32,
    conclusions: &str,
    sections: &[CaptionedTable],
) -> anyhow::Result<String> {
    let [home, second, third] = REGIONS;
    let mut page = format!(
        "# Strategies, measured\n\n\
         This page shows what each [strategy](../docs/concepts/strategies.md) and [read level](../docs/concepts/consistency.md)\n\
         costs, and which failures it survives.\n\n\
         ## Conclusions\n\n\
         {conclusions}\n\
         ![Write latency, read latency and the effect of three failures, by configuration]({})\n\n\
         In all figures, {home} is the home of the leader-follower tables. Its round trip to {second} takes {:.0} ms,\n\
         and to {third} {:.0} ms. Between those two it takes {:.0} ms.\n",
        picture::FILE,
        round_trip_ms(home, second)?,
        round_trip_ms(home, third)?,
        round_trip_ms(second, third)?
    );
    for CaptionedTable { title, text, table } in sections {
        write!(page, "\n## {title}\n\n{text}\n\n{}", table.markdown())?;
    }
    write!(
        page,
        "\n## Method\n\n\
         Three regions run as processes on one machine, with default settings. A relay delays their traffic by the\n\
         round trips measured between the real places, and clients sit in their region. All tables are in use at\n\
         the same time, and `semi_sync` waits for one follower. Each latency is the median of {samples} requests.\n\n\
         Each failure happens once, while one client per region and table writes new keys, with pauses of {} ms and\n\
         `timeout_ms={WRITE_TIMEOUT_MS}`. A lost region is cut off, killed {} ms later, and finally restarted on its disk.\n\n\
         This command writes the page and checks the conclusions against its figures. It also prints the full\n\
         tables, with every read level and every region:\n\n\
         ```sh\ncargo build --release\n\
         cargo run --release -p tombolo-benchmarks -- strategies --binary target/release/tombolo\n```\n\n\
         {}\n",
        PAUSE.as_millis(),
        ISOLATION.as_millis(),
        report.machine()
    )?;
    Ok(page)
}

pub(super) fn reads(healthy: &[Measured]) -> CaptionedTable {
    let all = tables::reads(healthy);
    let table = all.table.select(|row| READS.contains(&row), |column| column != "stale reads");
    CaptionedTable { table, ..all }
}

/// Sums up all failures as the observing region sees them.
pub(super) fn failures(outcomes: &[(FailureScenario, Vec<FailureImpact>)]) -> CaptionedTable {
    let columns = outcomes.iter().map(|(failure, _)| (failure.title(), 0));
    let mut table = ReportTable::new("configuration", columns);
    for (row, configuration) in CONFIGURATIONS.iter().enumerate() {
        let cells = outcomes.iter().map(|(_, impacts)| ReportCell::Text(summary(&impacts[row])));
        table.push(configuration.to_string(), cells);
    }
    let [home, _, follower] = REGIONS;
    let observer = REGIONS[OBSERVER];
    let text = format!(
        "The time from a failure until writes in {observer} succeed again. \"Refused\" means that they still failed after {} s.\n\
         \"Missing\" counts the acknowledged writes that {observer} lacks until the lost region returns; a lost disk would\n\
         take them along. A configuration with one copy can have none missing by luck.\n\n\
         - The lost follower is {follower}.\n\
         - When {home} is lost, `semi_sync` and `sync` tables fail over by themselves. The time of `async` includes\n  \
           {} s until an operator moves the table.\n\
         - The cut link is the one between {home} and {observer}. Changes and forwarded requests then travel through {follower},\n  \
           but quorum probes do not.",
        WINDOW.as_secs(),
        OPERATOR_DELAY.as_secs()
    );
    CaptionedTable { title: "Failures", text, table }
}

fn summary(impact: &FailureImpact) -> String {
    let writes = match &impact.writes[OBSERVER] {
        Ok(after) => format!("{:.2} s", after.as_secs_f64()),
        Err(_) => "refused".to_owned(),
    };
    match impact.missing {
        0 => writes,
        missing => format!("{writes}, {missing} missing"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_failure_shows_the_observers_pause_and_missing_writes() {
        let row = |observed: Result<Duration, String>, missing| {
            let impacts = CONFIGURATIONS.map(|configuration| FailureImpact {
                configuration,
                writes: vec![Ok(Duration::ZERO), observed.clone(), Ok(Duration::ZERO)],
                refused_levels: Vec::new(),
                acknowledged: BTreeSet::new(),
                missing,
                lost: 0,
                stranded: None,
            });
            let table = failures(&[(FailureScenario::Home, impacts.into())]).table;
            table.cells(&["multi_leader w=1"], &["The home is lost"]).unwrap()
        };
        assert_eq!(row(Ok(Duration::from_millis(30)), 14), ["0.03 s, 14 missing"]);
        assert_eq!(row(Err("home_unavailable".to_owned()), 0), ["refused"]);
    }

    /// The next run would undo an edit that is made to the page alone.
    #[test]
    fn the_published_page_has_the_text_that_a_run_writes() {
        let page = include_str!("../../STRATEGIES.md");
        let report = BenchReport::for_tests("strategies");
        let sections = [tables::writes(&[]), reads(&[]), failures(&[])];
        let written = text(&report, 11, "", &sections).unwrap().replace(&report.machine(), "");
        for line in written.lines().filter(|line| !line.starts_with('|')).chain(READS) {
            assert!(page.contains(line), "{line}");
        }
    }
}

//! Builds the full tables of the report, with their explanations. The page shows a part of them.

use super::client::WRITE_TIMEOUT_MS;
use super::configuration::{REGIONS, STALENESS_BOUND_MS};
use super::failures::{
    FailureImpact, FailureScenario, ISOLATION, OBSERVER, OPERATOR_DELAY, PAUSE, WINDOW,
};
use super::healthy::Measured;
use crate::cluster::one_way;
use crate::report::{BenchReport, ReportCell, ReportTable};

#[derive(Debug)]
pub(super) struct CaptionedTable {
    pub(super) title: &'static str,
    pub(super) text: String,
    pub(super) table: ReportTable,
}

impl CaptionedTable {
    pub(super) fn add_to(&self, report: &mut BenchReport) {
        report.push(self.title, &self.text, self.table.clone());
    }
}

pub(super) fn round_trip_ms(one: &str, other: &str) -> anyhow::Result<f64> {
    Ok((one_way(one, other)? + one_way(other, one)?).as_secs_f64() * 1e3)
}

fn latency_columns() -> impl Iterator<Item = (String, usize)> {
    REGIONS.into_iter().map(|region| (region.to_owned(), 1))
}

pub(super) fn writes(healthy: &[Measured]) -> CaptionedTable {
    let mut table = ReportTable::new("configuration", latency_columns());
    for measured in healthy {
        table.push(measured.configuration.to_string(), measured.write_ms.iter().copied());
    }
    let text = "The median time of a write in milliseconds, by the client's region. A quorum write first asks\n\
        N - W + 1 regions for the writes that it must follow, unless the table is unordered.";
    CaptionedTable { title: "Write latency", text: text.to_owned(), table }
}

pub(super) fn reads(healthy: &[Measured]) -> CaptionedTable {
    let staleness = ["stale reads", "stale for"].map(|name| (name.to_owned(), 0));
    let mut table =
        ReportTable::new("configuration, read level", latency_columns().chain(staleness));
    for measured in healthy {
        for reads in &measured.reads {
            let mut cells: Vec<ReportCell> = reads.latency_ms.iter().map(|&ms| ms.into()).collect();
            cells.push(ReportCell::Text(format!("{} of {}", reads.stale_ms.len(), reads.count)));
            cells.push(reads.staleness_ms().map_or("–".into(), ReportCell::Figure));
            table.push(format!("{}, {}", measured.configuration, reads.level), cells);
        }
    }
    let text = format!(
        "The median time of a read in milliseconds, by the client's region. Each read starts right after {}\n\
         has acknowledged a write of the same key, so it either waits or risks missing the write. \"Stale for\" is\n\
         the longest time for which reads missed it. A dash means that none did in this run, which is no guarantee.\n\
         The session levels carry the writer's session token, and `bounded` allows {STALENESS_BOUND_MS} ms.",
        REGIONS[0]
    );
    CaptionedTable { title: "Read latency and staleness", text, table }
}

pub(super) fn failure(failure: FailureScenario, outcomes: &[FailureImpact]) -> CaptionedTable {
    let survivors = || (0..REGIONS.len()).filter(|region| failure.victim() != Some(*region));
    let writes = survivors().map(|region| (format!("writes in {} after s", REGIONS[region]), 2));
    let others = ["reads refused", "acknowledged", "missing", "stranded", "lost"];
    let mut table =
        ReportTable::new("configuration", writes.chain(others.map(|name| (name.to_owned(), 0))));
    for outcome in outcomes {
        let writes = survivors().map(|region| match &outcome.writes[region] {
            Ok(after) => ReportCell::from(after.as_secs_f64()),
            Err(code) => ReportCell::from(code.as_str()),
        });
        let counts = [
            Some(outcome.acknowledged.len()),
            Some(outcome.missing),
            outcome.stranded,
            Some(outcome.lost),
        ];
        let counts =
            counts.map(|count| count.map_or(ReportCell::Nothing, |count| (count as u64).into()));
        let refused = outcome.refused_levels.join(", ");
        let refused = ReportCell::from(if refused.is_empty() { "none" } else { &refused });
        table.push(outcome.configuration.to_string(), writes.chain([refused]).chain(counts));
    }
    CaptionedTable { title: failure.title(), text: explanation(failure), table }
}

fn explanation(failure: FailureScenario) -> String {
    let home = REGIONS[0];
    let observer = REGIONS[OBSERVER];
    let follower = REGIONS[2];
    match failure {
        FailureScenario::Follower => format!(
            "{follower} is cut off, killed {ISOLATION:?} later, and finally restarted on its disk. One client per\n\
             region and table writes new keys, with pauses of {PAUSE:?} and `timeout_ms={WRITE_TIMEOUT_MS}`. Each failure\n\
             happens once. The columns of this table and the next two are:\n\n\
             - writes after: the time from the failure until a new write is acknowledged and none is refused\n  \
               any more. An error code means that writes were still refused after {WINDOW:?}.\n\
             - reads refused: the levels that {observer} does not answer at the end of that time.\n\
             - missing: the acknowledged writes that {observer} lacks then. A lost disk would take them along.\n  \
               A configuration that acknowledges with one copy can show 0 by luck.\n\
             - stranded: the writes that `tombolo failover` lists after recovery, acknowledged or not.\n\
             - lost: the acknowledged writes that are still missing after recovery."
        ),
        FailureScenario::Home => format!(
            "{home} is lost in the same way. `semi_sync` and `sync` tables fail over by themselves. The `async`\n\
             table does not, so its time includes {OPERATOR_DELAY:?} until an operator moves it to {observer}."
        ),
        FailureScenario::Link => format!(
            "The link between {home} and {observer} drops everything. Both still reach {follower}, which\n\
             relays changes and forwarded requests, but no quorum probes."
        ),
    }
}

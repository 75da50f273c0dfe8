//! Builds the tables and explanations that the report and the document share.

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
    REGIONS
        .into_iter()
        .flat_map(|region| [(format!("{region} ms"), 1), (format!("{region} RTT"), 1)])
}

/// Each region's latency in ms, and in round trips to its nearest peer.
fn latency_cells(latency_ms: &[f64]) -> anyhow::Result<Vec<ReportCell>> {
    let mut cells = Vec::new();
    for (region, &ms) in REGIONS.into_iter().zip(latency_ms) {
        let mut nearest_ms = f64::INFINITY;
        for peer in REGIONS.into_iter().filter(|peer| *peer != region) {
            nearest_ms = nearest_ms.min(round_trip_ms(region, peer)?);
        }
        cells.extend([ms, ms / nearest_ms].map(ReportCell::from));
    }
    Ok(cells)
}

pub(super) fn writes(healthy: &[Measured]) -> anyhow::Result<CaptionedTable> {
    let mut table = ReportTable::new("configuration", latency_columns());
    for measured in healthy {
        table.push(measured.configuration.to_string(), latency_cells(&measured.write_ms)?);
    }
    let text = "The median latency of a write, by the client's region. RTT is the same time in round trips\n\
        from that region to its nearest peer. A quorum write first asks N - W + 1 regions for the\n\
        writes that it must follow, unless the table is unordered.";
    Ok(CaptionedTable { title: "Writes", text: text.to_owned(), table })
}

pub(super) fn reads(healthy: &[Measured]) -> anyhow::Result<CaptionedTable> {
    let staleness = ["stale reads", "stale for ms"].map(|name| (name.to_owned(), 0));
    let mut table =
        ReportTable::new("configuration, read level", latency_columns().chain(staleness));
    for measured in healthy {
        for reads in &measured.reads {
            let mut cells = latency_cells(&reads.latency_ms)?;
            cells.push(ReportCell::Text(format!("{} of {}", reads.stale_ms.len(), reads.count)));
            cells.push(reads.staleness_ms().into());
            table.push(format!("{}, {}", measured.configuration, reads.level), cells);
        }
    }
    let text = format!(
        "Each read starts right after {} acknowledged a write of the same key, so a level either\n\
         waits or risks missing the write. A stale read is repeated: \"stale for\" is the greatest age of\n\
         the write at which a read began and still missed it. No stale read here is no guarantee.\n\
         The three session levels carry the writer's token, and `bounded` allows {STALENESS_BOUND_MS} ms.",
        REGIONS[0]
    );
    Ok(CaptionedTable { title: "Reads and staleness", text, table })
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
    let (home, observer, follower) = (REGIONS[0], REGIONS[OBSERVER], REGIONS[2]);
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
             relays changes. It does not relay forwarded requests or quorum probes."
        ),
    }
}

//! Renders the latency results as report sections.

use hdrhistogram::Histogram;

use super::{LatencyResults, Link};
use crate::latency::level::Level;
use crate::latency::subject::SUBJECTS;
use crate::report::chart::{HeatCell, HeatMap};
use crate::report::{
    BenchReport, GoalThreshold, LatencyCurve, Percentiles, ReportCell, ReportTable, quotient,
};

/// The goal for remote visibility beyond the one-way delay.
const GOAL_P50_MS: f64 = 3.0;
const GOAL_P99_MS: f64 = 10.0;
/// The goal applies only to this cluster size, since more regions share the same processors.
const GOAL_REGIONS: usize = 3;

impl LatencyResults {
    pub(in crate::latency) fn add_to_report(&self, report: &mut BenchReport) {
        self.add_links(report);
        if self.regions.len() == GOAL_REGIONS {
            self.add_goals(report);
        }
        let text = "From when a write was due to its acknowledgement.";
        report.push("Writes, in the client's region", text, self.write_table());
        let text = "With ?w=, a write is answered when so many regions hold it.";
        report.push("Writes that wait for other regions", text, self.wait_table());
        report.push(
            "Readable elsewhere, by data type and resolver",
            "Beyond the one-way delay, all links together.",
            table(SUBJECTS.iter().map(|subject| subject.name()).zip(&self.beyond)),
        );
        report.push("Reads, by level", &self.read_caption(), self.level_table());
        self.draw_writes(report);
        let levels = Level::ALL.iter().map(|level| level.name().to_owned()).zip(&self.beyond_at);
        let title = "Readable elsewhere by level, beyond the one-way delay";
        report.push(title, "", levels.map(times).collect::<Vec<_>>());
        for (from, name) in self.regions.iter().enumerate() {
            // The region itself gets an empty curve, so that each region keeps its colour.
            let nothing = Histogram::new_from(&self.at_once);
            let links = self.regions.iter().enumerate().map(|(to, name)| {
                let link = self.links.iter().find(|link| (link.from, link.to) == (from, to));
                times((name.clone(), link.map_or(&nothing, |link| &link.times)))
            });
            let title = format!("Acknowledged in {name} → readable in");
            report.push(&title, "", links.collect::<Vec<_>>());
        }
    }

    fn draw_writes(&self, report: &mut BenchReport) {
        let regions = self.regions.iter().cloned().zip(&self.writes_in);
        report.push("Writes by region", "", regions.map(times).collect::<Vec<_>>());
        for (title, are_registers) in
            [("Writes to registers", true), ("Writes to counters, sets and flags", false)]
        {
            let subjects = SUBJECTS.iter().map(|subject| subject.name()).zip(&self.writes);
            let chosen = subjects.filter(|(name, _)| name.starts_with("register") == are_registers);
            report.push(title, "", chosen.map(times).collect::<Vec<_>>());
        }
        for (title, others) in [
            ("Writes that wait for one other region", 1),
            ("Writes that wait for all others", self.regions.len() - 1),
        ]
        .into_iter()
        .take(self.regions.len() - 1)
        {
            let waits = self.waits.iter().filter(|wait| wait.others == others);
            let waits = waits.map(|wait| (self.regions[wait.from].clone(), &wait.times));
            report.push(title, "", waits.map(times).collect::<Vec<_>>());
        }
    }

    fn add_goals(&self, report: &mut BenchReport) {
        let mut all = Histogram::new_from(&self.at_once);
        self.beyond.iter().for_each(|times| all += times);
        let [p50, _, p99, ..] = in_ms(&all).map(|ms| (!all.is_empty()).then_some(ms));
        let name = "acknowledged → readable elsewhere, beyond the one-way delay, ms";
        report.add_goal(&format!("{name}: p50"), GoalThreshold::AtMost(GOAL_P50_MS), p50);
        report.add_goal(&format!("{name}: p99"), GoalThreshold::AtMost(GOAL_P99_MS), p99);
    }

    fn write_table(&self) -> ReportTable {
        let subjects = SUBJECTS.iter().map(|subject| subject.name()).zip(&self.writes);
        table(subjects.chain(self.regions.iter().cloned().zip(&self.writes_in)))
    }

    fn wait_table(&self) -> ReportTable {
        let columns = [("round trip", 1), ("p50", 1), ("p99", 1), ("writes", 0)];
        let mut table = ReportTable::new("ms", columns);
        for wait in &self.waits {
            let [p50, _, p99, ..] = in_ms(&wait.times);
            let round_trip = wait.round_trip.as_secs_f64() * 1e3;
            let row = [round_trip, p50, p99, quotient(wait.times.len(), 1)];
            let name = format!("{}, w={}", self.regions[wait.from], wait.others + 1);
            table.push(name, if_any(&wait.times, row));
        }
        table
    }

    fn add_links(&self, report: &mut BenchReport) {
        let columns = ["one way", "p50", "p90", "p99", "p99.9", "max"];
        let beyond = ["beyond: p50", "beyond: p99", "bare byte: p50", "bare byte: p99"];
        let columns = columns.into_iter().chain(beyond).map(|name| (name, 1));
        let mut table = ReportTable::new("ms", columns.chain([("writes", 0)]));
        for link in &self.links {
            let name = format!("{} → {}", self.regions[link.from], self.regions[link.to]);
            let [p50, p90, p99, p999, max] = in_ms(&link.times);
            let beyond = [&link.times, &link.probes].map(|times| link.beyond_ms(times));
            let count = quotient(link.times.len(), 1);
            let row = [link.one_way_ms(), p50, p90, p99, p999, max].into_iter();
            let row = row.chain(beyond.into_iter().flatten()).chain([count]);
            table.push(name, if_any(&link.times, row));
        }
        let holds = self.links.iter().filter(|link| link.meets_goal()).count();
        let text = format!(
            "From the acknowledgement until a reader in the other region is shown the write; wanted \
             beyond the one-way delay: p50 at most {GOAL_P50_MS} ms and p99 at most \
             {GOAL_P99_MS} ms, which {holds} of {} links keep. Beside it what a bare byte takes \
             beyond that delay, over the same relay at the same time.",
            self.links.len()
        );
        let about = "Large: p50 and p99 beyond the one-way delay, in ms. The colour is that p99.";
        report.push("From region to region", about, self.map());
        report.push("Acknowledged in one region → readable in another", &text, table);
    }

    fn map(&self) -> HeatMap {
        let cell = |from, to| {
            let link = self.links.iter().find(|link| (link.from, link.to) == (from, to))?;
            if link.times.is_empty() {
                return None;
            }
            let [p50, p90, p99, p999, max] = in_ms(&link.times);
            let [beyond_p50, beyond_p99] = link.beyond_ms(&link.times);
            Some(HeatCell {
                heat: beyond_p99,
                figure: format!("{beyond_p50:+.1} / {beyond_p99:+.1}"),
                details: vec![
                    format!("one way {:.1}", link.one_way_ms()),
                    format!("p50 {p50:.1} · p90 {p90:.1}"),
                    format!("p99 {p99:.1} · p99.9 {p999:.1}"),
                    format!("max {max:.1}"),
                ],
            })
        };
        let places = || 0..self.regions.len();
        HeatMap {
            down: "written in".to_owned(),
            across: "read in".to_owned(),
            rows: self.regions.clone(),
            columns: self.regions.clone(),
            hot: 2.0 * GOAL_P99_MS,
            cells: places().map(|from| places().map(|to| cell(from, to)).collect()).collect(),
        }
    }

    fn level_table(&self) -> ReportTable {
        let columns =
            [("own region: p50", 2), ("p99", 2), ("elsewhere: p50", 2), ("p99", 2), ("reads", 0)];
        let mut table = ReportTable::new("ms", columns);
        for level in Level::ALL {
            let [own_p50, _, own_p99, ..] = in_ms(&self.own_reads[level as usize]);
            let mut row: Vec<ReportCell> = vec![own_p50.into(), own_p99.into()];
            if level == Level::Eventual {
                row.extend([ReportCell::Nothing, ReportCell::Nothing, self.at_once.len().into()]);
            } else {
                let times = &self.beyond_at[level as usize];
                let [p50, _, p99, ..] = in_ms(times);
                row.extend([p50.into(), p99.into(), times.len().into()]);
            }
            table.push(level.name(), row);
        }
        table
    }

    fn read_caption(&self) -> String {
        let [p50, _, p99, ..] = in_ms(&self.at_once);
        let percent = 100.0 * quotient(self.at_once_visible, self.at_once.len());
        format!(
            "A client writes, reads in its own region and then, with its session, in the others, \
             which wait until they show the write; told is what is beyond the one-way delay. \
             Eventual reads wait for nothing: they took p50 {p50:.2} ms, p99 {p99:.2} ms, and \
             {percent:.0} % showed it."
        )
    }
}

impl Link {
    fn one_way_ms(&self) -> f64 {
        self.one_way.as_secs_f64() * 1e3
    }

    /// Returns p50 and p99 of `times`, less the one-way delay.
    pub(super) fn beyond_ms(&self, times: &Histogram<u64>) -> [f64; 2] {
        let [p50, _, p99, ..] = in_ms(times);
        [p50, p99].map(|ms| ms - self.one_way_ms())
    }

    pub(super) fn meets_goal(&self) -> bool {
        let [p50, p99] = self.beyond_ms(&self.times);
        !self.times.is_empty() && p50 <= GOAL_P50_MS && p99 <= GOAL_P99_MS
    }
}

/// Builds a table of percentiles with a row per histogram.
fn table<'a>(rows: impl Iterator<Item = (String, &'a Histogram<u64>)>) -> ReportTable {
    let columns = ["p50", "p90", "p99", "p99.9", "max"].map(|name| (name, 2));
    let mut table = ReportTable::new("ms", columns.into_iter().chain([("writes", 0)]));
    for (name, times) in rows {
        let row = in_ms(times).into_iter().chain([quotient(times.len(), 1)]);
        table.push(name, if_any(times, row));
    }
    table
}

/// Returns a row's cells, or none if `times` is empty.
fn if_any(times: &Histogram<u64>, figures: impl IntoIterator<Item = f64>) -> Vec<ReportCell> {
    let figures = figures.into_iter().map(ReportCell::from);
    figures.filter(|_| !times.is_empty()).collect()
}

fn times((name, ns): (String, &Histogram<u64>)) -> LatencyCurve {
    LatencyCurve { name, ns: ns.clone() }
}

/// Returns p50, p90, p99, p99.9 and the maximum.
fn in_ms(times: &Histogram<u64>) -> [f64; 5] {
    let Percentiles { p50_us, p90_us, p99_us, p999_us, max_us, .. } = Percentiles::of_ns(times);
    [p50_us, p90_us, p99_us, p999_us, max_us].map(|us| us / 1e3)
}

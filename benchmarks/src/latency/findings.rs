//! Collects and reports a run's latencies by data type and by link.

use std::time::Duration;

use hdrhistogram::Histogram;

use super::subject::SUBJECTS;
use crate::cluster::{self, PLACES};
use crate::load;
use crate::report::{BenchReport, GoalThreshold, Percentiles, ReportTable, quotient};

/// The goals apply only to three regions, since more share the same processors.
const GOAL_LINKS: usize = 6;
/// A quarter of the shortest one-way delay. Changes gather for a tenth of it on average.
const BEYOND_P50_MS: f64 = 8.8;
const PERCENTILES: [&str; 5] = ["p50", "p90", "p99", "p99.9", "max"];

/// All times, in nanoseconds.
#[derive(Debug, Clone)]
pub(super) struct LatencyResults {
    /// The time from a write's due time to its acknowledgement, by subject.
    pub(super) writes: Vec<Histogram<u64>>,
    pub(super) links: Vec<LinkLatencies>,
    /// The times of all links, less their one-way delay.
    beyond: Histogram<u64>,
}

#[derive(Debug, Clone)]
pub(super) struct LinkLatencies {
    /// The writing and the reading region, as indexes of [`PLACES`].
    pub(super) ends: [usize; 2],
    one_way: Duration,
    /// The time from the acknowledgement until a write is readable.
    times: Histogram<u64>,
    /// The time until a probe arrives.
    pub(super) probes: Histogram<u64>,
}

impl LatencyResults {
    pub(super) fn new(regions: usize) -> anyhow::Result<Self> {
        let empty = load::histogram()?;
        let mut links = Vec::new();
        for (from, place) in PLACES[..regions].iter().enumerate() {
            for to in (0..regions).filter(|to| *to != from) {
                let ends = [from, to];
                let one_way = cluster::one_way(place, PLACES[to])?;
                let times = empty.clone();
                let probes = empty.clone();
                links.push(LinkLatencies { ends, one_way, times, probes });
            }
        }
        Ok(Self { writes: vec![empty.clone(); SUBJECTS.len()], links, beyond: empty })
    }

    pub(super) fn record_read(&mut self, ends: [usize; 2], since: Duration) {
        if let Some(link) = self.links.iter_mut().find(|link| link.ends == ends) {
            load::record(&mut link.times, since);
            // Jitter can make a write faster than the mean delay.
            load::record(&mut self.beyond, since.saturating_sub(link.one_way));
        }
    }

    pub(super) fn add_to_report(&self, report: &mut BenchReport) {
        let beyond = ["beyond: p50", "beyond: p99", "bare byte: p50", "bare byte: p99"];
        let columns = ["one way"].into_iter().chain(PERCENTILES).chain(beyond);
        let mut table = ReportTable::new("ms", columns.map(|it| (it, 1)).chain([("writes", 0)]));
        for link in self.links.iter().filter(|link| !link.times.is_empty()) {
            let [times, probes] = [&link.times, &link.probes].map(in_ms);
            let one_way = link.one_way.as_secs_f64() * 1e3;
            let beyond = [times[0], times[2], probes[0], probes[2]].map(|ms| ms - one_way);
            let row = [&[one_way][..], &times, &beyond, &[quotient(link.times.len(), 1)]];
            table.push(link.ends.map(|end| PLACES[end]).join(" → "), row.concat());
        }
        let text = "From the acknowledgement until a reader in the other region is shown the write. A bare \
                    byte takes the same relay; its times are beyond the one-way delay.";
        report.push("Acknowledged in one region → readable in another", text, table);

        let mut table = ReportTable::new("ms", PERCENTILES.map(|name| (name, 2)));
        for (subject, times) in SUBJECTS.iter().zip(&self.writes).filter(|it| !it.1.is_empty()) {
            table.push(subject.name(), in_ms(times));
        }
        let text = "From when a write was due to its acknowledgement.";
        report.push("Writes, in the client's region", text, table);

        if self.links.len() == GOAL_LINKS {
            let is_measured = !self.beyond.is_empty();
            let [p50, _, p99, ..] = in_ms(&self.beyond).map(|ms| is_measured.then_some(ms));
            let name = "acknowledged → readable elsewhere, beyond the one-way delay, ms";
            report.add_goal(&format!("{name}: p50"), GoalThreshold::AtMost(BEYOND_P50_MS), p50);
            report.add_goal(&format!("{name}: p99"), GoalThreshold::AtMost(10.0), p99);
        }
    }
}

/// Returns the figures of [`PERCENTILES`].
fn in_ms(times: &Histogram<u64>) -> [f64; 5] {
    let Percentiles { p50_us, p90_us, p99_us, p999_us, max_us, .. } = Percentiles::of_ns(times);
    [p50_us, p90_us, p99_us, p999_us, max_us].map(|us| us / 1e3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visibility_is_judged_beyond_the_one_way_delay() {
        let mut findings = LatencyResults::new(3).unwrap();
        let mut report = BenchReport::for_tests("");
        findings.add_to_report(&mut report);
        findings.record_read([0, 1], Duration::from_micros(35_254 + 2_000));
        findings.add_to_report(&mut report);
        let found: Vec<_> = report.goals.iter().map(|goal| goal.figure.map(f64::round)).collect();
        assert_eq!(found, [None, None, Some(2.0), Some(2.0)]);
    }
}

//! Tabulates the trials of the store and the floor.

use serde_json::{Value, json};

use crate::load::Work;
use crate::report::{BenchReport, GoalThreshold, LatencyCurve, Percentiles, ReportTable, median};
use crate::trial::{self, LoadTrial};

/// The trials of both sides under one load, paired by index.
#[derive(Debug)]
pub(super) struct FloorComparison {
    pub(super) work: Work,
    pub(super) connections: u32,
    pub(super) tombolo: Vec<LoadTrial>,
    pub(super) floor: Vec<LoadTrial>,
    /// The latency of a page write with fdatasync, just before and after the store's trial.
    pub(super) disk: Vec<Percentiles>,
    /// The loopback round trip at the same moments.
    loopback: Vec<Percentiles>,
}

impl FloorComparison {
    pub(super) fn new(work: Work, connections: u32) -> Self {
        let (tombolo, floor, disk, loopback) = Default::default();
        Self { work, connections, tombolo, floor, disk, loopback }
    }

    /// Adds one round's results.
    pub(super) fn push(
        &mut self,
        tombolo: LoadTrial,
        floor: LoadTrial,
        disk: Percentiles,
        loopback: Percentiles,
    ) {
        self.tombolo.push(tombolo);
        self.floor.push(floor);
        self.disk.push(disk);
        self.loopback.push(loopback);
    }

    pub(super) fn title(&self) -> String {
        let plural = if self.connections == 1 { "" } else { "s" };
        format!("{}, {} connection{plural}", name(self.work), self.connections)
    }

    /// Merges all rounds into a latency curve per side.
    pub(super) fn times(&self) -> anyhow::Result<Vec<LatencyCurve>> {
        Ok(vec![trial::times("Tombolo", &self.tombolo)?, trial::times("floor", &self.floor)?])
    }

    /// Returns every trial as JSON.
    pub(super) fn rounds(&self) -> Value {
        let trials = |trials: &[LoadTrial]| {
            let trial = |trial: &LoadTrial| {
                json!({
                    "per_second": trial.per_second,
                    "latency": trial.latency(),
                    "cpu_us": trial.cpu_us,
                })
            };
            trials.iter().map(trial).collect::<Vec<_>>()
        };
        json!({
            "load": self.title(),
            "tombolo": trials(&self.tombolo),
            "floor": trials(&self.floor),
            "disk": self.disk,
            "loopback": self.loopback,
        })
    }

    /// Adds this load's goal, if it has one.
    pub(super) fn add_goal(&self, report: &mut BenchReport) {
        let least = match (self.work, self.connections) {
            (Work::Put, 64) => 0.8,
            (Work::Get, 64) => 0.7,
            _ => return,
        };
        let name = format!("{}: /s ÷ floor", self.title());
        report.add_median_goal(&name, GoalThreshold::AtLeast(least), &self.ratios());
    }

    /// Returns each round's throughput relative to the floor's.
    fn ratios(&self) -> Vec<f64> {
        let pairs = self.tombolo.iter().zip(&self.floor);
        pairs.map(|(ours, floor)| ours.per_second / floor.per_second.max(f64::EPSILON)).collect()
    }
}

/// Builds a row per measured comparison.
pub(super) fn table(comparisons: &[FloorComparison]) -> ReportTable {
    let ours = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("cpu µs", 1)];
    let floor =
        [("floor: /s", 0), ("floor: p50 ms", 3), ("floor: p99 ms", 3), ("floor: cpu µs", 1)];
    let ratios = [("÷ floor", 2), ("fdatasync p50 ms", 3), ("loopback p50 ms", 3)];
    let mut table = ReportTable::new("", ours.into_iter().chain(floor).chain(ratios));
    for comparison in comparisons.iter().filter(|one| !one.tombolo.is_empty()) {
        let mut row = Vec::new();
        for trials in [&comparison.tombolo, &comparison.floor] {
            let middle = |figure: fn(&LoadTrial) -> f64| median(trials.iter().map(figure));
            row.push(middle(|trial| trial.per_second));
            row.push(middle(|trial| trial.latency().p50_us) / 1_000.0);
            row.push(middle(|trial| trial.latency().p99_us) / 1_000.0);
            row.push(middle(|trial| trial.cpu_us));
        }
        row.push(median(comparison.ratios()));
        for probe in [&comparison.disk, &comparison.loopback] {
            row.push(median(probe.iter().map(|times| times.p50_us)) / 1_000.0);
        }
        table.push(comparison.title(), row);
    }
    table
}

fn name(work: Work) -> &'static str {
    match work {
        Work::Fill => "fill",
        Work::Batch(_) => "batch",
        Work::Put => "PUT",
        Work::Get => "GET",
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::load;

    /// Builds a trial in which half of the requests took `p50_us` and the others twice as long.
    pub(crate) fn trial(per_second: f64, p50_us: u64) -> LoadTrial {
        let mut latency_ns = load::histogram().unwrap();
        for us in [p50_us, 2 * p50_us] {
            latency_ns.record(us * 1_000).unwrap();
        }
        LoadTrial { per_second, latency_ns, cpu_us: 12.34 }
    }

    #[test]
    fn ratios_are_taken_within_a_round() {
        let mut comparison = FloorComparison::new(Work::Put, 64);
        for (ours, floor) in [(8.0, 10.0), (80.0, 100.0), (0.8, 1.0)] {
            let probed = trial(0.0, 1).latency();
            comparison.push(trial(ours, 1), trial(floor, 1), probed, probed);
        }
        assert!(comparison.ratios().iter().all(|ratio| (ratio - 0.8).abs() < 1e-9));
    }

    #[test]
    fn the_table_shows_medians_and_skips_unmeasured_loads() {
        let mut comparison = FloorComparison::new(Work::Put, 1);
        for ours in [trial(2_400.0, 400), trial(1.0, 9_999), trial(2_500.0, 390)] {
            let [disk, loopback] = [150, 20].map(|p50_us| trial(0.0, p50_us).latency());
            comparison.push(ours, trial(3_000.0, 300), disk, loopback);
        }
        let table = table(&[comparison, FloorComparison::new(Work::Get, 64)]).to_string();
        let rows: Vec<Vec<&str>> =
            table.lines().skip(1).map(|row| row.split_whitespace().collect()).collect();
        let figures = ["2,400", "0.400", "0.800", "12.3", "3,000", "0.300", "0.600", "12.3"];
        let row =
            [&["PUT,", "1", "connection"][..], &figures, &["0.80", "0.150", "0.020"]].concat();
        assert_eq!(rows, [row]);
    }
}
